package frontend

import (
	"math"
	"time"
)

// Holder is one connection's use of a pool. Behind NAT or a proxy, many programs are one client, and the slow ones must not use up
// the share of their neighbours. So the more a holder has, the earlier it waits: one that has nothing may fill the client's share,
// and one that has very much only half of it. Each doubling lowers its limit by the same step, so the order holds for any sizes.
//
// The rule between clients doesn't work here. It would leave a hundredth of the share to the neighbour of a hundred slow connections,
// which is less than one large request.
//
// The zero value holds nothing.
type Holder struct {
	// Elsewhere counts as held, although it isn't of this pool. The caller of TryTakeFor may set it.
	Elsewhere int64

	// The pool's lock guards these.
	held    int64
	average float64 // of held. Otherwise a slow reader would count as new before each response.
	changed time.Time
	waits   bool
}

const (
	// averageTime is the time over which Holder.average forgets.
	averageTime = 2 * time.Second
	// requestWeight is the part of a request that counts as held already, as if a quick client had had it for a moment.
	requestWeight = 1.0 / 1024
)

func (h *Holder) add(n int64) {
	now := time.Now()
	h.average += (float64(h.held) - h.average) * (1 - math.Exp(-float64(now.Sub(h.changed))/float64(averageTime)))
	h.held += n
	h.changed = now
}

// TryTakeFor is TryTake for one connection of a client, which will wait if it fails. Return what it has taken with GiveFor.
func (p *Pool) TryTakeFor(h *Holder, c Client, n int64) bool {
	return n == 0 || p.TryTakePiece(h, c, Piece{Bytes: n, Rest: n, First: true})
}

// Piece is the next part of something that is of use only when it is complete.
type Piece struct {
	Bytes int64
	Rest  int64 // that would have to fit, including Bytes
	First bool  // only a first piece waits for neighbours that hold less
	Slow  bool  // Rest must fit into half of the share
}

// TryTakePiece is TryTakeFor for a piece.
func (p *Pool) TryTakePiece(h *Holder, c Client, piece Piece) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	held := p.held[c]
	share := p.shareLocked(held)
	if piece.Slow {
		share /= 2
	}
	if held+piece.Rest > share || (piece.First && !p.mayTakeLocked(h, held, piece.Rest)) {
		if !h.waits {
			p.waits++
		}
		h.waits = true
		return false
	}
	h.waits = false
	h.add(piece.Bytes)
	p.takeLocked(c, piece.Bytes)
	return true
}

// mayTakeLocked reports whether a holder may take n while its client has held. If the client holds nothing, its whole share is possible.
func (p *Pool) mayTakeLocked(h *Holder, held, n int64) bool {
	rest := p.shareLocked(held) - n
	if 2*held <= rest {
		return true
	}
	h.add(0)
	weight := max(float64(h.held), h.average) + float64(h.Elsewhere) + requestWeight*float64(n)
	part := 1 - min(1, math.Log1p(weight)/math.Log1p(float64(p.Total)))/2
	return rest >= 0 && float64(held) <= part*float64(rest)
}

// GiveFor returns what a connection has taken with TryTakeFor.
func (p *Pool) GiveFor(h *Holder, c Client, n int64) {
	if n == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	h.add(-n)
	p.giveLocked(c, n)
}

// HeldBy returns what a connection holds.
func (p *Pool) HeldBy(h *Holder) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return h.held
}
