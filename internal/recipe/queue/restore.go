package queue

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// An undo doesn't put the nodes of a deleted item back. Newer items can have its id, and its delay would lose it, because they are
// linked by their czxid. It pushes the item again instead. This file has those operations, and ledger.go keeps an item from coming back twice.

// Role is what a node is for its queue.
type Role int

// The roles.
const (
	Stray      Role = iota // the queue doesn't use it
	Directory              // the node of the queue, or one of its four directories
	Waiting                // an item
	SetAside               // a failed item
	AboutItem              // the About of a failed item
	BelowItem              // a node that a user has created below an item; it goes with the item
	Count                  // the number of receipts of an item
	Claim                  // a claim, or a delay with the id of its item
	FirstDelay             // the delay of a push
)

// RoleOf returns the role of the node at path, the node of its queue, and the id in its path.
func RoleOf(path string) (r Role, queue, id string) {
	rest, ok := strings.CutPrefix(path, Dir+"/")
	if !ok {
		return Stray, "", ""
	}
	name, rest, _ := strings.Cut(rest, "/")
	dir, rest, _ := strings.Cut(rest, "/")
	id, below, _ := strings.Cut(rest, "/")
	r, known := roles["/"+dir]
	switch {
	case dir == "" || (known && id == ""):
		r = Directory
	case r == Claim && below == "" && strings.HasPrefix(id, queuenode.PushDelay):
		r = FirstDelay
	case !queuenode.IsItem(id):
		r = Stray
	case r == SetAside && below == "about":
		r = AboutItem
	case known && below != "":
		r = BelowItem
	}
	return r, op.Join(Dir, name), id
}

var roles = map[string]Role{queuenode.Items: Waiting, FailedDir: SetAside, queuenode.Attempts: Count, queuenode.Claims: Claim}

// RetryState is what a queue has about an item besides its data.
type RetryState struct {
	Attempts int64   // number of receipts
	Due      op.Time // when its delay ends; 0 if it has none
	Reason   string  // of the delay
}

// Add takes what a count or a delay says.
func (s *RetryState) Add(n *op.Node) {
	if role, _, _ := RoleOf(n.Path); role == Count {
		s.Attempts = attemptsOf(&n.Stat)
		return
	}
	var x Item
	x.setClaim(n)
	if x.Due > s.Due {
		s.Due, s.Reason = x.Due, x.Reason
	}
}

// Companions returns the count and the delays that exist for an id, and for an item that was created at that zxid.
func (q *Queue) Companions(ctx context.Context, id string, created op.Zxid) (found []op.Node, err error) {
	o := op.ReadOptions{Level: op.Linearizable}
	first, err := q.pushDelay(ctx, created, o)
	if err != nil {
		return nil, err
	}
	for _, path := range []string{q.count(id), q.claim(id), first} {
		if path == "" {
			continue
		}
		res, err := q.conn.Read(ctx, &op.Get{Path: path}, o)
		switch {
		case is(err, op.NoNode):
		case err != nil:
			return nil, err
		case res.Stat.Kind == op.TTL:
			found = append(found, op.Node{Path: path, Data: res.Data, Stat: *res.Stat})
		}
	}
	return found, nil
}

// Old is an item that a deletion has taken.
type Old struct {
	ID   string
	Data []byte
	ACL  []op.ACL // nil for that of the queue
	RetryState
}

// SkippingTo returns the operation by which the next push gets at least this number.
func (q *Queue) SkippingTo(number uint64) op.Op {
	return &op.RaiseSequence{Path: q.items(), Next: number}
}

// PushingAgain returns the operations that push an old item with its priority, its attempts, and what is left of its delay at now.
//
// The count and the delay need the item's id before the push has chosen it. So the caller predicts the number of the push, and the
// transaction fails with node_exists or no_node if that was wrong. After SkippingTo a number that producers haven't reached, it is right.
func (q *Queue) PushingAgain(x Old, number uint64, now op.Time) []op.Op {
	prefix := x.ID[:len("PP-")]
	push := &op.Create{Path: q.item(prefix), Data: x.Data, Sequence: true, ACL: x.ACL}
	x.ID = fmt.Sprintf("%s%010d", prefix, number)
	rest := q.Reinstating(x, now)
	if len(rest) == 0 {
		return []op.Op{push}
	}
	item := q.item(x.ID)
	return append([]op.Op{&op.Check{Path: item, If: op.Cond{Absent: true}}, push, &op.Check{Path: item, If: op.Always}}, rest...)
}

// MostRestoredAttempts limits the attempts that an item gets back. They are the version of a node, so each takes an operation.
const MostRestoredAttempts = 1000

// Reinstating returns the operations that give an item its attempts, and what is left of its delay at now. They fail if it has either.
func (q *Queue) Reinstating(x Old, now op.Time) (ops []op.Op) {
	for i := range min(x.Attempts, MostRestoredAttempts) {
		ops = append(ops, &op.Create{Path: q.count(x.ID), Kind: op.TTL, TTL: queuenode.AttemptsKept, Parents: true, Replace: i > 0})
	}
	if left := time.Duration(x.Due-now) * time.Millisecond; x.Due > now {
		ops = append(ops, &op.Create{Path: q.claim(x.ID), Data: []byte(x.Reason), Kind: op.TTL, TTL: left, ACL: x.ACL, Parents: true})
	}
	return ops
}

// SettingAsideAgain returns the operations that add an old item to the failed ones. about may be nil. free reports whether a path is
// unused. The id must not be that of a waiting item either, or neither could move to the other's directory.
func (q *Queue) SettingAsideAgain(x Old, about []byte, free func(path string) bool) []op.Op {
	id := x.ID
	for n := 0; !free(q.aside(id)) || !free(q.item(id)); n++ {
		id = otherID(x.ID, n)
	}
	ops := []op.Op{&op.Create{Path: q.aside(id), Data: x.Data, ACL: x.ACL}}
	if about != nil {
		ops = append(ops, &op.Create{Path: q.about(id), Data: about, ACL: x.ACL})
	}
	return ops
}

// otherID returns an id for a failed item whose own is in use. It has more digits than a push gives out, and sorts next to that one.
func otherID(id string, n int) string { return id + strconv.Itoa(n) }

// Unconfigured reports whether the node of a queue is as a push has created it.
func (q *Queue) Unconfigured(n *op.Node) bool {
	return n.Stat.Version == 0 && bytes.Equal(n.Data, q.data(Limits{Items: DefaultItems, Bytes: DefaultBytes}))
}

// Quotas returns the quotas that enforce the limits in the data of a queue's node.
func (q *Queue) Quotas(data []byte) []*op.SetQuota {
	l := limitsOf(data)
	return []*op.SetQuota{q.quota(l), q.failedQuota(l)}
}
