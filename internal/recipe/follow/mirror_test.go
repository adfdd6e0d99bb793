package follow

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// A call is one request that a Mirror must make, with its response: a recipe.Update, an *op.Result or an error.
type call struct {
	request  string
	response any
}

// script is a connection that expects certain calls in a certain order.
type script struct {
	recipe.Conn
	t      *testing.T
	calls  []call
	cancel context.CancelFunc // of the current Next
}

func respond[T any](s *script, request string) (response T, err error) {
	if len(s.calls) == 0 || s.calls[0].request != request {
		s.t.Fatalf("the Mirror has called %q; want %v", request, s.calls[:min(1, len(s.calls))])
	}
	response, _ = s.calls[0].response.(T)
	err, _ = s.calls[0].response.(error)
	s.calls = s.calls[1:]
	if err == context.Canceled {
		s.cancel()
	}
	return response, err
}

func (s *script) Context() context.Context { return context.Background() }

func (s *script) Read(_ context.Context, _ op.Op, o op.ReadOptions) (*op.Result, error) {
	return respond[*op.Result](s, "list "+o.Level.String())
}

func (s *script) Copy(watch.Filter, bool) recipe.Updates {
	respond[any](s, "open")
	return s
}

func (s *script) GetAll(_ context.Context, paths []string, _ op.ReadOptions) (results []*op.Result, errs []error) {
	for _, path := range paths {
		res, err := respond[*op.Result](s, "get "+path)
		results, errs = append(results, res), append(errs, err)
	}
	return results, errs
}

func (s *script) Next(context.Context) (recipe.Update, error) {
	return respond[recipe.Update](s, "next")
}
func (s *script) Close() { respond[any](s, "close") }

// nodes returns /d and a child /d/a whose data is its mzxid.
func nodes(mzxid op.Zxid) []op.Node {
	data := fmt.Append(nil, uint64(mzxid))
	return []op.Node{{Path: "/d", Stat: op.Stat{Czxid: 1}}, {Path: "/d/a", Data: data, Stat: op.Stat{Mzxid: mzxid, DataLength: int32(len(data))}}}
}

func whole(at op.Zxid) call {
	return call{"next", recipe.Update{Zxid: at, Whole: true, Nodes: nodes(at)}}
}

func listed(level string, at op.Zxid) call {
	return call{"list " + level, &op.Result{Zxid: at, Nodes: nodes(at)}}
}

func event(t op.EventType, path string, at op.Zxid) call {
	return call{"next", recipe.Update{Zxid: at, Events: []op.Event{{Type: t, Path: path, Zxid: at}}}}
}

// got is the read of a node that was changed at the position of the read.
func got(path string, at op.Zxid) call {
	n := nodes(at)[1]
	return call{"get " + path, &op.Result{Zxid: at, Data: n.Data, Stat: &n.Stat}}
}

func refused(request string, code op.Code) call { return call{request, &op.Error{Code: code}} }

// TestMirror has the requests of a Mirror, and the results of its calls of Next. The tests of package discovery run a Mirror
// against the state machine, in many interleavings.
func TestMirror(t *testing.T) {
	open, closed := call{request: "open"}, call{request: "close"}
	for name, c := range map[string]struct {
		eventual bool
		calls    []call
		want     string
	}{
		"a change reads one node": {
			calls: []call{open, whole(1), event(op.Changed, "/d/a", 2), got("/d/a", 2)},
			want:  "[1] [2]",
		},
		"a deletion reads nothing": {
			calls: []call{open, whole(1), event(op.Deleted, "/d/a", 2)},
			want:  "[1] []",
		},
		"a read that is ahead waits for its event": {
			calls: []call{open, whole(1), event(op.Changed, "/d/a", 2), got("/d/a", 3), event(op.Changed, "/d/a", 3)},
			want:  "[1] [3]",
		},
		"a hidden event reloads": {
			calls: []call{
				open, whole(1), event(op.Changed, "/d/a", 2), {"get /d/a", &op.Error{Code: op.NoNode, Zxid: 3}},
				{"next", recipe.Update{Zxid: 3}}, closed, open, whole(4),
			},
			want: "[1] [4]",
		},
		"a new ACL reloads": {
			calls: []call{open, whole(1), event(op.ACLChanged, "/d", 2), closed, open, whole(2)},
			want:  "[1] [2]",
		},
		"a denied read reloads": {
			calls: []call{open, whole(1), event(op.Changed, "/d/a", 2), refused("get /d/a", op.Denied), closed, open, whole(2)},
			want:  "[1] [2]",
		},
		"a deleted top node reloads": {
			calls: []call{open, whole(1), event(op.Deleted, "/d", 2), closed, open, refused("next", op.Denied), closed},
			want:  "[1] denied",
		},
		"a child without its top node reloads": {
			calls: []call{
				open, {"next", recipe.Update{Zxid: 1, Whole: true}}, event(op.Created, "/d/a", 2), got("/d/a", 2),
				closed, open, refused("next", op.Denied), closed,
			},
			want: "[] denied",
		},
		"a reload without a change returns nothing": {
			calls: []call{open, whole(1), refused("next", op.HistoryGone), closed, open, whole(1), whole(2)},
			want:  "[1] [2]",
		},
		"without room for a watch it polls": {
			calls: []call{open, refused("next", op.HistoryGone), closed, listed("linearizable", 1), open, whole(2)},
			want:  "[1] [2]",
		},
		"the first eventual values need no watch": {
			eventual: true,
			calls:    []call{refused("list eventual", op.Timeout), listed("eventual", 1), open, whole(2)},
			want:     "timeout [1] [2]",
		},
		"an interruption keeps the watch and the draft": {
			calls: []call{open, whole(1), event(op.Changed, "/d/a", 2), {"get /d/a", context.Canceled}, got("/d/a", 2)},
			want:  "[1] context canceled [2]",
		},
		"a failure closes the watch": {
			calls: []call{open, whole(1), refused("next", op.Internal), closed, open, whole(2)},
			want:  "[1] internal [2]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := &script{t: t, calls: c.calls}
			m := NewMirror(s, watch.Filter{Path: "/d", Scope: watch.Children}, func(n *op.Node) (string, bool) {
				return string(n.Data), n.Path != "/d"
			})
			if c.eventual {
				m.Eventual()
			}
			var results []string
			for len(s.calls) > 0 {
				results = append(results, s.nextOf(m))
			}
			if got := strings.Join(results, " "); got != c.want {
				t.Errorf("the calls of Next have returned %s, want %s", got, c.want)
			}
		})
	}
}

func (s *script) nextOf(m *Mirror[string]) string {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	s.cancel = cancel
	values, _, err := m.Next(ctx)
	if e, ok := err.(*op.Error); ok {
		return e.Code.String()
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(values)
}
