package queue

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// A delay is a TTL node among the claims, so the cluster ends it, and no client needs a clock:
//
//   - After a failed attempt, it has the item's name, and the reason as its data.
//   - A claim is a lingering node, which becomes such a delay if its session is lost.
//   - The name of a new item isn't known in the transaction that pushes it. Its delay is a sequence node with the same
//     czxid.

// Delays, and their limits.
const (
	DefaultRetryDelay = time.Second
	NoRetryDelay      = -1
	MostRetryDelay    = 24 * time.Hour
	MostPushDelay     = 365 * 24 * time.Hour
)

func delaysPush(n *op.Node) bool { return strings.HasPrefix(op.Base(n.Path), queuenode.PushDelay) }

// pushDelay returns the path of the delay that was created at czxid, or "".
func (q *Queue) pushDelay(ctx context.Context, czxid op.Zxid, o op.ReadOptions) (string, error) {
	first, err := q.firstPushDelay(ctx, czxid, o)
	if first == nil || first.Stat.Czxid != czxid {
		return "", err
	}
	return first.Path, nil
}

// firstPushDelay returns the first delay of a push at czxid or later, or nil. Sequence numbers and
// czxids rise together, so a binary search finds it.
func (q *Queue) firstPushDelay(ctx context.Context, czxid op.Zxid, o op.ReadOptions) (first *op.Node, err error) {
	for low, high := int64(0), int64(op.MaxSequence); low <= high; {
		from := low // of the first read, which usually shows that there is no earlier delay
		if low > 0 {
			from = low + (high-low)/2
		}
		after := fmt.Sprintf("%s%010d", queuenode.PushDelay, from-1) // "-1" sorts before all digits
		res, err := q.conn.Read(ctx, &op.Children{Path: q.claims(), After: after, Limit: 1, WithStat: true}, o)
		switch {
		case err != nil:
			return nil, recipe.Unless(err, op.NoNode)
		case len(res.Nodes) == 0 || !delaysPush(&res.Nodes[0]):
			high = from - 1
		case res.Nodes[0].Stat.Czxid < czxid:
			low = from + 1
		default:
			first, high = &res.Nodes[0], from-1
		}
	}
	return first, nil
}

// dueOf returns when a delay ends, by the leader's wall clock. It is for people.
func dueOf(s *op.Stat) op.Time { return s.Mtime + op.Time(s.TTL.Milliseconds()) }

// firstDelay returns how long an item waits after its first attempt has failed.
func (l Limits) firstDelay() time.Duration { return max(cmp.Or(l.RetryDelay, DefaultRetryDelay), 0) }

// roundUp rounds a delay up to whole milliseconds, as a time to live needs.
func roundUp(d time.Duration) time.Duration {
	return (d + time.Millisecond - 1).Truncate(time.Millisecond)
}

// MaxReason is the number of bytes that are kept of the reason of a failure.
const MaxReason = 256

// Lost is the reason if an attempt has ended with the session of its consumer.
const Lost = "the consumer's session ended"

// shorten returns a reason as one line of UTF-8 with up to MaxReason bytes.
func shorten(reason string) string {
	const more = "…"
	reason = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(reason, "?"), unicode.IsControl), " ")
	if len(reason) > MaxReason {
		return strings.ToValidUTF8(reason[:MaxReason-len(more)], "") + more
	}
	return reason
}

// standing reads how often an item was received, and the limits of the queue.
func (q *Queue) standing(ctx context.Context, id string, o op.ReadOptions) (attempts int64, l Limits, at op.Zxid, err error) {
	count, err := q.conn.Read(ctx, &op.Exists{Path: q.count(id)}, o)
	if err != nil {
		return 0, l, 0, err
	}
	if count.Stat != nil {
		attempts = attemptsOf(count.Stat)
	}
	dir, err := q.conn.Read(ctx, &op.Get{Path: q.dir}, op.ReadOptions{Level: op.Eventual, MinZxid: count.Zxid})
	if err != nil {
		return attempts, limitsOf(nil), count.Zxid, recipe.Unless(err, op.NoNode)
	}
	return attempts, limitsOf(dir.Data), count.Zxid, nil
}
