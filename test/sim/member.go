package sim

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/fsm"
	adapter "github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/sick"
)

// member is a member of the cluster, whether its process is running or not.
type member struct {
	w       *world
	index   int
	id      uint64
	disk    *disk
	process *process // nil while the process isn't running

	name       string        // in the cluster; a successor has the same one
	gone       bool          // it was removed or has lost its disk, and never starts again
	distance   time.Duration // additional latency of its frames
	acceptsCut bool          // it starts with --accept-cut-tail

	slow sick.Link

	drift float64       // relative error of its monotonic clock
	wall  time.Duration // error of its wall clock

	stateVersion uint32 // highest state version of its release; 0 for this release

	corrupted bool // its state is wrong, at least in memory, so its responses don't count

	entries map[uint64]*raftpb.Entry // all entries in its log, also those that were deleted later
}

// serving returns the process if clients can use it, otherwise nil.
func (m *member) serving() *process {
	if m.corrupted {
		return nil
	}
	return m.process
}

// corrupt changes a node in the state of one member, like a memory error.
func (l *process) corrupt() {
	w := l.w
	if l.m.corrupted || w.hasWrongState() {
		return
	}
	w.count.Flips++
	w.note("%v has a node flipped", l.m)
	l.m.corrupted = true
	l.core.Machine().Apply(&op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: flipPath(w.count.Flips)}}}})
}

func flipPath(n int) string { return fmt.Sprintf("/flip%d", n) }

// isCorrupted reports whether a state has a node that corrupt has added.
func (w *world) isCorrupted(v *fsm.View) bool {
	for n := range w.count.Flips {
		if v.Read(&op.Get{Path: flipPath(n + 1)}, []op.Identity{{Scheme: "super"}}).Err == nil {
			return true
		}
	}
	return false
}

// hasWrongState reports whether the state of any member is wrong.
func (w *world) hasWrongState() bool {
	return slices.ContainsFunc(w.members, func(m *member) bool { return m.corrupted })
}

func (m *member) String() string { return fmt.Sprintf("m%d", m.index+1) }

// process is a process of a member: a real replica in simulated time.
type process struct {
	m            *member
	w            *world
	dead         bool
	power        bool // the process has ended with a power failure, or will during its next write
	logTruncated bool // the end of its log was lost
	boot         uint64
	began        time.Duration
	access       *diskAccess
	store        *storage.Store
	disk         *adapter.Disk
	replica      replica.Stepper
	core         *replica.Core

	tick     bool // there is a tick that the loop hasn't processed
	woken    bool
	stepping bool
	loop     *coroutine // runs the replica
	jobs     []*coroutine
	running  *coroutine    // nil if none is running
	paused   time.Duration // the process is paused until then
	replaced *replacement  // the state that is being installed, or nil
	noted    uint64        // index up to which entries are in the history
	batchAt  time.Duration // time when it last wrote a batch to its log, or when it started
	lead     uint64

	repairing  bool // a write has failed
	conditions map[*condition.Kind]bool
}

// replacement is a received state. It may be wrong.
type replacement struct {
	in    *replica.ReceivedSnapshot
	wrong bool
}

const (
	loopDelay    = 20 * time.Microsecond
	clusterID    = 0xc0de
	wallBeginsAt = 1_700_000_000_000 // milliseconds since 1970
)

// start starts the process. If the process ends while it reads the disk, it is started again.
func (m *member) start() {
	if m.process != nil || m.gone {
		return
	}
	if m.stateVersion != 0 && m.w.hasOldData() && m.w.chance(40) {
		m.upgrade()
	}
	l := &process{m: m, w: m.w, began: m.w.now, batchAt: m.w.now, access: &diskAccess{d: m.disk}, conditions: map[*condition.Kind]bool{}}
	if m.w.chance(m.w.profile.CrashAtStart) {
		l.access.failAfter(1+m.w.rng.IntN(20), nil)
	}
	if err := l.open(); err != nil {
		if !errors.Is(err, errDead) && !errors.Is(err, storage.ErrNoSpace) {
			m.w.fail("%v can't start: %v", m, err)
			return
		}
		m.w.note("%v ends while it starts: %v", m, err)
		m.w.count.CrashesAtStart++
		m.disk.fs.Crash(m.w.rng)
		m.w.after(m.w.between(time.Millisecond, time.Second), m.start)
		return
	}
	m.process = l
	m.w.note("%v starts, boot %d, applied %d", m, l.boot, l.core.Applied())
	m.w.net.started(m)
	l.tickLater()
}

// open reads the disk and creates the replica.
func (l *process) open() error {
	options := l.access.options(l.w.profile.SegmentBytes)
	options.Summarize = true
	store, found, err := storage.Open(options)
	if err != nil {
		return err
	}
	if found.Truncated.Bytes > 0 {
		l.w.count.TornTails++
	}
	if found.Identity.ClusterID == 0 {
		if err := l.found(store, found); err != nil {
			return err
		}
	}
	l.logTruncated = found.LogTruncated && !l.m.acceptsCut
	if l.boot, err = store.NextBoot(); err != nil {
		return err
	}
	begin, err := adapter.Load(store, found, l.w.profile.History)
	if err != nil {
		return err
	}
	l.store, l.disk = store, adapter.NewDisk(store, found)
	l.disk.TwoStatesFit = func() bool { return l.boot%2 == 0 }
	l.disk.Reserve = l.w.profile.spaceMark() / 2
	if err := l.disk.KeepReserve(); err != nil {
		return err
	}
	l.disk.OpenJournal(l.w.profile.JournalBytes, l.w.profile.spaceMark(), l.boot, begin.Machine, l.clock().Wall)
	begin.Journal = l.disk.Journal
	l.disk.Pace = func(func() adapter.Progress) error { return l.sync() }
	return l.makeReplica(begin)
}

// found initializes an empty disk. The process can't end in the middle of that, because package member handles the
// result, which the simulator doesn't include.
func (l *process) found(store *storage.Store, found *storage.Recovered) error {
	l.access.counts = false
	conf := &raftpb.ConfState{}
	for _, m := range l.w.all[:l.w.profile.Members] { // a new member also begins with the initial configuration
		conf.Voters = append(conf.Voters, m.id)
	}
	if found.Fresh { // otherwise the disk had no space for the log
		if err := store.Identify(l.m.id, l.m.name); err != nil {
			return err
		}
	}
	found.HardState, found.ConfState = &raftpb.HardState{}, conf
	return store.SetCluster(clusterID, conf)
}

func (l *process) makeReplica(begin replica.Start) error {
	for _, e := range begin.Entries { // those in begin.Stored are committed, so no others have replaced them in memory
		l.m.entries[e.GetIndex()] = e
	}
	r, err := replica.NewReplica(replica.Options{
		Config: replica.Config{
			Self: l.m.id, Boot: l.boot, LogTruncated: l.logTruncated, Tick: l.w.profile.Tick, ElectionTicks: l.w.profile.ElectionTicks,
			MinLevel: l.m.floor(), MaxLevel: l.m.stateVersion,
			MinFreeSpace: l.w.profile.spaceMark(), RequestTimeout: l.w.profile.RequestTimeout,
			Name: func(id uint64) string { return l.w.memberOf(id).name }, Addr: l.w.addresses(), OnMembers: l.membersChanged,
			PreferredLeaders: l.w.profile.preferredBy(l.m), Raise: l.raise, Clear: l.clear,
		},
		Start: begin, Disk: slowDisk{l.disk, l}, Network: l, Now: l.clock, Logger: slog.New(noting{l}),
	})
	if err != nil {
		return err
	}
	l.replica = r.Stepper(l, l.accepted)
	l.core = l.replica.Core
	l.noted = begin.Index
	l.m.corrupted = l.w.wrongStates[begin.Machine.Digest()]
	l.core.SetCheckpointBytes(l.w.profile.CheckpointBytes)
	l.loop = l.newCoroutine(l.drive)
	return nil
}

// after calls f after d, unless the process has ended by then. If the process is paused, f waits.
func (l *process) after(d time.Duration, f func()) {
	l.w.after(d, func() {
		switch {
		case l.dead:
		case l.w.now < l.paused:
			l.after(l.paused-l.w.now, f)
		default:
			f()
		}
	})
}

func (l *process) clock() replica.Clock {
	mono := time.Duration(float64(l.w.now-l.began) * (1 + l.m.drift))
	return replica.Clock{Wall: op.Time(wallBeginsAt + (l.w.now + l.m.wall).Milliseconds()), Mono: uint64(mono.Milliseconds()) + 1}
}

// tickLater simulates a ticker that holds at most one tick.
func (l *process) tickLater() {
	l.after(time.Duration(float64(l.w.profile.Tick)/(1+l.m.drift)), func() {
		if l.access.dead { // the process has ended while a job was running
			l.failed(errDead)
			return
		}
		if !l.repairFiles() {
			return
		}
		l.journalWork()
		l.tick = true
		l.wake()
		l.tickLater()
	})
}

// repairFiles follows a failed write. The member replaces its open files, or is restarted first. It returns false in that case.
func (l *process) repairFiles() bool {
	if len(l.store.Faults()) > 0 {
		<-l.store.Faults()
		l.w.count.DiskErrors++
		l.repairing = true
	}
	switch {
	case !l.repairing || l.w.chance(50):
	case l.w.chance(25):
		l.failed(storage.ErrDisk)
		return false
	default:
		loss := l.store.Repair()
		l.repairing = loss.Unwritable != nil || loss.Err != nil
	}
	return true
}

// input calls f at the start of the next iteration.
func (l *process) input(f func()) {
	if !l.dead {
		l.replica.Tell(func(*replica.Core) { f() })
		l.wake()
	}
}

// wake schedules the next iteration. If an iteration is running, drive schedules the next one after it.
func (l *process) wake() {
	if !l.stepping && !l.woken {
		l.woken = true
		l.after(loopDelay, l.loop.resume)
	}
}

// drive is the loop of the process. It runs an iteration whenever it is woken.
func (l *process) drive() error {
	for {
		l.woken, l.stepping = false, true
		tick := l.tick
		l.tick = false
		if err := l.replica.Step(tick); err != nil {
			return err
		}
		l.record()
		l.checkFloor()
		l.stepping = false
		if l.tick || l.replica.Pending() {
			l.wake()
		}
		if err := l.loop.pause(parked); err != nil {
			return err
		}
	}
}

// record adds the results of an iteration to the history. It must be called before any other event of the simulation.
func (l *process) record() {
	if r := l.replaced; r != nil && r.in.Machine == l.core.Machine() {
		in := r.in
		l.replaced, l.m.corrupted = nil, r.wrong
		if in.Keep {
			l.w.count.Heals++
			l.w.note("%v has taken another member's state, and is at entry %d", l.m, l.core.Applied())
		} else {
			l.w.count.Installs++
			if l.core.History().Oldest() < l.core.Machine().Zxid() {
				l.w.count.Histories++
			}
			l.w.note("%v installs the snapshot of entry %d", l.m, l.core.Applied())
			l.noted = in.Message.GetSnapshot().GetMetadata().GetIndex()
		}
	}
	l.noteDecisions()
	l.noticeLeader()
}

// failed ends the process after an error of the replica.
func (l *process) failed(err error) {
	switch {
	case errors.Is(err, errDead):
		l.w.count.CrashesInWrite++
	case errors.Is(err, storage.ErrDisk): // an operator restarts the member
	default:
		l.w.fail("%v stops: %v", l.m, err)
	}
	l.m.end(l.power)
	l.w.after(l.w.between(time.Millisecond, 2*time.Second), l.m.start)
}

// noteDecisions adds entries to the history that this member is the first to apply. It also checks that all members
// apply the same entries.
func (l *process) noteDecisions() {
	applied := l.core.Applied()
	if applied == l.noted {
		return
	}
	for l.noted < applied {
		l.noted++
		l.w.decided(l.m, l.m.entries[l.noted])
	}
	if l.m.corrupted {
		return
	}
	l.w.history.Digests = append(l.w.history.Digests, check.Digest{Member: l.m.id, Index: applied, Value: l.core.Machine().Digest()})
}

func (w *world) decided(m *member, e *raftpb.Entry) {
	log := w.history.Log
	switch index := e.GetIndex(); {
	case index == uint64(len(log))+1:
		w.note("%v decides entry %d of term %d, %d bytes", m, index, e.GetTerm(), len(e.GetData()))
		p := w.proposed[proposal{e.GetTerm(), index}]
		w.history.Log = append(log, check.Entry{
			Index: index, Term: e.GetTerm(), Data: batchOf(e), Change: e.GetType() != raftpb.EntryNormal,
			Proposed: p.at, Since: p.since, Applied: w.moment(),
		})
		w.noteChange(e)
	case index > uint64(len(log)):
		w.fail("%v applies entry %d, but no member has applied %d", m, index, len(log)+1)
	case log[index-1].Term != e.GetTerm() || string(log[index-1].Data) != string(batchOf(e)):
		w.fail("%v applies another entry %d, of term %d, than was decided before, of term %d", m, index, e.GetTerm(), log[index-1].Term)
	}
}

func (l *process) noticeLeader() {
	if lead := l.core.Leader(); lead != l.lead {
		l.lead = lead
		if lead == l.m.id {
			l.w.count.Leaders++
		}
	}
}

// end ends the process. With a power failure, everything that wasn't synced is lost.
func (m *member) end(power bool) {
	l := m.process
	if l == nil {
		return
	}
	m.w.note("%v ends", m)
	m.w.net.ended(m, !power)
	m.process, l.power = nil, power
	l.stop()
	if power || m.w.chance(m.w.profile.PowerLoss) {
		m.w.count.PowerLosses++
		m.disk.fs.Crash(m.w.rng)
	} else {
		m.disk.fs.Kill()
	}
}

// stop ends the goroutines of the process, possibly during a write.
func (l *process) stop() {
	l.dead = true
	l.loop.stop()
	l.access.dead = true
	for _, job := range l.jobs {
		job.stop()
	}
}

// receive takes a frame from another member.
func (l *process) receive(from uint64, f *frame) {
	l.replica.Receive(from, f.kind, f.payload, true) // true, so that Receive doesn't drive the core
	l.wake()
}

// raise writes a condition to the trace. Frames are never damaged, so a member must not refuse one.
func (l *process) raise(k *condition.Kind, subject, cause string, _ ...any) {
	l.w.note("%v: %s (%s): %s", l.m, k.Problem, subject, cause)
	l.conditions[k] = true
	if k == condition.InvalidMessage {
		l.w.fail("%v refuses a valid frame of %s: %s", l.m, subject, cause)
	}
}

func (l *process) clear(k *condition.Kind, _ string) { delete(l.conditions, k) }

func (l *process) streamDown(other *member, class int) {
	if class == bulk {
		l.replica.StreamBroken(other.id)
	}
	if !l.w.net.up(l.m, other) {
		l.replica.PeerDown(other.id)
	}
	l.wake()
}

// Send adds a frame to its stream.
func (l *process) Send(m replica.Message) bool {
	class := bulk
	if m.Urgent {
		class = urgent
	}
	ok := l.w.net.streams[l.m.index][l.w.memberOf(m.To).index][class].send(m.Kind, m.Payload)
	if !ok {
		l.w.count.NotSent++
	}
	return ok
}

func (w *world) memberOf(id uint64) *member {
	for _, m := range w.all {
		if m.id == id {
			return m
		}
	}
	panic(fmt.Sprintf("sim: no member %x", id))
}
