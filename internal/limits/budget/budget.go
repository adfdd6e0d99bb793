// Package budget divides the memory of a member. Every default limit that concerns memory is a part
// of the Budget, and the parts add up to the memory. docs/operate/sizing.md has the figures.
//
// Each part is counted where it is used: data in fsm, and what clients cause in internal/frontend. Counts are estimates, and
// explicit options may exceed their parts. So the member also measures its memory, and gives way under [Pressure].
package budget

import (
	"cmp"
	"log/slog"
	"math"

	"github.com/coord-kv/coord/internal/base/phrase"
)

const mib = 1 << 20

// Budget has the parts of a member's memory, in bytes.
type Budget struct {
	Memory int64 // the sum of all others, unless options have changed them

	Data      int64 // max-data
	OldStates int64 // replaced nodes that exports, backups and slow readers still need
	History   int64 // events; twice history-memory, which they reach only while they wait for the disk
	Bodies    int64 // of requests; twice max-body-memory
	Answers   int64 // large responses that clients haven't read; twice max-answer-memory
	Clients   int64 // connections, watches, waiting requests and notifications; see also Lendable
	Own       int64 // the log's index and buffers, the streams between members, and Go's runtime
	Garbage   int64 // what may be allocated between two collections, if all other parts are full
	System    int64 // outside of Go's count: the program's code, and what the kernel needs for it
}

// Unknown is the memory of a process that can't find out how much it has.
const Unknown = math.MaxInt64

// The defaults of options. A small memory lowers them.
const (
	DefaultHistory = 16 * mib
	DefaultBodies  = 64 * mib
	DefaultAnswers = 64 * mib
)

// Options are the values of the options that change a part. 0 and the default have the same effect.
type Options struct {
	Data    int64 // max-data
	History int64 // history-memory
	Bodies  int64 // max-body-memory, which is for one client
	Answers int64 // max-answer-memory, which is for one client too
}

// For returns the limits that apply with this much memory and these options. An option changes only its own part.
func For(memory int64, o Options) Budget {
	b := Of(memory)
	b.Data = cmp.Or(o.Data, b.Data)
	if o.History != 0 && o.History != DefaultHistory {
		b.History = 2 * o.History
	}
	b.Bodies = forClients(memory, cmp.Or(o.Bodies, DefaultBodies))
	b.Answers = forClients(memory, cmp.Or(o.Answers, DefaultAnswers))
	return b
}

// forClients returns the bodies or responses of all clients, if one alone may have that much.
func forClients(memory, alone int64) int64 { return min(2*alone, memory/16) }

// Of divides this much memory without options.
func Of(memory int64) Budget {
	b := Budget{
		Memory: memory, Data: dataOf(memory), OldStates: memory / 16, History: min(2*DefaultHistory, memory/16),
		Bodies: forClients(memory, DefaultBodies), Answers: forClients(memory, DefaultAnswers),
		Own: 16*mib + memory/64, Garbage: memory / 10, System: max(memory/10, min(24*mib, memory/4)),
	}
	rest := memory - b.Data - b.OldStates - b.History - b.Bodies - b.Answers - b.Own - b.Garbage - b.System
	b.Clients = max(rest, memory/16) // below 64 MiB, the parts don't fit
	return b
}

// dataOf returns a third of the memory, and less of a small one: clients and the member itself need about the same there.
func dataOf(memory int64) int64 {
	if memory >= 512*mib {
		return memory / 3
	}
	return max((memory-128*mib)*4/9, memory/8)
}

// MemoryFor returns the memory to advise for data of that size, in whole mebibytes. The data then
// stays below four fifths of its part, from which on the member warns.
func MemoryFor(data int64) int64 { return max((data*3*5/4/mib+1)*mib, 512*mib) }

// MaxData returns Data, or 0 for no limit.
func (b Budget) MaxData() int64 {
	if b.Data == dataOf(Unknown) {
		return 0
	}
	return b.Data
}

// Lendable returns how much clients may have beyond their own part, beside data of that size. An eighth of the data's part is never
// lent, so that writes go on when clients have taken all that they may.
func (b Budget) Lendable(data int64) int64 { return max(0, dataOf(b.Memory)/8*7-data) }

// Borrowed returns by how much Data is lower while clients have that many bytes.
func (b Budget) Borrowed(clients int64) int64 {
	unclaimed := max(0, dataOf(b.Memory)-b.Data) // by a lower max-data
	return max(0, clients-b.Clients-unclaimed)
}

// Connections returns how many connections a member accepts at most, whatever its options say. Each takes this much memory while
// the header of a request is arriving.
func (b Budget) Connections() int64 { return b.Memory / (32 << 10) }

// Notifications returns how much of Clients the backlogs of ZooKeeper's clients may take.
func (b Budget) Notifications() int64 { return b.Memory / 8 }

// Ceiling returns how much memory Go's runtime may take.
func (b Budget) Ceiling() int64 { return b.Memory - b.System }

// CollectorLimit returns the limit for the collector, which is below the Ceiling. Go takes it as a goal, and may exceed it during
// a collection. The brake of package memory keeps that within the Ceiling.
func (b Budget) CollectorLimit() int64 { return b.Ceiling() - b.Garbage }

// Pressure says how close the measured memory is to the Ceiling.
type Pressure uint8

// The levels of pressure. Clients give way first, so that a single one can't stop the writes of all others.
const (
	Roomy Pressure = iota
	Tight          // clients get half of their parts, old states are limited to theirs, and checkpoints hurry
	Full           // clients get a quarter, and the data must not grow either
)

// PressureAt returns the pressure if a collection has left that many bytes in use.
func (b Budget) PressureAt(used int64) Pressure {
	switch {
	case used > b.Ceiling()-b.Garbage:
		return Full
	case used > b.Ceiling()-2*b.Garbage:
		return Tight
	}
	return Roomy
}

// MostData returns the largest max-data that leaves a member without any clients Roomy.
func (b Budget) MostData() int64 {
	return max(dataOf(b.Memory), b.Ceiling()-2*b.Garbage-b.History-b.Own)
}

// Attrs returns the parts for the log.
func (b Budget) Attrs() []any {
	part := func(name string, bytes int64) any { return slog.String(name, phrase.Mebibytes(bytes)) }
	return []any{
		part("data", b.Data), part("old_states", b.OldStates), part("event_history", b.History), part("bodies", b.Bodies),
		part("responses", b.Answers), part("connections_and_watches", b.Clients), part("member", b.Own), part("garbage", b.Garbage),
		part("system", b.System),
	}
}
