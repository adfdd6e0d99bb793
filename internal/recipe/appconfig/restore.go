package appconfig

import (
	"unicode/utf8"

	"github.com/coord-kv/coord/op"
)

// IsVersion reports whether a commit has written this data of a node in Dir. Other programs keep plain nodes there, as Kafka does.
func IsVersion(data []byte) bool {
	v, _ := parseRecord(data, 0, 0)
	return v.Number > 0
}

// HistoryOf returns the directory with the versions of the application whose node is at dir.
func HistoryOf(dir string) string { return historyOf(dir) }

// IsValue reports whether a commit can write this child of an application's node.
func IsValue(n *op.Node) bool {
	return CheckKey(op.Base(n.Path)) == nil && n.Stat.Kind == op.Persistent && utf8.Valid(n.Data)
}
