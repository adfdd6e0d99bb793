package coord

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// Holding back costs few round trips on a fast link.
func TestRequestsPerRoundTrip(t *testing.T) {
	get := &op.Txn{Then: []op.Op{&op.Get{Path: "/a"}}}
	for name, c := range map[string]struct {
		o    op.Op
		read int32
		want []int
	}{
		"small writes":                {&op.Set{Path: "/a", Data: make([]byte, 100)}, 0, []int{512, 512}},
		"large writes":                {&op.Set{Path: "/a", Data: make([]byte, 1e5)}, 0, []int{2, 4, 8}},
		"small reads in transactions": {get, 100, []int{3, 512}},
		"large reads in transactions": {get, 6e4, []int{3, 3, 3}},
	} {
		p := newPipeline(true)
		p.attached(&frame.Welcome{NextSeq: 1, Requests: 1024, Message: 1 << 20})
		p.upload.advance(time.Now(), 15*time.Second)
		for range 1024 {
			p.add(&call{o: c.o, done: make(chan answer, 1)})
		}

		var got []int
		for range c.want {
			p.take(nil, 1<<30)
			got = append(got, len(p.calls))
			for _, id := range slices.Sorted(maps.Keys(p.calls)) {
				p.reply(&frame.Reply{ID: id, Result: &op.Result{Results: []op.Result{{Data: make([]byte, c.read)}}}})
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the round trips have %v requests, want %v", name, got, c.want)
		}
	}
}

// With lower limits than the defaults, a write fails only if it is refused alone.
func TestCrowdedWriteIsSentAgain(t *testing.T) {
	full := &op.Error{Code: op.WindowFull, Outcome: op.Refused}
	x := newPipe(t)
	x.write("a", "b", "c")
	x.sends("a=1 ack 1, b=2 ack 1, c=3 ack 1")
	x.replies("a", fine, nil)
	x.replies("b", fine, full)
	x.replies("c", fine, &op.Error{Code: op.OutOfOrder, Outcome: op.Refused})

	x.sends("b=2 ack 2")
	x.replies("b", fine, nil)
	x.sends("c=3 ack 3")
	x.replies("c", fine, full)
	x.answered("c", op.WindowFull)
}

// Otherwise reads that time out and are repeated would fill the member, which then reads no ping.
func TestAbandonedReadKeepsItsPlace(t *testing.T) {
	p := newPipe(t).p
	for range p.room {
		p.add(&call{o: &op.Get{Path: "/a"}, read: &op.ReadOptions{}})
	}
	p.take(nil, 1<<20)

	p.abandon(p.calls[1])
	if len(p.take(nil, 1<<20)) > 0 {
		t.Error("a read was sent before the response to the abandoned one")
	}

	p.reply(&frame.Reply{ID: 1, Result: &op.Result{}})
	if len(p.take(nil, 1<<20)) == 0 {
		t.Error("no read was sent after the response to the abandoned one")
	}
}
