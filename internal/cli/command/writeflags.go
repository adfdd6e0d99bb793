package command

import (
	"crypto/rand"
	"strings"

	"github.com/spf13/cobra"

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
	f.StringVar(&w.key, "idempotency-key", "", "key that makes a retry safe: the command takes effect only once")
	f.StringVar(&w.fence, "fence", "", "write only if this fencing token is valid: LOCK=TOKEN or term:ELECTION=TOKEN")
	if conditional {
		f.Int32Var(&w.version, "if-version", 0, "write only if the node's data has this version")
		f.StringVar(&w.match, "if-match", "", "write only if the node has this ETag")
		Exclusive(c, "if-version", "if-match")
	}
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
