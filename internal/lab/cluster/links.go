package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
)

// SlowDelay is how long log entries take over a slow link.
const SlowDelay = 3 * time.Second

// latency returns about 5 ms. Without latency, reads at all consistency levels would take about the same time.
func latency(rng *rand.Rand) time.Duration {
	return 4*time.Millisecond + time.Duration(rng.Int64N(int64(2*time.Millisecond)))
}

// The kinds of messages that are reported.
const (
	Append    = "append"     // log entries with writes
	Forward   = "forward"    // writes for the leader
	ReadIndex = "read_index" // the question for the leader's commit index, or its response
	vote      = "vote"
)

// Message is a message between members that was delivered or lost.
type Message struct {
	From, To, Kind string
	Index          uint64 // with Append: of the last entry with writes
	Sent           time.Time
	Lost           bool
}

// links is the network of one replica. It passes messages on to the member's streams, unless a fault prevents that.
type links struct {
	p       *process
	streams replica.Network
	name    func(id uint64) string
	queues  map[stream]chan queued
}

type stream struct {
	to     string
	urgent bool
}

type queued struct {
	Message
	frame replica.Message
}

func newLinks(p *process, streams replica.Network, name func(uint64) string) *links {
	l := &links{p, streams, name, map[stream]chan queued{}}
	for _, to := range Names {
		for _, urgent := range []bool{false, true} {
			if to != p.name {
				queue := make(chan queued, 1024)
				l.queues[stream{to, urgent}] = queue
				p.tasks.Go(func() { l.deliver(queue) })
			}
		}
	}
	return l
}

// Send implements replica.Network.
func (l *links) Send(frame replica.Message) bool {
	m := Message{From: l.p.name, To: l.name(frame.To), Sent: time.Now()}
	m.Kind, m.Index = classify(frame)
	m.Lost = l.drops(m)
	if m.Lost {
		l.report(m)
		return false
	}
	select {
	case l.queues[stream{m.To, frame.Urgent}] <- queued{m, frame}:
		return true
	default:
		return false
	}
}

// SendSnapshot implements replica.Network.
func (l *links) SendSnapshot(ctx context.Context, frame replica.Message) error {
	if l.drops(Message{To: l.name(frame.To)}) {
		return errors.New("the link is cut")
	}
	return l.streams.SendSnapshot(ctx, frame)
}

func (l *links) drops(m Message) bool {
	c := l.p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	from, to := l.p.state, c.nodes[m.To]
	return to == nil || from.Link == Cut || from.Link == NoSend || from.Process == Killed ||
		to.state.Link == Cut || to.state.Link == NoReceive || to.state.Process == Killed ||
		(m.Kind == vote && !c.free && m.From != Names[0])
}

// deliver passes on the messages of one stream in order, each after its delay.
func (l *links) deliver(queue <-chan queued) {
	for {
		select {
		case <-l.p.ctx.Done():
			return
		case q := <-queue:
			for d := l.delay(q); d > 0; d = l.delay(q) {
				if wakeup.Sleep(l.p.ctx, min(d, replica.DefaultTick)) != nil { // the link may be repaired meanwhile
					return
				}
			}
			q.Lost = l.drops(q.Message)
			l.report(q.Message)
			if !q.Lost { // first, so that the report precedes the message's effects
				l.streams.Send(q.frame)
			}
		}
	}
}

// delay returns how much longer a message is on its way. A slow link delays only log entries. The
// leader would refuse a forwarded write that is so much later than the heartbeats, because its
// client may have given up.
func (l *links) delay(q queued) time.Duration {
	c := l.p.c
	c.mu.Lock()
	defer c.mu.Unlock()
	switch slow := l.p.state.Link == Slow || c.nodes[q.To].state.Link == Slow; {
	case !slow || q.frame.Urgent || q.frame.Kind != core.FrameRaft:
		return l.p.latency - time.Since(q.Sent)
	case c.held:
		return SlowDelay
	}
	return SlowDelay - time.Since(q.Sent)
}

func (l *links) report(m Message) {
	if m.Kind != "" && m.Kind != vote {
		l.p.c.cfg.OnMessage(m)
	}
}

func classify(frame replica.Message) (kind string, index uint64) {
	if frame.Kind == core.FrameForward {
		return Forward, 0
	}
	var m raftpb.Message
	if frame.Kind != core.FrameRaft || proto.Unmarshal(frame.Payload, &m) != nil {
		return "", 0
	}
	switch m.GetType() {
	case raftpb.MsgPreVote, raftpb.MsgVote:
		kind = vote
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		kind = ReadIndex
	case raftpb.MsgApp:
		for _, e := range m.GetEntries() {
			if len(e.GetData()) > 0 {
				kind, index = Append, e.GetIndex()
			}
		}
	}
	return kind, index
}

// Queued is false, because the links hold frames back on purpose, so yielding to them would gain nothing.
func (l *links) Queued() bool { return false }
