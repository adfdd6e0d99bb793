package coord

import (
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// ReadOption is an option for reads, such as Sequential or Depth.
type ReadOption interface{ applyRead(*reading) }

// WriteOption is an option for changing or deleting a node, such as IfMatch or Recursive. A write
// has one condition: of several IfMatch and IfVersion, the last one counts.
type WriteOption interface{ applyWrite(*writing) }

// CreateOption is an option for creating a node, such as Ephemeral or Parents.
type CreateOption interface{ applyCreate(*writing) }

// AnyWriteOption is an option for every kind of write: both a WriteOption and a CreateOption.
type AnyWriteOption interface {
	WriteOption
	CreateOption
}

// WatchOption is an option for watches, such as Recursive or Since.
type WatchOption interface{ applyWatch(*watching) }

// SessionOption is an option for opening a session, such as TTL or Identity.
type SessionOption interface{ applySession(*frame.Open) }

type reading struct {
	op.ReadOptions
	depth     int32
	namesOnly bool
	info      *ReadInfo
}

type writing struct {
	cond      op.Cond
	recursive bool
	create    op.Create // without path and data
	fences    []Token
	key       string
	err       error // of an invalid option
}

// creation returns the operation that creates a node with these options.
func (w *writing) creation(path string, data []byte) *op.Create {
	o := w.create
	o.Path, o.Data = path, data
	o.Match = o.Replace && (o.Kind != op.Persistent || o.ACL != nil)
	return &o
}

type watching struct {
	want      frame.Watch
	bookmarks bool
}

type readOption func(*reading)

func (f readOption) applyRead(r *reading) { f(r) }

type writeOption func(*writing)

func (f writeOption) applyWrite(w *writing) { f(w) }

type createOption func(*writing)

func (f createOption) applyCreate(w *writing) { f(w) }

type anyWriteOption func(*writing)

func (f anyWriteOption) applyWrite(w *writing)  { f(w) }
func (f anyWriteOption) applyCreate(w *writing) { f(w) }

type watchOption func(*watching)

func (f watchOption) applyWatch(w *watching) { f(w) }

type sessionOption func(*frame.Open)

func (f sessionOption) applySession(o *frame.Open) { f(o) }

// readWatchOption is an option for reads and for the initial state of a watch.
type readWatchOption func(*op.ReadOptions)

func (f readWatchOption) applyRead(r *reading)   { f(&r.ReadOptions) }
func (f readWatchOption) applyWatch(w *watching) { f(&w.want.Options) }

// Linearizable makes a read see every write that any member acknowledged before the read began. It is the default.
func Linearizable() interface {
	ReadOption
	WatchOption
} {
	return readWatchOption(func(o *op.ReadOptions) { o.Level = op.Linearizable })
}

// Sequential makes a read return no older state than this Client or Session has read, written or watched before, and
// no older state than the Position of the context.
func Sequential() ReadOption {
	return readOption(func(r *reading) { r.Level = op.Sequential })
}

// Bounded makes a read return a state that is at most d old. Fractions of a millisecond are ignored.
func Bounded(d time.Duration) interface {
	ReadOption
	WatchOption
} {
	return readWatchOption(func(o *op.ReadOptions) { o.Level, o.Max = op.Bounded, d })
}

// Eventual makes a read return the current state of the member that this client is connected to. It works without a
// leader.
func Eventual() interface {
	ReadOption
	WatchOption
} {
	return readWatchOption(func(o *op.ReadOptions) { o.Level = op.Eventual })
}

// AtLeast makes a read return no older state than that at zxid z, at any consistency level. For example, another
// process can send its zxid along with a message.
func AtLeast(z Zxid) interface {
	ReadOption
	WatchOption
} {
	return readWatchOption(func(o *op.ReadOptions) { o.MinZxid = z })
}

// Info stores the consistency level, the zxid and the maximum staleness of a read in info. For a listing, they are
// those of the last page that was read.
func Info(info *ReadInfo) ReadOption { return readOption(func(r *reading) { r.info = info }) }

// NamesOnly makes Children list nodes without data and stats.
func NamesOnly() ReadOption { return readOption(func(r *reading) { r.namesOnly = true }) }

// Depth limits Subtree to this number of levels below the node. With 0, the default, there is no limit.
func Depth(levels int) ReadOption { return readOption(func(r *reading) { r.depth = int32(levels) }) }

// IfMatch makes a write fail if the node's data has changed since n was read, or if the node was deleted and created
// again. It compares the Stat, which the nodes of a listing with NamesOnly lack. If n is nil or the zero
// Node, the write fails with the code bad_request.
func IfMatch(n *Node) WriteOption {
	return writeOption(func(w *writing) {
		if n == nil || (n.Path == "" && n.Stat == Stat{}) {
			w.err = op.Errorf(op.BadRequest, "IfMatch needs a node that was read, and this one is empty")
			return
		}
		w.cond = op.Cond{Version: n.Stat.Version, Mzxid: n.Stat.Mzxid}
	})
}

// IfVersion makes a write fail if the node's data version isn't v, as in ZooKeeper. If a node is deleted and created
// again, its versions start at 0 again. IfVersion can't detect that; IfMatch can.
func IfVersion(v int32) WriteOption {
	return writeOption(func(w *writing) { w.cond = op.Cond{Version: v} })
}

// Fenced makes a write fail with ErrStaleToken if the token is stale: its owner no longer holds the lock, or no longer
// leads. The state machine checks the token and executes the write in one step, so the token can't become stale in
// between.
func Fenced(t Token) AnyWriteOption {
	return anyWriteOption(func(w *writing) { w.fences = append(w.fences, t) })
}

// IdempotencyKey identifies a request, so that it takes effect at most once, even if it is sent
// several times. A retry with the same key gets the first response. Use a new key, such as a UUID,
// for each request. The cluster keeps responses for an hour by default. An empty key is no key.
//
// The key of a Session belongs to that session, and ends with it: in another session, the same
// request takes effect again. To repeat a write after a restart or in another process, send it
// through a Client with the same identity.
//
// The writes of a Session don't need a key. A write with a key isn't ordered with the other writes of its Session.
func IdempotencyKey(key string) AnyWriteOption {
	return anyWriteOption(func(w *writing) { w.key = key })
}

// Ephemeral creates a node that is deleted when the session ends. It works only with a Session.
//
// With TTL, the node becomes a TTL node if the session ends without Close: it expired, another client ended it, or
// another session took over its identity. A sequence node stays only if it is the first one in its directory.
func Ephemeral() CreateOption { return createOption(func(w *writing) { w.create.Kind = op.Ephemeral }) }

// Sequence appends the parent's next sequence number to the path, in ten digits, so that names sort in the order of
// creation. The returned Node has the full path.
func Sequence() CreateOption { return createOption(func(w *writing) { w.create.Sequence = true }) }

// Container creates a node that is deleted once its last child has been deleted. If it never gets a child, it is
// deleted after five minutes by default.
func Container() CreateOption { return createOption(func(w *writing) { w.create.Kind = op.Container }) }

// Parents creates missing parents, without data.
func Parents() CreateOption { return createOption(func(w *writing) { w.create.Parents = true }) }

// OrSet sets the data of the node if it already exists. The error is still ErrNodeExists if the
// node differs from what Ephemeral, Container, TTL or WithACL ask for. With Ephemeral, it must also
// belong to this session. OrSet can't be combined with Sequence.
func OrSet() CreateOption { return createOption(func(w *writing) { w.create.Replace = true }) }

// WithACL sets the access control list of the node. By default, every client has all permissions.
func WithACL(acl ...ACL) CreateOption {
	return createOption(func(w *writing) { w.create.ACL = slices.Clone(acl) })
}

type ttlOption time.Duration

func (d ttlOption) applyCreate(w *writing) {
	w.create.TTL = time.Duration(d)
	if w.create.Kind != op.Ephemeral {
		w.create.Kind = op.TTL
	}
}
func (d ttlOption) applySession(o *frame.Open) { o.TTL = time.Duration(d) }

// TTL sets a time to live.
//
// A node with a TTL is deleted once it has no children and its data hasn't been set for d. For ephemeral nodes, see
// Ephemeral.
//
// For a session, d is the timeout: the session expires if the cluster receives no keep-alive for this time. The default
// is 15 s. The cluster allows 4 s to 24 h, unless its limits were changed.
func TTL(d time.Duration) interface {
	CreateOption
	SessionOption
} {
	return ttlOption(d)
}

type recursiveOption struct{}

func (recursiveOption) applyWrite(w *writing)  { w.recursive = true }
func (recursiveOption) applyWatch(w *watching) { w.want.Scope = watch.Subtree }

// Recursive makes Delete and Watch include all descendants of the node.
func Recursive() interface {
	WriteOption
	WatchOption
} {
	return recursiveOption{}
}

// WithChildren makes Watch include the direct children of the node.
func WithChildren() WatchOption {
	return watchOption(func(w *watching) { w.want.Scope = watch.Children })
}

// Since starts a watch after zxid z. The zxid can come from any member. If the event history no longer reaches
// back to z, the watch ends with ErrHistoryGone.
func Since(z Zxid) WatchOption {
	return watchOption(func(w *watching) { w.want.Start, w.want.Since = frame.FromSince, z })
}

// WithInitial starts a watch with the current state: a Present event for each node, then a Bookmark, then all later
// changes without a gap. The client holds the whole initial state in memory until the loop has received it.
func WithInitial() WatchOption {
	return watchOption(func(w *watching) { w.want.Start = frame.FromInitial })
}

// WithBookmarks makes a watch also yield its zxid from time to time while no changes match. A watch that is resumed
// with Since such a zxid doesn't fail with ErrHistoryGone just because it was quiet for long.
func WithBookmarks() WatchOption { return watchOption(func(w *watching) { w.bookmarks = true }) }

// Name gives a session a name for people who inspect sessions.
func Name(name string) SessionOption { return sessionOption(func(o *frame.Open) { o.Name = name }) }

// Metadata stores up to 4 KiB with a session, for people and programs that inspect sessions.
func Metadata(data []byte) SessionOption {
	return sessionOption(func(o *frame.Open) { o.Metadata = data })
}

// Identity names the instance that opens the session. If a session with the same identity is still alive, for example
// from before a crash, opening the new session ends it in the same step. Other clients then don't have to wait until it
// expires.
//
// Each account has its own identities, and needs no previous. Callers without an account share
// theirs. They need the Secret of the old session as previous, or the certificate or password that
// opened it. Otherwise the error is ErrDenied.
func Identity(instance string, previous []byte) SessionOption {
	return sessionOption(func(o *frame.Open) { o.Identity, o.ProofSecret = instance, previous })
}
