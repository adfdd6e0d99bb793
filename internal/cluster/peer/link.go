package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/health/condition"
)

// A link can be half broken. With a wrong MTU, small packets arrive and large ones don't. TCP then repeats its first large
// packet for ever, and nothing overtakes that packet. Handshakes and heartbeats work, so the peer seems to be up.
//
// Urgent streams therefore always use small packets. Data uses large ones, which cost less, until a test shows that they are
// lost. The test is needed because a stream also stands still while its receiver waits for a disk.

const (
	testBytes = 16 << 10 // more than a packet has, also with jumbo frames

	// A stream stands still if it gets no response for this many pings.
	stillPings = 3

	// A round trip is long if that many checks in a row have found it so. Single ones are long on any busy machine.
	longChecks = 10
)

// watchLink reports a link that loses large packets or is slow, until ctx ends.
func (p *peer) watchLink(ctx context.Context) {
	cfg := &p.net.cfg
	fault := condition.Slot{List: cfg.Conditions}
	defer fault.Clear()
	urgent, bulk := p.out[Urgent], p.out[Bulk]
	var long int
	var nextTest time.Time
	for wakeup.Sleep(ctx, cfg.PingInterval) == nil && ctx.Err() == nil {
		if !urgent.flows() { // p.missing will say more
			long = 0
			fault.Clear()
			continue
		}
		if time.Now().After(nextTest) && (p.transferFailed.Swap(false) || p.losesLarge.Load() || !bulk.flows()) {
			p.testLink(ctx)
			nextTest = time.Now().Add(probeRetry)
		}
		rtt := time.Duration(p.rtt.Load())
		long++
		if cfg.SlowRoundTrip == 0 || rtt < cfg.SlowRoundTrip {
			long = 0
		}
		name := p.net.nameOf(p.id)
		link := fmt.Sprintf("from %s to %s", p.self.Name, name)
		switch backlog := bulk.backlog(); {
		case p.losesLarge.Load():
			fault.Raise(condition.PeerLosesLarge, name, "data "+link+" makes no progress, while small packets arrive")
		case bulk.flows() && backlog > cfg.SilenceTimeout:
			fault.Raise(condition.PeerBacklog, name, fmt.Sprintf("data %s waits for %v", link, backlog.Round(time.Second)))
		case long >= longChecks:
			fault.Raise(condition.PeerDistant, name, fmt.Sprintf("a round trip %s takes %v", link, rtt.Round(10*time.Millisecond)))
		default:
			fault.Clear()
		}
	}
}

// testLink finds out whether only small packets arrive. If the peer doesn't answer at all, the last result stays.
//
// Small packets must arrive both before and after the large ones are lost. Otherwise a peer that is frozen for the large packets,
// and thaws before the small ones, would look like a wrong MTU.
func (p *peer) testLink(ctx context.Context) {
	answeredBefore := !p.losesLarge.Load() && p.carries(ctx, smallPackets, 0)
	switch {
	case p.carries(ctx, largePackets, testBytes):
		p.losesLarge.Store(false)
	case answeredBefore && p.out[Urgent].flows() && p.carries(ctx, smallPackets, 0):
		p.losesLarge.Store(true)
		p.reopenIfStill(Bulk)
	}
}

// reopenIfStill ends an outgoing stream that makes no progress, without waiting for its timeout.
func (p *peer) reopenIfStill(class Class) {
	p.handlerMu.Lock()
	defer p.handlerMu.Unlock()
	if s := p.streams[streamKey{class: class, outgoing: true}]; s != nil && !p.out[class].flows() {
		s.conn.Close()
	}
}

// carries reports whether data reaches the peer on a new connection. It offers a snapshot of an impossible size, because members of
// all releases read the whole offer and refuse it, without calling their Handler.
func (p *peer) carries(ctx context.Context, size packetSize, bytes int) bool {
	conn, _, stop, err := p.connectWith(ctx, roleSnapshot, size)
	if err != nil {
		return false
	}
	defer stop()
	err = newSending(p.wire(conn), testSize, nil).run(make([]byte, bytes), nil)
	refusal, ok := errors.AsType[*RefusedError](err)
	return ok && strings.Contains(refusal.Reason, fmt.Sprint(testSize, " bytes")) // all releases have these words
}

// testSize is the size in the offer of a test.
const testSize = -1

// packetsFor returns the size of the packets for a connection.
func (p *peer) packetsFor(r role) packetSize {
	if r == roleUrgent || p.losesLarge.Load() {
		return smallPackets
	}
	return largePackets
}

// flows reports whether the stream is open, and its receiver confirms data.
func (o *outgoing) flows() bool {
	heard := time.Duration(o.heard.Load())
	return heard != 0 && o.peer.net.age()-heard < stillPings*o.peer.net.cfg.PingInterval
}

// backlog returns for how long the oldest data in the stream has waited, at least. Pings wait in line with the frames.
func (o *outgoing) backlog() time.Duration {
	return o.peer.net.age() - time.Duration(o.answered.Load()) - o.peer.net.cfg.PingInterval
}

// age returns the time since the start of this Network. It is never 0.
func (n *Network) age() time.Duration { return time.Since(n.began) + 1 }

// ping returns a frame with the Network's age, which the response repeats. The round-trip time can therefore be computed without
// storing anything.
func (n *Network) ping() Frame {
	return Frame{Kind: kindPing, Payload: binary.BigEndian.AppendUint64(nil, uint64(n.age()))}
}
