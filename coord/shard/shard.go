// Package shard spreads a fixed number of shards, such as partitions or tenants, over the workers
// that are alive.
//
//	err := shard.Keep(ctx, client.Keeper(nil), "orders", 64, func(ctx context.Context, term *shard.Term) error {
//		return consume(ctx, term.Shard(), term.Token()) // ctx ends when the shard moves or is lost
//	}, shard.Worker("w1"), shard.Value("10.0.0.1:80"))
//
// A router finds the worker for a key with [Follow] and [Of].
//
// # Guarantees
//
//   - A shard has at most one owner, and each owner has a higher token than all earlier ones. Once
//     a term is over, the service refuses writes that are coord.Fenced with its token.
//   - A planned move begins when the old owner's function has returned, or after [StopTimeout].
//   - At rest, every shard has an owner, and the workers' shares differ by at most one.
//   - When a worker joins or leaves, the fewest shards move that allow this. Workers that start
//     within 2 s of each other begin together, so a cold start starts each shard once.
//   - A shard whose function has failed, or whose term was broken, gets an owner again.
//
// # Limitations
//
// Like a lock, a shard can't stop a process. An owner that was suspended may continue to write to
// other systems while there is already another one. Let these systems refuse old tokens, for
// example with package fence. There are no replicas, weights or zones.
package shard

import (
	"context"
	"hash/crc32"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/internal/recipe/shard"
)

// ErrMismatch is for errors.Is: the set has another number of shards, or its node has the data of
// another program.
var ErrMismatch = shard.ErrMismatch

// Of returns the shard of a key: the CRC-32 (IEEE, as in zlib) of its bytes, modulo count. Without
// shards it returns -1, which has no owner.
func Of(key string, count int) int {
	if count < 1 {
		return -1
	}
	return int(uint64(crc32.ChecksumIEEE([]byte(key))) % uint64(count))
}

// Option is an option of a worker.
type Option func(*options)

type options struct {
	id, value   string
	stopTimeout time.Duration
}

// Worker sets the worker's id, which must be unique in the set and valid as the name of a node. The
// default is the session's ID.
func Worker(id string) Option { return func(o *options) { o.id = id } }

// Value sets a text that routers read for each shard of the worker, such as its address. The
// maximum is 512 bytes.
func Value(value string) Option { return func(o *options) { o.value = value } }

// StopTimeout sets how long a shard's function may take to return after its context has ended. The
// shard then gets its next owner although the function still runs. The default is the session's
// TTL, but at least 15 s.
func StopTimeout(d time.Duration) Option { return func(o *options) { o.stopTimeout = d } }

// Term is the time for which a worker owns a shard.
type Term struct {
	shard   int
	session *coord.Session
	term    *election.Term
}

// Shard returns the number of the shard, from 0.
func (t *Term) Shard() int { return t.shard }

// Token returns the fencing token. It is higher than those of all earlier owners of the shard.
func (t *Term) Token() coord.Token { return t.term.Token() }

// Session returns the worker's session, which all its shards share.
func (t *Term) Session() *coord.Session { return t.session }

// Context returns a context that ends as soon as the worker can't prove any more that it owns the
// shard. Unlike that of the shard's function, it lasts while the function stops for a planned move,
// so use it for the last writes, such as a checkpoint.
func (t *Term) Context() context.Context { return t.term.Context() }

// Keep takes part in the set of count shards with this name, in one session after the other. The
// first worker creates the set. The count is from 1 to 4,096.
//
// Keep calls serve in a goroutine for each shard that the worker gets. serve's context ends with
// ctx, when the shard should move, and when it is lost. If serve returns before that, even with
// nil, Keep logs that, gives the shard up, and starts it again after a pause of 1 s to 30 s.
//
// When ctx ends, Keep hands its shards over, and returns the cause. It returns earlier with
// ErrMismatch, coord.ErrDenied or an error of coord.Keeper.Run. k reports the times in which the
// worker takes no part or can't get a shard: while another session has its id, or at a quota.
func Keep(
	ctx context.Context, k *coord.Keeper, name string, count int, serve func(ctx context.Context, term *Term) error, opts ...Option,
) error {
	var o options
	for _, apply := range opts {
		apply(&o)
	}
	if err := shard.CheckWorker(count, o.id, o.value); err != nil {
		return err
	}

	return k.Run(ctx, func(ctx context.Context, s *coord.Session, ready func()) error {
		w, err := join(ctx, s, name, count, serve, o)
		if err != nil {
			return err
		}
		return w.run(ctx, ready)
	})
}
