package check

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Moment is a time, and a position in the order of all that happened.
type Moment struct {
	Order int64         // from 1, or 0 for never
	At    time.Duration // since the start
}

// Never reports whether the moment never came.
func (m Moment) Never() bool { return m.Order == 0 }

// History is the record of a run.
type History struct {
	Log      []Entry // the complete committed log, from index 1 without gaps
	Calls    []*Call
	Watches  []*Watch // the streams of a watcher are in order
	Past     []PastRead
	Promises []Promise
	Lives    []Life
	Digests  []Digest
	Finals   []Final
	Recovery Recovery
	Roles    []RoleChange // in the order of the log; empty if the membership is fixed
	Start    op.Time      // the true time at the start; 0 if a majority may have had wrong wall clocks

	Turns     []*Turn    // for locks and elections
	Sightings []Sighting // the ones of an observer are in order
	Small     Small      // for the other recipes
	Configs   Configs    // for configurations
}

// Entry is an entry of the committed log.
type Entry struct {
	Index, Term uint64
	Data        []byte        // an encoded op.Batch, or empty
	Change      bool          // it changes the members
	Proposed    Moment        // by its leader
	Since       time.Duration // time since that leader received the previous batch, or since it started if that was later
	Applied     Moment        // by the first member to do so
}

// Call is a client's request with all attempts to send it, or a read.
type Call struct {
	Client   int
	Start    Moment
	End      Moment          // Never if there was no response
	Request  *op.Request     // for a read, only Op is set
	Attempts []Attempt       // for a write
	Result   *op.Result      // final result, or nil
	Read     *op.ReadOptions // nil for a write
	Info     op.ReadInfo
}

// Attempt is one attempt to send a request.
type Attempt struct {
	Tag    op.Tag
	Result *op.Result // nil if the client stopped waiting
	GaveUp Moment     // when the client was told that the outcome is unknown, or Never
}

// Decided reports whether the client knows the decision.
func (c *Call) Decided() bool {
	return c.Result != nil && (c.Result.Err == nil || c.Result.Err.Outcome == op.Decided)
}

// Refused reports whether the client knows that the request had no effect.
func (c *Call) Refused() bool {
	return c.Result != nil && c.Result.Err != nil && c.Result.Err.Outcome == op.Refused
}

// String describes the call in error messages.
func (c *Call) String() string {
	s := fmt.Sprintf("client %d: %s", c.Client, Describe(c.Request.Op))
	if c.Request.Seq != 0 {
		s += fmt.Sprintf(" (%v #%d)", c.Request.Session, c.Request.Seq)
	}
	return fmt.Sprintf("%s at %v", s, c.Start.At)
}

// Describe formats an operation on one line.
func Describe(o op.Op) string {
	switch x := o.(type) {
	case *op.Txn:
		return fmt.Sprintf("txn(if %s, then %s, else %s)", describe(x.If), describe(x.Then), describe(x.Else))
	case *op.Create:
		suffix := ""
		if x.Sequence {
			suffix = "#"
		}
		return fmt.Sprintf("create(%s %s%s = %q)", x.Kind, x.Path, suffix, x.Data)
	case *op.Set:
		return fmt.Sprintf("set(%s = %q if %+v)", x.Path, x.Data, x.If)
	case *op.OpenSession:
		return fmt.Sprintf("open_session(%v %q)", x.Timeout, x.Identity)
	case *op.Attach:
		return fmt.Sprintf("attach(%v nonce %x)", x.Session, x.Nonce)
	}
	return o.Verb().String() + strings.TrimPrefix(fmt.Sprintf("%+v", o), "&")
}

func describe(ops []op.Op) []string {
	var parts []string
	for _, o := range ops {
		parts = append(parts, Describe(o))
	}
	return parts
}

// Decision is a request in the log with its result from Namespace.
type Decision struct {
	Entry   *Entry
	Request *op.Request
	Result  op.Result
	Events  []op.Event
	Fresh   bool // it has a new zxid
}

// Replay executes the log on an empty Namespace, and yields each decision immediately after it is made.
func (h *History) Replay(ns *Namespace) iter.Seq[*Decision] {
	return func(yield func(*Decision) bool) {
		for i := range h.Log {
			e := &h.Log[i]
			if e.Change {
				ns.latest = 0
			}
			if len(e.Data) == 0 {
				continue
			}
			batch, err := op.DecodeBatch(e.Data)
			if err != nil {
				panic(fmt.Sprintf("check: entry %d can't be decoded: %v", e.Index, err))
			}
			ns.Begin(batch)
			for _, r := range batch.Requests {
				before := ns.zxid
				res, events := ns.Do(r)
				if !yield(&Decision{e, r, res, events, ns.zxid != before}) {
					return
				}
			}
		}
	}
}

// Checker checks one guarantee.
type Checker struct {
	Name  string
	Check func(*History) error
}

// Checkers returns all checkers.
func Checkers() []Checker {
	return []Checker{
		{"replicas", Replicas},
		{"zxids", Zxids},
		{"answers", Answers},
		{"durable", Durable},
		{"once", Once},
		{"given up", GivenUp},
		{"clock", Clock},
		{"reads", Reads},
		{"past", Past},
		{"linearizable", Linearizable},
		{"sequences", Sequences},
		{"fencing", Fencing},
		{"registers", Registers},
		{"grants", Grants},
		{"exclusion", Exclusion},
		{"tokens", Tokens},
		{"fair", Fair},
		{"kept", Kept},
		{"delayed", Delayed},
		{"late", Late},
		{"sightings", Sightings},
		{"queues", Queues},
		{"counters", Counters},
		{"barriers", Barriers},
		{"gates", Gates},
		{"latches", Latches},
		{"members", Members},
		{"groups", Groups},
		{"periods", Periods},
		{"configurations", Configurations},
		{"watch", Watches},
		{"sessions", Sessions},
		{"expiry", Expiry},
		{"ephemerals", Ephemerals},
		{"state", States},
		{"recovery", Recovered},
		{"membership", Membership},
		{"remembered", Remembered},
	}
}
