package appconfig

import (
	"context"

	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Watch follows a configuration. Only one goroutine at a time may use it.
type Watch struct {
	*follow.Mirror[op.Node]
	config func([]op.Node, op.Zxid) Config
}

// Watch follows the configuration of an application, whose name must be valid.
func (s *Settings) Watch(app string) *Watch {
	return s.watch(Filter(app), func(nodes []op.Node, at op.Zxid) Config { return currentOf(nodes, at).Config })
}

// WatchNode follows one node as a configuration whose only key is "". Its version is that of the node's data.
func (s *Settings) WatchNode(path string) *Watch {
	return s.watch(watch.Filter{Path: path}, func(nodes []op.Node, at op.Zxid) Config {
		if len(nodes) == 0 {
			return Config{Zxid: at}
		}
		stat := nodes[0].Stat
		return Config{
			Number: int64(stat.Version), At: stat.Mtime, Written: stat.Mzxid, Zxid: at, Node: stat,
			Values: map[string]string{"": string(nodes[0].Data)},
		}
	})
}

func (s *Settings) watch(f watch.Filter, config func([]op.Node, op.Zxid) Config) *Watch {
	return &Watch{follow.NewMirror(s.conn, f, func(n *op.Node) (op.Node, bool) { return *n, true }), config}
}

// Next returns the current configuration, and each later call waits for a change. The caller owns the values. See
// follow.Mirror.
func (w *Watch) Next(ctx context.Context) (Config, op.Zxid, error) {
	nodes, at, err := w.Mirror.Next(ctx)
	if err != nil {
		return Config{}, 0, err
	}
	return w.config(nodes, at), at, nil
}
