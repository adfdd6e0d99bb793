package command

import (
	"crypto/rand"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api/spec"
)

// WriteFlags are the flags of all commands that write.
type WriteFlags struct {
	key, fence, match string
	version           int32
}

// AddTo adds the flags to c, and those for conditions if conditional is set.
func (w *WriteFlags) AddTo(c *cobra.Command, conditional bool) {
	f := c.Flags()
	GuardVar(f, &w.key, "idempotency-key", "key that makes a retry safe: the command takes effect only once")
	f.Var(&guardFlag{value: &w.fence, list: true}, "fence",
		"write only if this fencing token is valid: LOCK=TOKEN or term:ELECTION=TOKEN; can be repeated")
	if conditional {
		f.Int32Var(&w.version, "if-version", 0, "write only if the node's data has this version")
		GuardVar(f, &w.match, "if-match", "write only if the node has this ETag")
		Exclusive(c, "if-version", "if-match")
	}
}

// GuardVar adds a flag that guards a write. It refuses an empty value, which usually comes from a
// variable that a failed step has left unset.
func GuardVar(f *pflag.FlagSet, p *string, name, help string) {
	f.Var(&guardFlag{value: p}, name, help)
}

type guardFlag struct {
	value *string
	list  bool // a further value is added after a comma
}

func (g *guardFlag) String() string { return *g.value }
func (g *guardFlag) Type() string   { return "string" }

func (g *guardFlag) Set(s string) error {
	if strings.Trim(s, "\" \t\r\n") == "" {
		return errors.New("an empty value can't guard the write; give a value, or leave out the flag")
	}

	if g.list && *g.value != "" {
		s = *g.value + "," + s
	}
	*g.value = s
	return nil
}

// WriteOptions returns the headers of the write. It chooses an idempotency key if there is none.
func (w *WriteFlags) WriteOptions(c *cobra.Command) WriteOptions {
	o := WriteOptions{Key: w.key, Fence: w.fence, IfMatch: strings.Trim(w.match, `"`)}
	if w.key == "" {
		w.key = rand.Text() // an error can name it
		o.Key, o.chosenBy = w.key, w
	}
	return o
}

// VersionCondition returns the condition of --if-version, which may be empty.
func (w *WriteFlags) VersionCondition(c *cobra.Command) spec.IfVersion {
	if !c.Flags().Changed("if-version") {
		return spec.IfVersion{}
	}
	return spec.IfVersion{Version: new(int64(w.version))}
}

// Conditional reports whether the write has a condition.
func (w *WriteFlags) Conditional(c *cobra.Command) bool {
	return c.Flags().Changed("if-version") || c.Flags().Changed("if-match")
}
