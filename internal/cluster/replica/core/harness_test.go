package core

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// cluster has several cores with disks that never fail, and a network that a test can interrupt. Time passes only by
// ticks.
type cluster struct {
	firstTicks int // that found lets pass; 0 for the default

	t     *testing.T
	cores map[uint64]*Core
	disks map[uint64]*memDisk
	dead  map[uint64]bool
	queue []envelope
	drop  func(envelope) bool // reports whether a message is lost; may be nil
	now   Clock
	wrong map[uint64]op.Time                       // error of each member's wall clock
	fact  func(id uint64, l LogLevel, what string) // receives the log; may be nil

	syncTime map[uint64]time.Duration // of each disk
	taken    map[uint64]Write         // the write that each member has begun
	slow     bool                     // run delivers nothing
	slowCut  func(*Checkpoint)        // receives checkpoints instead of the disk; may be nil

	delay   map[uint64]time.Duration // of the links of each member, in each direction
	delayed []delayedEnvelope
}

type delayedEnvelope struct {
	envelope
	due uint64 // Clock.Mono
}

type envelope struct {
	from uint64
	m    Message
}

// memDisk is what remains of a member after its process has ended.
type memDisk struct {
	cfg        Config
	conf       *raftpb.ConfState
	hard       *raftpb.HardState
	base       saved // the log continues from here
	entries    []*raftpb.Entry
	checkpoint saved
}

// saved is a state and its position in the log. If state is nil, it is that of a new cluster.
type saved struct {
	index, term uint64
	state       []byte
	conf        *raftpb.ConfState
}

func newCluster(t *testing.T, n int) *cluster {
	c := &cluster{t: t}
	c.found(n, Config{})
	return c
}

// found starts a cluster with n members. The first one leads, and all serve.
func (c *cluster) found(n int, cfg Config) {
	c.launch(n, cfg)
	if c.cores[1].Leader() != 1 || !c.cores[uint64(n)].pub.Serving {
		c.t.Fatal("the first member doesn't lead, or the last doesn't serve")
	}
}

// launch starts n new members, and lets the first one campaign.
func (c *cluster) launch(n int, cfg Config) {
	c.cores = map[uint64]*Core{}
	c.disks = map[uint64]*memDisk{}
	c.dead = map[uint64]bool{}
	c.syncTime, c.taken = map[uint64]time.Duration{}, map[uint64]Write{}
	c.now, c.wrong = Clock{Wall: 1_000_000_000, Mono: 1}, map[uint64]op.Time{}
	conf := &raftpb.ConfState{}
	for id := range n {
		conf.Voters = append(conf.Voters, uint64(id+1))
	}
	for _, id := range conf.Voters {
		cfg.Self = id
		c.disks[id] = &memDisk{cfg: cfg, conf: conf, hard: &raftpb.HardState{}}
		c.start(id)
	}
	c.cores[1].Campaign()
	c.ticks(cmp.Or(c.firstTicks, 3))
}

// start starts a member with the content of its disk.
func (c *cluster) start(id uint64) {
	d := c.disks[id]
	d.cfg.Boot++
	cfg := d.cfg
	cfg.Log = func(l LogLevel, what string, kv ...any) {
		if c.fact != nil {
			c.fact(id, l, what)
		}
	}
	raised := map[*condition.Kind]bool{}
	cfg.Raise = func(k *condition.Kind, _, _ string, _ ...any) {
		if !raised[k] || k.Lasts > 0 {
			cfg.Log(Warn, k.Problem)
		}
		raised[k] = true
	}
	cfg.Clear = func(k *condition.Kind, _ string) { delete(raised, k) }
	m := d.checkpoint.machine(c.t)
	hard := proto.Clone(d.hard).(*raftpb.HardState)
	hard.Commit = new(max(hard.GetCommit(), d.checkpoint.index))
	core, err := New(cfg, Start{
		HardState: hard, ConfState: cmp.Or(d.checkpoint.conf, d.conf), Index: d.checkpoint.index, Term: d.checkpoint.term,
		Base: d.base.index, BaseTerm: d.base.term, Entries: slices.Clone(d.entries),
		Machine: m, History: watch.New(watch.Limits{}, nil, 0, m.Zxid()),
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.cores[id] = core
}

func (s saved) machine(t *testing.T) *fsm.Machine {
	if s.state == nil {
		return fsm.New()
	}
	m, err := fsm.Restore(bytes.NewReader(s.state))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// write does the work of an iteration.
func (d *memDisk) write(w Write) {
	if w.Install != nil {
		d.checkpoint = w.Install.Content.(saved)
		if w.Install.Keep && d.checkpoint.index > d.base.index+uint64(len(d.entries)) {
			panic("the log on the disk doesn't reach the checkpoint")
		}
		if !w.Install.Keep {
			d.base, d.entries = d.checkpoint, nil
		}
	}
	d.cfg.LogTruncated = d.cfg.LogTruncated && !w.LogComplete
	if w.HardState != nil {
		d.hard = proto.Clone(w.HardState).(*raftpb.HardState)
	}
	if len(w.Entries) > 0 {
		d.entries = append(d.entries[:w.Entries[0].GetIndex()-d.base.index-1], w.Entries...)
	}
}

func (c *cluster) cut(id uint64, cut *Checkpoint) {
	if d := c.disks[id]; cut.Index > d.base.index+uint64(len(d.entries)) {
		c.t.Fatalf("%d writes a checkpoint before its log has reached it", id)
	}
	var state bytes.Buffer
	if _, err := cut.View.WriteTo(&state); err != nil {
		c.t.Fatal(err)
	}
	d := c.disks[id]
	d.checkpoint = saved{cut.Index, cut.Term, state.Bytes(), cut.Conf}
	c.cores[id].CheckpointDone(cut.Index, int64(state.Len()), nil)
	if base := c.cores[id].FirstIndex() - 1; base > d.base.index {
		e := d.entries[base-d.base.index-1]
		d.entries = slices.Clone(d.entries[base-d.base.index:])
		d.base = saved{index: base, term: e.GetTerm()}
	}
}

func (c *cluster) ids() []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.cores)), func(id uint64) bool { return c.dead[id] })
}

// run processes everything until no messages are left.
func (c *cluster) run() {
	for {
		for _, id := range c.ids() {
			c.iterate(id)
		}
		if len(c.queue) == 0 || c.slow {
			return
		}
		queue := c.queue
		c.queue = nil
		for _, e := range queue {
			c.deliver(e)
		}
	}
}

// clock returns the time as a member sees it.
func (c *cluster) clock(id uint64) Clock {
	return Clock{Wall: c.now.Wall + c.wrong[id], Mono: c.now.Mono}
}

// pass advances the time without a tick.
func (c *cluster) pass(d time.Duration) {
	c.now.Mono += uint64(d.Milliseconds())
	c.now.Wall += op.Time(d.Milliseconds())
}

func (c *cluster) iterate(id uint64) {
	core := c.cores[id]
	core.SetClock(c.clock(id))
	for {
		c.work(id)
		if core.HasWrite() {
			c.taken[id] = core.TakeWrite()
		}
		if !core.Writing() || core.writes.age() < millis(c.syncTime[id]) {
			return
		}
		w := c.taken[id]
		if h, had := w.HardState, c.disks[id].hard; h != nil && !w.Sync && (h.GetTerm() != had.GetTerm() || h.GetVote() != had.GetVote()) {
			c.t.Errorf("%d doesn't sync its term and vote", id)
		}
		if slices.ContainsFunc(core.ready.CommittedEntries, isChange) && (!w.Sync || w.HardState == nil) {
			c.t.Errorf("%d doesn't sync its commit index before it applies a change", id)
		}
		c.disks[id].write(w)
		core.Persisted()
	}
}

// work does all work of a member but its writes.
func (c *cluster) work(id uint64) {
	core := c.cores[id]
	for {
		conf := core.confIndex
		w, ok := core.Ready(c.clock(id))
		if core.confIndex != conf && core.confIndex > c.disks[id].hard.GetCommit() {
			c.t.Errorf("%d applies a change before its commit index is on the disk", id)
		}
		if !ok {
			return
		}
		for _, m := range w.Messages {
			c.checkDurable(id, m)
			c.queue = append(c.queue, envelope{id, m})
		}
		if last := c.cores[id].checkpoints.last.index; w.Checkpoint != nil && w.Checkpoint.Index < last {
			c.t.Errorf("member %d begins to write a checkpoint at %d, although it has one at %d", id, w.Checkpoint.Index, last)
		}
		if w.Checkpoint != nil && c.slowCut != nil {
			c.slowCut(w.Checkpoint)
		} else if w.Checkpoint != nil {
			c.cut(id, w.Checkpoint)
		}
	}
}

// checkDurable fails the test if a message relies on something that the member would lose in a crash.
func (c *cluster) checkDurable(id uint64, m Message) {
	d, msg := c.disks[id], new(raftpb.Message)
	last := d.base.index + uint64(len(d.entries))
	switch m.Kind {
	case FrameMemberState:
		if b, _ := decodeMemberState(m.Payload); b.Index > last {
			c.t.Errorf("%d reports entry %d, but its disk ends at %d", id, b.Index, last)
		}
	case FrameRaft:
		if err := proto.Unmarshal(m.Payload, msg); err != nil {
			c.t.Fatal(err)
		}
		if t := msg.GetType(); t != raftpb.MsgPreVote && t != raftpb.MsgPreVoteResp && msg.GetTerm() > d.hard.GetTerm() {
			c.t.Errorf("%d sends a %v before its term is on the disk", id, t)
		}
		if msg.GetType() == raftpb.MsgAppResp && !msg.GetReject() && msg.GetIndex() > last {
			c.t.Errorf("%d acknowledges entry %d, but its disk ends at %d", id, msg.GetIndex(), last)
		}
	}
}

func (c *cluster) deliver(e envelope) {
	if c.dead[e.from] || c.dead[e.m.To] || (c.drop != nil && c.drop(e)) {
		if e.m.Kind == FrameSnapshot && !c.dead[e.from] {
			c.cores[e.from].SnapshotSent(e.m.To, errLost)
		}
		return
	}
	if d := max(c.delay[e.from], c.delay[e.m.To]); d > 0 {
		c.delayed = append(c.delayed, delayedEnvelope{e, c.now.Mono + millis(d)})
		return
	}
	c.arrive(e)
}

func (c *cluster) arrive(e envelope) {
	if e.m.Kind == FrameSnapshot {
		c.transfer(e)
		return
	}
	if c.cores[e.m.To].Paused() {
		return // the driver would keep the frame for later
	}
	if err := c.cores[e.m.To].Step(e.from, e.m.Kind, e.m.Payload); err != nil {
		c.t.Errorf("%d refused a frame of %d: %v", e.m.To, e.from, err)
	}
}

var errLost = errors.New("lost on the way")

// transfer sends a member's checkpoint to another member.
func (c *cluster) transfer(e envelope) {
	content := c.disks[e.from].checkpoint
	in := &ReceivedSnapshot{Message: new(raftpb.Message), Machine: content.machine(c.t), Content: content}
	if err := proto.Unmarshal(e.m.Payload, in.Message); err != nil {
		c.t.Fatal(err)
	}
	if content.index != e.m.Index {
		c.cores[e.from].SnapshotSent(e.m.To, errors.New("it is another by now"))
		return
	}
	from := c.cores[e.from]
	in.Decided = func(err error) { from.SnapshotSent(e.m.To, err) }
	if err := c.cores[e.m.To].Receive(e.from, in); err != nil {
		in.Decided(err)
	}
}

// ticks advances the time by n ticks on all members.
func (c *cluster) ticks(n int) {
	for range n {
		c.pass(DefaultTick)
		c.tick()
		c.delayed = slices.DeleteFunc(c.delayed, func(e delayedEnvelope) bool {
			if e.due <= c.now.Mono {
				c.arrive(e.envelope)
			}
			return e.due <= c.now.Mono
		})
		c.run()
	}
}

func (c *cluster) tick() {
	for _, id := range c.ids() {
		c.cores[id].SetClock(c.clock(id))
		c.cores[id].Tick()
	}
}

// submit sends a request to a member. The result will be in the returned variable.
func (c *cluster) submit(id uint64, r *op.Request) **op.Result {
	res := new(*op.Result)
	c.cores[id].Submit(&Call{Request: r, Body: r.AppendBody(nil), Done: func(got *op.Result) {
		if *res != nil {
			c.t.Errorf("a call was answered twice")
		}
		*res = got
	}})
	return res
}

// do sends a request and expects a result without a tick.
func (c *cluster) do(id uint64, o op.Op) *op.Result {
	c.t.Helper()
	res := c.submit(id, &op.Request{Op: o})
	c.run()
	if *res == nil {
		c.t.Fatalf("no response to a %s at %d", o.Verb(), id)
	}
	return *res
}

// kill ends a member, and breaks its streams.
func (c *cluster) kill(id uint64) {
	c.dead[id] = true
	c.queue = slices.DeleteFunc(c.queue, func(e envelope) bool { return e.from == id || e.m.To == id })
	for _, other := range c.ids() {
		c.cores[other].StreamBroken(id)
		c.cores[other].PeerDown(id)
	}
}

// agree fails the test unless all running members have the same state.
func (c *cluster) agree() {
	c.t.Helper()
	ids := c.ids()
	want := c.cores[ids[0]].machine.Digest()
	for _, id := range ids {
		if got := c.cores[id].machine.Digest(); got != want {
			c.t.Errorf("Digest() of member %d = %v, want that of member %d, %v", id, got, ids[0], want)
		}
		if c.cores[id].Fatal() != nil {
			c.t.Errorf("member %d: Fatal() = %v, want nil", id, c.cores[id].Fatal())
		}
	}
}

// another waits until a member other than not leads. Raft draws election timeouts at random and votes can be split, so
// the limit is higher than any election needs.
func (c *cluster) another(not uint64) uint64 {
	for range 1000 {
		for _, id := range c.ids() {
			if id != not && c.cores[id].isLeader() {
				return id
			}
		}
		c.ticks(1)
	}
	c.t.Fatal("no other member leads")
	return 0
}
