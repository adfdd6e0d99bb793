package core

import (
	"fmt"
	"strconv"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// raftLogger passes the log messages of Raft on to Config.Log, with names of members instead of ids. Raft logs a fatal
// error only if an invariant is violated, so that is a panic here.
type raftLogger struct{ c *Core }

// printedID matches an id in a message of Raft. Ids are random, so they have more digits than terms and indexes.
var printedID = lazy.Regexp(`\b[0-9a-f]{9,16}\b`)

func (l raftLogger) tell(level LogLevel, line string) {
	l.c.cfg.Log(level, "raft: "+printedID().ReplaceAllStringFunc(line, func(text string) string {
		id, err := strconv.ParseUint(text, 16, 64)
		if err != nil || !l.c.isMember(id) {
			return text
		}
		return l.c.Name(id)
	}))
}

func (l raftLogger) Debug(...any)                     {}
func (l raftLogger) Debugf(string, ...any)            {}
func (l raftLogger) Info(v ...any)                    { l.tell(Debug, fmt.Sprint(v...)) }
func (l raftLogger) Infof(format string, v ...any)    { l.tell(Debug, fmt.Sprintf(format, v...)) }
func (l raftLogger) Warning(v ...any)                 { l.tell(Warn, fmt.Sprint(v...)) }
func (l raftLogger) Warningf(format string, v ...any) { l.tell(Warn, fmt.Sprintf(format, v...)) }
func (l raftLogger) Error(v ...any)                   { l.tell(Warn, fmt.Sprint(v...)) }
func (l raftLogger) Errorf(format string, v ...any)   { l.tell(Warn, fmt.Sprintf(format, v...)) }
func (l raftLogger) Fatal(v ...any)                   { panic("raft: " + fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(format string, v ...any)   { panic("raft: " + fmt.Sprintf(format, v...)) }
func (l raftLogger) Panic(v ...any)                   { panic("raft: " + fmt.Sprint(v...)) }
func (l raftLogger) Panicf(format string, v ...any)   { panic("raft: " + fmt.Sprintf(format, v...)) }
