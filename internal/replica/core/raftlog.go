package core

import (
	"fmt"
	"regexp"
	"strconv"
)

// raftLog passes the log messages of Raft on to Config.Log, with names of members instead of ids. Raft logs a fatal
// error only if an invariant is violated, so that is a panic here.
type raftLog struct{ c *Core }

// printedID matches an id in a message of Raft. Ids are random, so they have more digits than terms and indexes.
var printedID = regexp.MustCompile(`\b[0-9a-f]{9,16}\b`)

func (l raftLog) tell(level LogLevel, line string) {
	l.c.cfg.Log(level, "raft: "+printedID.ReplaceAllStringFunc(line, func(text string) string {
		id, err := strconv.ParseUint(text, 16, 64)
		if err != nil || !l.c.isMember(id) {
			return text
		}
		return l.c.Name(id)
	}))
}

func (l raftLog) Debug(...any)                     {}
func (l raftLog) Debugf(string, ...any)            {}
func (l raftLog) Info(v ...any)                    { l.tell(Debug, fmt.Sprint(v...)) }
func (l raftLog) Infof(format string, v ...any)    { l.tell(Debug, fmt.Sprintf(format, v...)) }
func (l raftLog) Warning(v ...any)                 { l.tell(Warn, fmt.Sprint(v...)) }
func (l raftLog) Warningf(format string, v ...any) { l.tell(Warn, fmt.Sprintf(format, v...)) }
func (l raftLog) Error(v ...any)                   { l.tell(Warn, fmt.Sprint(v...)) }
func (l raftLog) Errorf(format string, v ...any)   { l.tell(Warn, fmt.Sprintf(format, v...)) }
func (l raftLog) Fatal(v ...any)                   { panic("raft: " + fmt.Sprint(v...)) }
func (l raftLog) Fatalf(format string, v ...any)   { panic("raft: " + fmt.Sprintf(format, v...)) }
func (l raftLog) Panic(v ...any)                   { panic("raft: " + fmt.Sprint(v...)) }
func (l raftLog) Panicf(format string, v ...any)   { panic("raft: " + fmt.Sprintf(format, v...)) }
