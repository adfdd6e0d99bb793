// Package shard has the nodes and the plan of a set of shards, which are spread over its workers.
// Package coord/shard runs a worker, and docs/guide/shards.md describes shards for their users.
//
//	/shards/orders                  {"recipe":"shards","count":64}
//	/shards/orders/workers/ID       ephemeral: a worker that takes shards; the data is its value
//	/shards/orders/owners/7/        an election, whose leader owns shard 7
//
// The elections alone keep a shard exclusive. A [Plan] only says who should campaign, so a wrong or
// outdated one costs moves, but no safety. That is why the workers need no leader.
package shard

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the directory of all sets of shards.
const Dir = recipenode.ShardsDir

const (
	// MaxCount is the highest number of shards in a set. The last worker must be able to own them
	// all in one session, which has limits on its watches and on the events of its end.
	MaxCount = 4096
	// MaxValue is the size of a worker's value in bytes. Each of its shards has two copies.
	MaxValue = 512
)

// The children of a set's node.
const (
	workersDir = "workers"
	ownersDir  = "owners"
)

// countFormat is the data of a set's node. It names the recipe, because other programs may keep
// nodes below Dir.
const countFormat = recipenode.ShardsMark + `"count":%d}`

// Set is a set of shards. It can be used by several goroutines.
type Set struct {
	conn recipe.Conn
	name string
	dir  string
}

// New returns the set with this name, which is one path segment. The error is bad_path.
func New(c recipe.Conn, name string) (*Set, error) {
	if err := recipe.CheckName(name); err != nil {
		return nil, err
	}
	return &Set{c, name, op.Join(Dir, name)}, nil
}

// Filter matches all changes of the set.
func (s *Set) Filter() watch.Filter { return watch.Filter{Path: s.dir, Scope: watch.Subtree} }

// Election returns the directory of a shard's election.
func (s *Set) Election(shard int) string { return s.dir + "/" + ownersDir + "/" + strconv.Itoa(shard) }

func (s *Set) workers() string { return op.Join(s.dir, workersDir) }

// CheckWorker returns the error that Join would have for these arguments. An empty id is valid.
func CheckWorker(count int, id, value string) error {
	switch {
	case count < 1 || count > MaxCount:
		return op.Errorf(op.BadRequest, "the number of shards must be from 1 to %d, not %d", MaxCount, count)
	case len(value) > MaxValue:
		return op.Errorf(op.TooLarge, "the value has %d bytes (limit %d)", len(value), MaxValue)
	case !utf8.ValidString(value):
		return op.Errorf(op.BadRequest, "the value is not valid UTF-8")
	case id == "":
		return nil
	}

	if e, ok := errors.AsType[*op.Error](recipe.CheckName(id)); ok {
		return op.Errorf(e.Code, "the worker's id: %s", e.Detail)
	}
	return nil
}

// races is the maximum number of attempts if other clients change the set at the same time.
const races = 100

// Join makes the session a worker, and creates the set if it is missing. The error is node_exists
// if another session has this id, and bad_request with the cause ErrMismatch.
func (s *Set) Join(ctx context.Context, count int, id, value string) (Worker, error) {
	if err := errors.Join(CheckWorker(count, "", value), recipe.CheckName(id)); err != nil {
		return Worker{}, err
	}

	node := &op.Create{Path: op.Join(s.workers(), id), Data: []byte(value), Kind: op.Ephemeral, Parents: true}
	for attempt := 1; ; attempt++ {
		txn, err := s.ensure(ctx, count)
		if err != nil {
			return Worker{}, err
		}

		txn.Then = append(txn.Then, node)
		res, err := s.conn.Do(recipe.Acquiring(ctx), txn)
		e, _ := errors.AsType[*op.Error](err)
		switch {
		case err == nil:
			return Worker{id, value, res.Zxid}, nil
		case is(err, op.NodeExists) && e.Path == node.Path:
			return Worker{}, &op.Error{
				Code: op.NodeExists, Outcome: op.Decided, Path: node.Path, Stat: e.Stat,
				Detail: fmt.Sprintf("%s has another worker %q; if that one has crashed, its session ends within its TTL", s.name, id),
			}
		case !raced(err) || attempt == races:
			return Worker{}, err
		}
	}
}

// ensure returns a transaction after which the set exists with this count.
func (s *Set) ensure(ctx context.Context, count int) (*op.Txn, error) {
	data := fmt.Appendf(nil, countFormat, count)
	res, err := s.conn.Read(ctx, &op.Subtree{Path: s.dir, Depth: 1, Limit: 4}, linearizable)
	if is(err, op.NoNode) {
		return &op.Txn{Then: []op.Op{&op.Create{Path: s.dir, Data: data, Parents: true}}}, nil
	}
	if err != nil {
		return nil, err
	}

	top := res.Nodes[0]
	unchanged := op.Cond{Version: op.AnyVersion, Mzxid: top.Stat.Mzxid}
	switch has := countIn(top.Data); {
	case has == count:
		return &op.Txn{Then: []op.Op{&op.Check{Path: s.dir, If: unchanged}}}, nil
	case has != 0:
		return nil, s.refusal("%[1]s has %[2]s, not %[3]d; to change that, stop all its workers, and run: coord shards rm %[1]s",
			s.name, phrase.Plural(has, "shard"), count)
	case !s.isUnused(res.Nodes):
		return nil, s.notASet()
	}
	return &op.Txn{Then: []op.Op{&op.Set{Path: s.dir, Data: data, If: unchanged}}}, nil
}

// isUnused reports whether a node and its children may become a set. An operator may have created
// the node for a quota, or a candidate on its way after the set was deleted.
func (s *Set) isUnused(nodes []op.Node) bool {
	for _, n := range nodes[1:] {
		if n.Path != op.Join(s.dir, ownersDir) || n.Stat.Kind != op.Container {
			return false
		}
	}
	return len(nodes[0].Data) == 0
}

// Leave removes a worker of this session. It is no error if the worker was removed or replaced.
func (s *Set) Leave(ctx context.Context, w Worker) error {
	unchanged := op.Cond{Version: op.AnyVersion, Mzxid: w.Joined}
	// Recognised by access/finish.go.
	_, err := s.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: op.Join(s.workers(), w.ID), If: unchanged})
	if raced(err) {
		return nil
	}
	return err
}

// Read returns the state of the set, and its position. If the set is missing, or the node is that
// of another program, the state's Count is 0. A large set needs several pages, none of which is
// older than the position.
func (s *Set) Read(ctx context.Context, o op.ReadOptions) (*State, op.Zxid, error) {
	state := s.NewState()
	var at op.Zxid
	for after := ""; ; {
		res, err := s.conn.Read(ctx, &op.Subtree{Path: s.dir, After: after, Depth: 3}, o)
		if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.NoNode {
			return s.NewState(), e.Zxid, nil
		}
		if err != nil {
			return nil, 0, err
		}

		if at == 0 {
			at = res.Zxid
		}
		for _, n := range res.Nodes {
			if n.Unreadable() { // its shard would seem to have no owner
				return nil, 0, &op.Error{Code: op.Denied, Outcome: op.Decided, Path: n.Path}
			}
			state.Apply(n.Path, &n)
		}
		if state.Count() == 0 {
			return s.NewState(), at, nil
		}
		if !res.More {
			return state, at, nil
		}
		after = res.Nodes[len(res.Nodes)-1].Path
		o = op.ReadOptions{Level: op.Eventual, MinZxid: res.Zxid}
	}
}

// Remove deletes a set that has neither workers nor owners, so that it can get another count. An
// owner that is still stopping counts, because its keys would belong to other shards afterwards.
// The error is no_node if there is no such set, and not_empty if it is in use.
func (s *Set) Remove(ctx context.Context) (err error) {
	for range races {
		var state *State
		var at op.Zxid
		if state, at, err = s.Read(ctx, linearizable); err != nil {
			return err
		}
		if err = s.checkRemovable(state); err != nil {
			return err
		}

		all := &op.Delete{Path: s.dir, If: op.Cond{Version: op.AnyVersion, Mzxid: at}, Recursive: true}
		_, err = s.conn.Do(ctx, &op.Txn{
			If:   []op.Op{&op.Check{Path: s.workers(), If: op.Always}},
			Then: []op.Op{&op.Delete{Path: s.workers(), If: op.Always}, all}, // fails if a worker has joined
			Else: []op.Op{all},
		})
		if !raced(err) && !is(err, op.NotEmpty) {
			return err
		}
	}
	return err
}

func (s *Set) checkRemovable(state *State) error {
	if state.Count() == 0 {
		return s.missing()
	}

	inUse := &op.Error{Code: op.NotEmpty, Outcome: op.Decided, Path: s.dir}
	if workers := state.Workers(); len(workers) > 0 {
		inUse.Detail = fmt.Sprintf("%s has %s, such as %q", s.name, phrase.Plural(len(workers), "worker"), workers[0].ID)
		return inUse
	}
	for shard := range state.Count() {
		if owner := state.Owner(shard); owner.Token != 0 {
			inUse.Detail = fmt.Sprintf("%q is still stopping shard %d of %s", owner.ID, shard, s.name)
			return inUse
		}
	}
	return nil
}

// missing returns the error for a state whose Count is 0.
func (s *Set) missing() error {
	return &op.Error{Code: op.NoNode, Outcome: op.Decided, Path: s.dir, Detail: fmt.Sprintf("there is no set of shards %q", s.name)}
}

func (s *Set) notASet() error {
	return s.refusal("%s has the data of another program; use another name", s.dir)
}

// ErrMismatch means that a set has another count, or that its node is that of another program.
var ErrMismatch = errors.New("the set of shards doesn't match")

func (s *Set) refusal(format string, args ...any) error {
	err := &op.Error{Code: op.BadRequest, Outcome: op.Decided, Path: s.dir, Detail: fmt.Sprintf(format, args...)}
	return err.WithCause(ErrMismatch)
}

// countIn returns the count in the data of a set's node, or 0 for other data.
func countIn(data []byte) (count int) {
	if _, err := fmt.Sscanf(string(data), countFormat, &count); err != nil || count < 1 || count > MaxCount {
		return 0
	}
	return count
}

var linearizable = op.ReadOptions{Level: op.Linearizable}

// raced reports whether a write has failed because a node has changed since it was read.
func raced(err error) bool {
	return is(err, op.NoNode) || is(err, op.NodeExists) || is(err, op.BadVersion)
}

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }
