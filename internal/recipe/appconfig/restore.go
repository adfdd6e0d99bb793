package appconfig

import (
	"unicode/utf8"

	"github.com/coord-kv/coord/op"
)

// HistoryOf returns the directory with the versions of the application whose node is at dir.
func HistoryOf(dir string) string { return historyOf(dir) }

// IsValue reports whether a commit can write this child of an application's node.
func IsValue(n *op.Node) bool {
	return CheckKey(op.Base(n.Path)) == nil && n.Stat.Kind == op.Persistent && utf8.Valid(n.Data)
}
