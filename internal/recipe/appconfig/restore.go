package appconfig

import (
	"context"
	"unicode/utf8"

	"github.com/coord-kv/coord/op"
)

// Planned returns the operations that Commit would execute now.
func (s *Settings) Planned(ctx context.Context, app string, x Change) ([]op.Op, error) {
	dir := op.Join(Dir, app)
	c, err := s.read(ctx, dir, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	return s.plan(ctx, dir, c, x)
}

// HistoryOf returns the directory with the versions of the application whose node is at dir.
func HistoryOf(dir string) string { return historyOf(dir) }

// IsValue reports whether a commit can write this child of an application's node.
func IsValue(n *op.Node) bool {
	return CheckKey(op.Base(n.Path)) == nil && n.Stat.Kind == op.Persistent && utf8.Valid(n.Data)
}
