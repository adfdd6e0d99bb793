package nodecmd

import (
	"bytes"
	"errors"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/opjson"
)

// changeList prints the changes of an import or an undo as they come, because there can be millions.
type changeList struct {
	a     *command.Invocation
	begun bool
	marks map[string]string
}

func newChangeList(a *command.Invocation) *changeList {
	return &changeList{a: a, marks: map[string]string{
		"create": a.Out.Color(command.Good, "+"), "change": a.Out.Color(command.Poor, "~"), "delete": a.Out.Color(command.Bad, "-"),
	}}
}

const beginChanges = `{"changes":[`

func (l *changeList) add(c *spec.UndoChange) {
	out := l.a.Out
	switch {
	case l.a.Output == "json":
		text := bytes.NewBufferString(beginChanges)
		if l.begun {
			text = bytes.NewBufferString(",")
		}
		text.Write(opjson.Marshal(c))
		out.Write(bytes.TrimSuffix(text.Bytes(), []byte("\n")))
	case l.a.Output == "raw":
		out.Line("%s", c.Path)
	case len(c.Details) == 1:
		out.Line("%s %s  %s", l.marks[c.Change], command.Escaped(c.Path), c.Details[0])
	default:
		out.Line("%s %s", l.marks[c.Change], command.Escaped(c.Path))
		for _, line := range c.Details {
			out.Line("    %s", line)
		}
	}
	l.begun = true
}

// end returns an error if the user hasn't got the whole list.
func (l *changeList) end() error {
	if l.a.Output == "json" {
		if !l.begun {
			l.a.Out.WriteString(beginChanges)
		}
		l.a.Out.Line("]}")
	}
	if err := l.a.Out.Writer.Flush(); err != nil {
		return &command.Error{Code: command.ExitOther, Err: errors.New("couldn't write to standard output"), Why: err.Error() + "; nothing was changed"}
	}
	return nil
}
