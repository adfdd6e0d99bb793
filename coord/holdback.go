package coord

import (
	"time"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/op"
)

// A session holds back requests that would harm it: writes whose responses the cluster has no room
// for, and transfers that would delay its keep-alives or the news that it has lost a lock.

// lane is a queue of requests without an order. One that is held back delays only its own lane.
type lane uint8

const (
	plainLane   lane = iota // all requests of a Client, and the other reads of a session
	recipeLane              // reads of a session's recipes, which find out whether a lock is lost
	keyedLane               // writes of a session with an idempotency key
	restingLane             // refused requests of the other lanes, until their pause ends
	limitedLane             // the same for writes that wait for a limit of the account besides its rate
	lanes
)

func (p *pipeline) laneOf(c *call) lane {
	switch {
	case c.resting && c.isLimited():
		return limitedLane
	case c.resting:
		return restingLane
	case p.session && c.ofRecipe:
		return recipeLane
	case p.session && c.read == nil:
		return keyedLane
	}
	return plainLane
}

// inFlight returns the number of requests that the member hasn't answered.
func (p *pipeline) inFlight() int { return len(p.calls) + len(p.abandoned) }

// nextLane moves p.lane on to one that may send, and reports whether there is any. Lanes take turns.
func (p *pipeline) nextLane() bool {
	for range lanes {
		p.lane = (p.lane + 1) % lanes
		if p.mayTake(p.lane) {
			return true
		}
	}
	return false
}

// mayTake reports whether the first request of a lane may be sent.
func (p *pipeline) mayTake(l lane) bool {
	switch {
	case l == restingLane || l == limitedLane || len(p.free[l]) == 0 || p.inFlight() >= p.room:
		return false
	case !p.session || l == recipeLane:
		return true
	case p.inFlight()-p.sent >= p.room-p.room/4: // the rest is for keep-alives, recipes and writes
		return false
	}
	return l == plainLane || p.upload.admits(p.free[l][0])
}

// mayTakeOrdered reports whether the next ordered request may be sent.
func (p *pipeline) mayTakeOrdered() bool {
	if p.sent == len(p.ordered) || p.refused || p.sent >= p.window || p.inFlight() >= p.room {
		return false
	}

	c := p.ordered[p.sent]
	if p.rests.ordered.active && !p.skipsPause(c) {
		return false
	}

	read := p.readGuess.of(p.gets+c.cost.gets, p.getters+min(c.cost.gets, 1))
	fits := p.stored+c.cost.answer+read <= storedBytes
	return p.sent == 0 || (fits && p.upload.admits(c))
}

// count adds a request that was sent to the sums, or with the sign -1 removes an answered one.
func (p *pipeline) count(c *call, sign int) {
	if !c.ordered {
		p.upload.keyed += sign * c.cost.request
		return
	}
	p.upload.ordered += sign * c.cost.request
	p.stored += sign * c.cost.answer
	p.gets += sign * c.cost.gets
	p.getters += sign * min(c.cost.gets, 1)
}

// A client assumes that the cluster has the default limits.
var (
	// storedBytes is the limit session_results, less the room for a long error. A write whose
	// response doesn't fit uses up its number, so a retry would break the order.
	storedBytes  = int(op.DefaultLimits().SessionResults) - 8<<10
	maxReadBytes = int(op.DefaultLimits().ReadBytes)
)

// Estimated sizes of the parts of a stored response.
const (
	storedOverhead = 2 * limits.AnswerOverhead
	resultBytes    = 20
	statBytes      = 80
	rankBytes      = 256
	receiptBytes   = queuenode.MaxReceivedData + 376 // with the item's other fields
)

// cost is what a write of a session takes while it is in flight.
type cost struct {
	request int // approximate bytes
	answer  int // bytes of the response, without the data that it reads
	gets    int // number of reads, whose sizes are unknown
}

func costOf(o op.Op) cost {
	c := cost{request: resultBytes + len(pathOf(o)), answer: resultBytes + statBytes}
	switch x := o.(type) {
	case *op.Create:
		c.request += len(x.Data)
		c.answer += len(x.Path)
	case *op.Set:
		c.request += len(x.Data)
	case *op.Delete:
		c.answer = resultBytes
	case *op.Rank:
		c.answer = rankBytes
	case *op.Receive:
		c.answer = receiptBytes + len(x.Queue)
	case *op.Get, *op.Children, *op.Subtree, *op.GetACL:
		c.gets = 1
	case *op.Txn:
		then, otherwise := costOfAll(x.Then), costOfAll(x.Else)
		c.request += then.request + otherwise.request
		c.answer += max(then.answer, otherwise.answer)
		c.gets = max(then.gets, otherwise.gets)
	}
	return c
}

func costOfAll(ops []op.Op) (sum cost) {
	for _, o := range ops {
		c := costOf(o)
		sum = cost{sum.request + c.request, sum.answer + c.answer, sum.gets + c.gets}
	}
	return sum
}

// readGuess is the expected size of a read in a transaction. Always assuming the largest would
// allow only three such transactions in a round trip.
type readGuess struct{ bytes, samples int }

// minSamples is above one, because in a race, only the losers read the node.
const minSamples = 3

// of returns the expected size of that many reads in that many transactions.
func (g readGuess) of(gets, txns int) int {
	most := int64(txns) * int64(maxReadBytes)
	if g.samples < minSamples {
		return int(most)
	}
	return int(min(most, 2*int64(g.bytes)*int64(gets)))
}

// learn takes the result of a transaction with reads. The guess rises at once, and falls slowly.
func (g *readGuess) learn(res *op.Result) {
	switch {
	case res.Err != nil && res.Err.Code == op.WindowFull:
		g.bytes = maxReadBytes
	case res.Err != nil && res.Err.Outcome != op.Decided:
		return
	}

	g.samples = min(g.samples+1, minSamples)
	g.bytes -= g.bytes / 64
	for i := range res.Results {
		size := len(res.Results[i].Data)
		for _, n := range res.Results[i].Nodes {
			size += statBytes + len(n.Path) + len(n.Data)
		}
		g.bytes = max(g.bytes, size)
	}
}

// upload limits the bytes of a session's unanswered writes, because a keep-alive can't overtake
// what is in the buffers of kernels and proxies. The limit is a base, plus what the link has
// recently carried in half the time between two keep-alives. So on a fast link, it doubles with
// each round trip.
type upload struct {
	ordered, keyed int // bytes in flight
	base           int64

	began            time.Time // of the current period
	answered, before int64     // bytes in the current period, and in the previous one
}

const (
	leastRate = 16 << 10 // bytes per second with which the base takes the session's whole timeout
	leastBase = 64 << 10
)

// advance starts a new period if the current one is over.
func (u *upload) advance(now time.Time, ttl time.Duration) {
	period := ttl / pingsPerTTL / 2
	age := now.Sub(u.began)
	if age < period {
		return
	}

	u.before, u.answered = u.answered, 0
	if age >= 2*period {
		u.before = 0
	}
	u.began, u.base = now, int64(ttl.Seconds()*leastRate)
}

// admits reports whether c may be sent. Ordered and keyed writes may each have one in flight, so
// that neither kind starves the other.
func (u *upload) admits(c *call) bool {
	if !c.ordered && u.keyed == 0 {
		return true
	}
	return int64(u.ordered+u.keyed+c.cost.request) <= max(u.base, leastBase)+max(u.answered, u.before)
}
