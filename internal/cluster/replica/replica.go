package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Disk is a data directory. The methods that write the log may return ErrRefused, Entries may return ErrNoFiles, and WriteCheckpoint
// any error. All other errors end the member.
type Disk interface {
	// Append writes entries and the hard state to the log. If sync is true, it makes everything durable that was
	// written so far.
	Append(hs *raftpb.HardState, entries []*raftpb.Entry, sync bool) error
	// Entries reads the entries from lo to before hi. It must not wait for an Append.
	Entries(lo, hi uint64) ([]*raftpb.Entry, error)
	// Flush makes everything durable that was written so far. It is called a tick after the last Append.
	Flush() error
	// WriteCheckpoint writes the state and the event history to disk, makes them the current checkpoint, and returns
	// its size. It runs concurrently with Append. After an error, the old checkpoint is still current.
	WriteCheckpoint(cut *Checkpoint, h *watch.History) (size int64, err error)
	// StoreHistory writes some of the oldest events that are only in memory, and reports whether it has. It runs concurrently with
	// all other methods. It stores nothing on a full disk, and between Install and Installed.
	StoreHistory(h *watch.History) (stored bool, err error)
	// Compact says that the log doesn't need entries before index any more.
	Compact(index uint64) error
	// Install replaces the state and the log with a received snapshot.
	Install(in *ReceivedSnapshot) error
	// Installed says that the event history in memory is that of the installed snapshot now. It must not block.
	Installed()
	// Discard deletes a received snapshot.
	Discard(in *ReceivedSnapshot) error
	// LogComplete records that this member has caught up after its log was truncated; see Config.LogTruncated.
	LogComplete() error
	// Free returns the free bytes of the file system.
	Free() int64
	// LogRoom returns how many bytes of entries Append can write, even if the disk becomes full. It isn't called during Append.
	LogRoom() int64
	// Suspended reports whether the member must acknowledge nothing, because writes fail, or because the next start may not find them.
	// It must not block.
	Suspended() bool
}

// Network sends messages to other members.
type Network interface {
	// Send must not block. It returns false if the message wasn't accepted.
	Send(m Message) bool
	// SendSnapshot sends m and the current checkpoint, and waits until the receiver has installed or refused it.
	SendSnapshot(ctx context.Context, m Message) error
	// Queued reports whether entries wait for another goroutine to send them.
	Queued() bool
}

// Observer receives measurements for metrics. Its methods must not block.
type Observer interface {
	SyncDone(d time.Duration) // without the time in which the process was paused
	ProposalDone(d time.Duration, outcome op.Outcome)
	ReadRound(d time.Duration) // duration of a linearizable read
	CheckpointDone(what string, d time.Duration, err error)
	HistoryLost(chunks uint64) // they were deleted, because they didn't reach the disk in time
	// Applied is called before the events of a batch up to z are published.
	Applied(z op.Zxid)
	// Turn is called for each lock event that this member applies, in order. mine is true on the member whose client
	// has caused the event.
	Turn(t fsm.LockEvent, at op.Time, mine bool)
	// Heartbeat is called on a leader when a keep-alive arrives, with the time that the session had left.
	Heartbeat(left time.Duration)
	// Expired is Config.OnExpiry.
	Expired(ids []op.SessionID, before, after *fsm.View)
}

// Options has the parts of a Replica.
type Options struct {
	Config  Config
	Start   Start
	Disk    Disk
	Network Network
	Now     func() Clock
	Ticks   <-chan time.Time // default: a ticker with the period Config.Tick
	Logger  *slog.Logger
	Observe Observer // may be nil
}

// Replica is a Core and its driver. Its methods are safe for concurrent use.
type Replica struct {
	opt     Options
	inbox   inbox
	driver  driver
	core    *Core     // only for the driving goroutine
	watch   stopwatch // only for the driving goroutine, except for its observer
	pub     atomic.Pointer[Published]
	leader  atomic.Uint64
	stale   atomic.Pointer[staleness]
	history *watch.History
	archive archiver
	space   diskSpaceTimer
	refused *refusedWrite // only for the driving goroutine; nil if there is none
	blocked blockages
	batch   batchWait     // only for the driving goroutine
	done    chan struct{} // closed when the loop has ended
	jobs    Jobs
	jobsCtx context.Context

	syncTime  time.Duration                  // of the latest write; only for the goroutine that does the write
	status    atomic.Pointer[op.Status]      // the latest result of Status
	memoryUse atomic.Pointer[core.MemoryUse] // the latest measurement; may be nil
	borrowed  atomic.Int64                   // see SetBorrowed
	accepted  func([]*raftpb.Entry)          // see Stepper; may be nil
}

// NewReplica returns a replica that starts from opt.Start. Call Run to start it.
func NewReplica(opt Options) (*Replica, error) {
	r := &Replica{opt: opt, done: make(chan struct{}), history: opt.Start.History}
	r.inbox.init()
	r.driver.init()
	r.blocked.init()
	r.stale.Store(&staleness{changed: make(chan struct{})})
	opt.Config.ReadLog = opt.Disk.Entries
	opt.Config.OnReplayed = r.storeHistory
	opt.Config.Publish = func(p Published) {
		r.updateStale(&p) // first, so that the reader of a current view isn't sent away
		r.pub.Store(&p)
	}
	if o := opt.Observe; o != nil {
		r.watch.observe = o
		opt.Config.OnApply = o.Applied
		opt.Config.OnLockEvent = o.Turn
		opt.Config.OnKeepAlive = o.Heartbeat
		opt.Config.OnExpiry = o.Expired
	}
	opt.Config.Log = func(l core.LogLevel, what string, kv ...any) {
		r.opt.Logger.Log(context.Background(), slog.Level(l), what, kv...) // not opt, which has the recovered log
	}
	c, err := core.New(opt.Config, opt.Start)
	if err != nil {
		return nil, err
	}
	c.SetClock(opt.Now())
	r.core, r.opt.Config = c, c.Config()
	r.status.Store(new(coreStatus(c)))
	r.opt.Start = Start{} // it would keep the whole recovered log in memory
	return r, nil
}

// Run drives the replica until ctx ends or an error occurs. It may be called once.
func (r *Replica) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	r.jobs, r.jobsCtx = g, ctx
	g.Go(func() error { r.watchForStall(ctx); return nil })
	g.Go(func() error {
		defer close(r.done)
		defer r.inbox.close()
		return r.run(ctx)
	})
	return g.Wait()
}

// iterate processes all inputs in the inbox, and then all work that results from them, except for writes.
func (r *Replica) iterate(tick bool) error {
	if r.core.Replaying() {
		if err := r.work(); err != nil {
			return err
		}
	}
	var inputs []any
	// While the core is paused, the inputs stay in the inbox, in their order.
	if !r.core.Paused() {
		inputs = r.inbox.take()
		r.driver.count(len(inputs))
	}
	r.core.SetClock(r.opt.Now()) // after take, so that no input seems to have arrived earlier than it did
	r.core.SetSuspended(r.opt.Disk.Suspended())
	if !r.core.Writing() { // otherwise the call would wait for the write
		r.core.LogRoom(r.opt.Disk.LogRoom())
	}
	if r.core.FreeInDoubt() {
		r.core.Free(r.opt.Disk.Free())
	}
	for _, in := range inputs {
		r.input(in)
	}
	// After the inputs: keep-alives and heartbeats that have waited must count before the time does.
	if tick {
		if r.space.isDue() {
			r.core.Free(r.opt.Disk.Free())
		}
		if use := r.memoryUse.Load(); use != nil {
			r.core.SetMemoryUse(*use)
		}
		r.core.SetBorrowed(r.borrowed.Load())
		r.core.Tick()
		r.tickArchiver()
		if r.refused != nil && !r.refused.running {
			r.refused.due = true
		}
	}
	return r.workOrGather()
}

// workOrGather is work, but leaves out the proposals while the batch waits for more requests.
func (r *Replica) workOrGather() error {
	waiting := r.core.Unproposed()
	left := r.batch.timeLeft(waiting, time.Now())
	r.core.SetGathering(left > 0)
	if left > 0 {
		r.inbox.wakeAfter(left)
	}

	err := r.work()
	r.batch.proposed += max(0, waiting-r.core.Unproposed())
	return err
}

// work does what the core asks for, until it has nothing left.
func (r *Replica) work() error {
	for {
		memory.Proceed(0) // the core copies what was admitted, and it reads the log at a start and for members that are behind
		r.watch.now = time.Time{}
		w, more := r.core.Ready(r.opt.Now())
		r.leader.Store(r.core.Leader())
		r.startArchiver()
		if !more {
			r.tellInbox()
			r.noteBlockage()
			return r.core.Fatal()
		}
		if r.accepted != nil {
			r.accepted(w.Accepted)
		}
		for _, m := range w.Messages {
			r.send(m)
		}
		if w.Checkpoint != nil {
			r.jobs.Go(func() error { return r.writeCheckpoint(w.Checkpoint) })
		}
	}
}

// tellInbox says which inputs are worth an iteration. On a quick disk, they wait for the current write, and then form one batch.
func (r *Replica) tellInbox() {
	r.inbox.setCore(r.core.InRound(), r.core.Paused() || (r.core.Writing() && r.core.QuickDisk()))
}

// diskSpaceTimer decides when to check the free disk space: on the first tick, on each tick after a write, and
// otherwise once a second, because other programs write too.
type diskSpaceTimer struct {
	used  bool
	ticks int // until the next check without a write
}

// spaceTicks is the number of ticks in a second, with the default length.
const spaceTicks = 20

// isDue must be called once in each tick.
func (s *diskSpaceTimer) isDue() bool {
	s.ticks--
	due := s.used || s.ticks < 0
	if due {
		*s = diskSpaceTimer{ticks: spaceTicks}
	}
	return due
}

func (r *Replica) input(in any) {
	switch in := in.(type) {
	case *Call:
		r.core.Submit(in)
	case endOfWrite:
		r.batch.endWrite(r.core.Unproposed(), time.Now())
	case *core.Read:
		r.core.Read(in)
	case *core.KeepAlive:
		r.core.KeepAlive(in)
	case *core.TimeLeft:
		r.core.TimeLeft(in)
	case *frame:
		if err := r.core.Step(in.from, in.kind, in.payload); err != nil {
			r.opt.Config.Raise(condition.InvalidMessage, r.core.Name(in.from), err.Error())
		}
	case func(*Core):
		in(r.core)
	}
}

type frame struct {
	from    uint64
	kind    uint8
	payload []byte
}

func (r *Replica) send(m Message) {
	if m.Kind != core.FrameSnapshot {
		if !r.opt.Network.Send(m) {
			r.core.NotSent(m)
		}
		return
	}
	name := r.core.Name(m.To)
	r.jobs.Go(func() error {
		start := time.Now()
		err := r.opt.Network.SendSnapshot(r.jobsCtx, m)
		r.observe("send", start, err)
		if err != nil {
			r.opt.Logger.Warn("couldn't send a snapshot", "peer", name, "error", err)
		}
		// Also after an error. Raft sends nothing to that member until it has the result.
		r.enqueue(func(c *Core) { c.SnapshotSent(m.To, err) })
		return nil
	})
}

func (r *Replica) observe(what string, start time.Time, err error) {
	if r.opt.Observe != nil {
		r.opt.Observe.CheckpointDone(what, time.Since(start), err)
	}
}

func (r *Replica) writeCheckpoint(cut *Checkpoint) error {
	start := time.Now()
	size, err := r.opt.Disk.WriteCheckpoint(cut, r.history)
	if !errors.Is(err, ErrOutdated) {
		r.observe("create", start, err)
	}
	if err == nil { // the core logs errors
		r.opt.Logger.Info("checkpoint", "index", cut.Index, "bytes", size, "took", time.Since(start))
	}
	r.enqueue(func(c *Core) {
		c.CheckpointDone(cut.Index, size, err)
		if first := c.FirstIndex(); err == nil {
			r.jobs.Go(func() error { return r.opt.Disk.Compact(first) })
		}
	})
	return nil
}

// enqueue makes the loop call do. It returns false if the loop has ended.
func (r *Replica) enqueue(do func(*Core)) bool {
	ok := r.inbox.putWait(do)
	r.inbox.signal()
	return ok
}

// Receive takes a frame from another member. Frames must be in the order of their stream. more says that the next frame
// has arrived already, so that one iteration can process both. Receive never writes to the disk: the next frame may be the
// acknowledgement that commits an entry without this member.
func (r *Replica) Receive(from uint64, kind uint8, payload []byte, more bool) {
	if r.blocked.get().cutOff {
		return
	}
	// On a full inbox this blocks the stream's reader, which slows down the sender.
	if r.inbox.putWait(&frame{from, kind, payload}) && !more {
		r.drive(false)
	}
}

// Received says that no frame follows after all, although the last call of Receive has announced one.
func (r *Replica) Received() { r.drive(false) }

// ReceiveSnapshot takes a snapshot from another member that is complete, checked and loaded. It returns nil when the
// snapshot is installed. The sender must not send another one before that. In case of an error, the snapshot is
// deleted.
func (r *Replica) ReceiveSnapshot(from uint64, in *ReceivedSnapshot) error {
	verdict := make(chan error, 1)
	in.Decided = func(err error) { verdict <- err }
	ok := r.enqueue(func(c *Core) {
		if err := c.Receive(from, in); err != nil {
			in.Decided(errors.Join(err, r.opt.Disk.Discard(in)))
		}
	})
	if !ok {
		return errStopped
	}
	select {
	case err := <-verdict:
		return err
	case <-r.done:
		return errStopped
	}
}

// PeerDown says that the last stream to or from a member has broken.
func (r *Replica) PeerDown(id uint64) { r.enqueue(func(c *Core) { c.PeerDown(id) }) }

// StreamBroken says that the outgoing bulk stream to a member has broken.
func (r *Replica) StreamBroken(id uint64) { r.enqueue(func(c *Core) { c.StreamBroken(id) }) }

// Campaign starts an election now.
func (r *Replica) Campaign() { r.enqueue(func(c *Core) { c.Campaign() }) }

// Leads reports whether this member is the leader.
func (r *Replica) Leads() bool { return r.leader.Load() == r.opt.Config.Self }

// HandOver transfers leadership to another member, and waits until that is done or ctx ends. It returns immediately if
// this member doesn't lead, or if no other member can. A member that a refused write has paused takes no part, and the others elect a
// leader themselves.
func (r *Replica) HandOver(ctx context.Context) error {
	begun := make(chan bool, 1)
	leads := func() bool { return r.Leads() && !r.blocked.get().paused }
	if !leads() || !r.enqueue(func(c *Core) { begun <- c.HandOver() }) {
		return nil
	}
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for leads() {
		select {
		case ok := <-begun:
			if !ok {
				return nil
			}
		case <-poll.C:
		case <-r.done:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("couldn't transfer leadership: %w", ctx.Err())
		}
	}
	return nil
}

// Published returns the currently published state.
func (r *Replica) Published() *Published { return r.pub.Load() }

// View returns a state that is at least as fresh as o requires.
func (r *Replica) View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	if v, info, err, ok := r.ViewNow(o); ok {
		return v, info, err
	}
	type answer struct {
		v    *fsm.View
		info op.ReadInfo
		err  error
	}
	ch := make(chan answer, 1)
	read := &core.Read{Options: o, Done: func(v *fsm.View, info op.ReadInfo, err error) { ch <- answer{v, info, err} }}
	start := time.Now()
	if !r.putRead(read, urgencyOfRead(read)) {
		return nil, op.ReadInfo{}, r.refusal()
	}
	r.drive(false)
	select {
	case a := <-ch:
		if r.opt.Observe != nil && o.Level == op.Linearizable && a.err == nil {
			r.opt.Observe.ReadRound(time.Since(start))
		}
		return a.v, a.info, a.err
	case <-ctx.Done():
		read.Abandon()
		return nil, op.ReadInfo{}, r.notInTime()
	case <-r.blocked.sentAway():
		read.Abandon()
		return nil, op.ReadInfo{}, errBlocked
	case <-r.done:
		return nil, op.ReadInfo{}, errStopped
	}
}
