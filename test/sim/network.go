package sim

import (
	"fmt"
	"time"
)

// network has the streams between the members. As in package peer, there are two from each member to each other one:
// one for urgent frames, and one for bulk data. The frames of a stream arrive complete, in order and at most once,
// until the stream breaks. Then the last frames may be lost, and both ends notice it at different times.
type network struct {
	w       *world
	streams [][][2]*stream // by sender, receiver and class
	cut     [][]bool       // by sender and receiver: the connection is interrupted
}

// Classes of streams.
const (
	urgent = iota
	bulk
)

// Defaults of package peer.
const (
	silence    = 5 * time.Second // a stream without any frame for this time is closed
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
	maxQueue   = 4096     // frames
	maxQueued  = 48 << 20 // bytes
)

// stream is the stream of one class from one member to another. It can break and begin again.
type stream struct {
	route
	n            *network
	class        int
	incarnation  int
	open         bool // frames can arrive
	dialling     bool
	sending      bool     // the sender considers it open
	receiving    bool     // the receiver considers it open
	waiting      []*frame // haven't left the sender, because the route is narrow or blocks the first one
	waitingBytes int      // of these frames
	passed       int      // bytes of these frames that have passed a narrow route
	transmitting bool     // a part of them is passing
	blocked      *frame   // the last frame that the route has blocked
	flight       []*frame
	last         time.Duration // arrival time of the last frame
	pumping      bool
	backoff      time.Duration
	delivered    []*frame    // the last frames that arrived since the stream began
	ends         [2]*process // the processes that have opened it
}

type frame struct {
	at      time.Duration
	kind    uint8
	payload []byte
}

// size returns the bytes that a frame takes on a link, with the headers of TCP and IP.
func (f *frame) size() int { return len(f.payload) + 60 }

// connect adds the streams of the newest member.
func (n *network) connect(m *member) {
	n.streams, n.cut = append(n.streams, nil), append(n.cut, nil)
	add := func(a, b *member) {
		n.streams[a.index] = append(n.streams[a.index], [2]*stream{{n: n, route: route{a, b}, class: urgent}, {n: n, route: route{a, b}, class: bulk}})
		n.cut[a.index] = append(n.cut[a.index], false)
	}
	for _, other := range n.w.all {
		add(m, other)
		if other != m {
			add(other, m)
		}
	}
}

// all calls f with every stream.
func (n *network) all(f func(*stream)) {
	for i := range n.streams {
		for j := range n.streams[i] {
			if i != j {
				f(n.streams[i][j][urgent])
				f(n.streams[i][j][bulk])
			}
		}
	}
}

// between calls f with the four streams between two members.
func (n *network) between(a, b *member, f func(*stream)) {
	for class := range 2 {
		f(n.streams[a.index][b.index][class])
		f(n.streams[b.index][a.index][class])
	}
}

func (s *stream) String() string {
	return fmt.Sprintf("%v->%v/%d.%d", s.from, s.to, s.class, s.incarnation)
}

// cutOff reports whether a connection is impossible, because one of the two directions is interrupted.
func (s *stream) cutOff() bool {
	cut := s.n.cut
	return cut[s.from.index][s.to.index] || cut[s.to.index][s.from.index]
}

// dial opens the stream as soon as both members are running and connected.
func (s *stream) dial() {
	if s.dialling {
		return
	}
	s.dialling = true
	s.backoff = min(max(minBackoff, 2*s.backoff), maxBackoff)
	handshake := 4 * s.delay() // a round trip for TCP, and one for the greeting
	s.n.w.after(s.n.w.between(s.backoff/2, s.backoff)+handshake, func() {
		s.dialling = false
		switch {
		case s.open || s.sending || s.from.process == nil || s.to.gone:
		case s.to.process == nil || s.cutOff():
			s.dial()
		default:
			s.begin()
		}
	})
}

// begin opens the stream. If the receiver still considers the previous one open, it first learns that it has ended.
func (s *stream) begin() {
	s.noticeBreak(s.incarnation, 1)
	ends := [2]*process{s.from.process, s.to.process}
	if ends != s.ends {
		s.delivered = nil
	}
	s.incarnation++
	s.open = true
	s.sending = true
	s.receiving = true
	s.flight = nil
	s.backoff = 0
	s.ends = ends
	s.last = s.n.w.now
	s.n.w.note("stream %v begins", s)
	if s.n.w.profile.Duplicates && s.n.w.chance(50) {
		s.duplicate()
	}
	s.delivered = nil
}

// duplicate delivers some of the last frames of the previous stream again.
func (s *stream) duplicate() {
	for _, f := range s.delivered {
		if s.n.w.chance(30) {
			s.n.w.count.Duplicates++
			s.push(f.kind, f.payload)
		}
	}
}

// send takes a frame from the sender. It returns false if the stream is closed or its queue is full.
func (s *stream) send(kind uint8, payload []byte) bool {
	if !s.sending || len(s.waiting)+len(s.flight) >= maxQueue || s.waitingBytes >= maxQueued || s.n.w.chance(s.n.w.profile.FullQueue) {
		return false
	}
	if s.open {
		s.push(kind, payload)
	}
	return true
}

func (s *stream) push(kind uint8, payload []byte) {
	f := &frame{kind: kind, payload: payload}
	s.waiting = append(s.waiting, f)
	s.waitingBytes += f.size()
	s.transmit()
}

// transmit puts the waiting frames on their way, as far as the route takes them.
func (s *stream) transmit() {
	for len(s.waiting) > 0 && !s.transmitting {
		switch f := s.waiting[0]; {
		case s.links().Blocks(f.size()):
			s.block(f)
			return
		case s.links().Narrow() && s.passed < f.size():
			s.pass()
		default:
			s.waiting = s.waiting[1:]
			s.waitingBytes = s.waitingBytes - f.size()
			s.passed = max(0, s.passed-f.size())
			s.launch(f)
		}
	}
}

// block stops the stream at a frame. Nothing overtakes it, not even a ping, so the stream breaks unless the fault ends.
func (s *stream) block(f *frame) {
	if s.blocked != f {
		s.blocked = f
		s.n.w.count.BlockedFrames++
		s.breakIfSilent(func() bool { return len(s.waiting) > 0 && s.waiting[0] == f && s.links().Blocks(f.size()) })
	}
}

// pass sends the next part of the waiting frames through a narrow route.
func (s *stream) pass() {
	part, wait := s.links().TakeTurn(s.from.w.now, s.waitingBytes-s.passed)
	s.transmitting, s.passed = true, s.passed+part
	s.n.w.after(wait, func() {
		s.transmitting = false
		s.transmit()
	})
}

// launch decides when a frame arrives. A lost packet also delays all later frames.
func (s *stream) launch(f *frame) {
	w := s.n.w
	repeats := s.retransmissions(f.size())
	if repeats >= silence {
		s.breakIfSilent(func() bool { return true })
	}
	delay := w.between(w.profile.DelayLow, w.profile.DelayHigh) + s.delay() + repeats
	if s.class == bulk {
		delay += time.Duration(len(f.payload)) * 10 * time.Nanosecond
	}
	s.last = max(w.now+delay, s.last+time.Microsecond)
	f.at = s.last
	s.flight = append(s.flight, f)
	s.deliverArrived()
}

// breakIfSilent breaks the stream when its ends have waited in vain for a ping and its response, if the cause still exists.
func (s *stream) breakIfSilent(still func() bool) {
	w, incarnation := s.n.w, s.incarnation
	w.after(w.between(silence*4/5, silence), func() {
		if s.incarnation == incarnation && still() {
			s.breakOff(w.between(0, 200*time.Millisecond), w.between(0, 200*time.Millisecond))
		}
	})
}

// deliverArrived delivers the frames that have arrived.
func (s *stream) deliverArrived() {
	if s.pumping || len(s.flight) == 0 {
		return
	}
	s.pumping = true
	s.n.w.after(s.flight[0].at-s.n.w.now, func() {
		s.pumping = false
		for len(s.flight) > 0 && s.flight[0].at <= s.n.w.now {
			if s.n.cut[s.from.index][s.to.index] {
				return // continues after heal
			}
			f := s.flight[0]
			s.flight = s.flight[1:]
			s.deliver(f)
		}
		s.deliverArrived()
	})
}

func (s *stream) deliver(f *frame) {
	if s.to.process == nil || s.to.process != s.ends[1] {
		return
	}
	s.delivered = append(s.delivered, f)
	if len(s.delivered) > 8 {
		s.delivered = s.delivered[1:]
	}
	s.to.process.receive(s.from.id, f)
}

// breakOff breaks the stream. Some of the frames on their way may still arrive.
func (s *stream) breakOff(senderHears, receiverHears time.Duration) {
	if !s.open {
		return
	}
	w := s.n.w
	s.open = false
	s.waiting = nil
	s.waitingBytes = 0
	s.passed = 0
	s.flight = s.flight[:w.rng.IntN(len(s.flight)+1)]
	w.count.StreamBreaks++
	w.note("stream %v breaks, %d frames are still on their way", s, len(s.flight))
	incarnation := s.incarnation
	w.after(senderHears, func() { s.noticeBreak(incarnation, 0) })
	w.after(receiverHears, func() { s.noticeBreak(incarnation, 1) })
}

// noticeBreak tells one end (0 is the sender, 1 the receiver) that a stream has broken, unless it knows already.
func (s *stream) noticeBreak(incarnation, end int) {
	believes, other := &s.sending, s.to
	if end == 1 {
		believes, other = &s.receiving, s.from
	}
	if s.incarnation != incarnation || !*believes {
		return
	}
	*believes = false
	if end == 1 {
		s.flight = nil
	}
	if l := s.ends[end]; !l.dead {
		l.streamDown(other, s.class)
	}
	if end == 0 {
		s.dial()
	}
}

// up reports whether a member considers any stream to or from another member open.
func (n *network) up(self, other *member) bool {
	up := false
	n.between(self, other, func(s *stream) {
		up = up || (s.from == self && s.sending) || (s.to == self && s.receiving)
	})
	return up
}

// started connects a member that has started with all others.
func (n *network) started(m *member) {
	for _, other := range n.w.members {
		if other != m {
			n.between(m, other, func(s *stream) {
				s.backoff = 0
				if !s.cutOff() {
					s.noticeBreak(s.incarnation, 0)
				}
				if !s.sending && s.from.process != nil {
					s.dial()
				}
			})
		}
	}
}

// ended breaks the streams of a process that has ended. If its machine is still running, it closes the connections.
// Otherwise the other members notice only that no frames arrive.
func (n *network) ended(m *member, closed bool) {
	for _, other := range n.w.members {
		if other == m {
			continue
		}
		hears := n.w.between(silence/2, silence)
		if closed && !n.cut[m.index][other.index] {
			hears = n.w.between(time.Millisecond, 20*time.Millisecond) + route{m, other}.delay()
		}
		n.between(m, other, func(s *stream) {
			if s.from == m {
				s.breakOff(0, hears)
			} else {
				s.breakOff(hears, 0)
			}
		})
	}
}

// interrupt interrupts the connection from one member to another. Frames wait, and after some time the streams break.
func (n *network) interrupt(a, b *member) {
	if n.cut[a.index][b.index] {
		return
	}
	n.cut[a.index][b.index] = true
	n.w.note("cut %v->%v", a, b)
	n.between(a, b, func(s *stream) { s.breakIfSilent(s.cutOff) })
}

// heal ends all interruptions.
func (n *network) heal() {
	for i := range n.cut {
		clear(n.cut[i])
	}
	n.w.note("network healed")
	n.all((*stream).deliverArrived)
}
