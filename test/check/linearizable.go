package check

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/coord-kv/coord/op"
)

// Linearizable checks for each path that there is an order of the writes and linearizable reads that respects real time
// and explains every result. It uses only versions, data and existence, and doesn't rely on zxids.
//
// If the client doesn't know the outcome of a write, the log determines whether and by when it happened, because a few
// such writes would otherwise make the search extremely long. Ephemeral nodes may change at any time after their
// session has ended. Some paths aren't checked: those that can change without being named, by recursive deletes, by receipts, by the
// removal of expired nodes or by what ended sessions leave.
func Linearizable(h *History) error {
	byPath, lingering := map[string][]porcupine.Operation{}, map[string]bool{}
	done := doneByTag(h)
	for _, c := range h.Calls {
		res, end := outcome(c, done)
		if res == nil {
			continue
		}
		for path, list := range steps(c, res) {
			byPath[path] = append(byPath[path], porcupine.Operation{ClientId: c.Client, Input: list, Call: c.Start.Order, Return: end, Metadata: c})
			lingering[path] = lingering[path] || list.lingers()
			if owner := list.ephemeralOf(); owner != 0 {
				byPath[path] = append(byPath[path], porcupine.Operation{Input: stepList{{owner: owner}}, Call: c.Start.Order, Return: math.MaxInt64})
			}
		}
	}
	changing := unnamedChanges(h)
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		if lingering[path] || changing(path) {
			continue
		}
		switch porcupine.CheckOperationsTimeout(registers, byPath[path], searchTime) {
		case porcupine.Illegal:
			return fmt.Errorf("no order of what was done to %s explains the responses%s", path, deadEnd(byPath[path]))
		case porcupine.Unknown:
			return fmt.Errorf("%w of what was done to %s", ErrSearchTime, path)
		}
	}
	return nil
}

// deadEnd names the calls at which the longest order ends: its last ones, and the first to end of those that it lacks.
func deadEnd(all []porcupine.Operation) string {
	_, info := porcupine.CheckOperationsVerbose(registers, all, searchTime)
	var longest []porcupine.Operation
	for _, order := range info.PartialLinearizationsOperations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	ordered, last := map[any]bool{nil: true}, []string{}
	for _, o := range longest {
		if o.Metadata != nil { // otherwise it is the end of a session
			ordered[o.Metadata], last = true, append(last, fmt.Sprint(o.Metadata))
		}
	}
	rest := slices.DeleteFunc(slices.Clone(all), func(o porcupine.Operation) bool { return ordered[o.Metadata] })
	if len(rest) == 0 {
		return ""
	}
	stuck := slices.MinFunc(rest, func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) })
	return fmt.Sprintf(": %v doesn't fit after [%s]", stuck.Metadata, strings.Join(last[max(0, len(last)-3):], "; "))
}

// ErrSearchTime means that Linearizable has given up, without a verdict.
var ErrSearchTime = errors.New("it took too long to find an order")

// searchTime is the maximum time for the search on one path.
const searchTime = 30 * time.Second

// doneByTag returns the attempts that had an effect according to the log.
func doneByTag(h *History) map[op.Tag]*Decision {
	done := map[op.Tag]*Decision{}
	for d := range h.Replay(NewNamespace()) {
		if d.Fresh && d.Result.Err == nil {
			done[d.Request.Tag] = d
		}
	}
	return done
}

// outcome returns the result of a call, even if the client didn't receive it, and when the call ended. It returns nil
// if the call isn't relevant for the order.
func outcome(c *Call, done map[op.Tag]*Decision) (*op.Result, int64) {
	if c.Decided() {
		if c.Read != nil && c.Read.Level != op.Linearizable {
			return nil, 0
		}
		return c.Result, c.End.Order
	}
	for _, a := range c.Attempts {
		if d := done[a.Tag]; d != nil {
			return &d.Result, d.Entry.Applied.Order
		}
	}
	return nil, 0
}

// unnamedChanges returns a function that reports whether calls may have changed a path without naming it.
func unnamedChanges(h *History) func(path string) bool {
	parents, subtrees := map[string]bool{op.Root: true}, []string{}
	for _, c := range h.Calls {
		ops := []op.Op{c.Request.Op}
		if x, ok := c.Request.Op.(*op.Txn); ok {
			ops = slices.Concat(x.Then, x.Else)
		}
		for _, o := range ops {
			switch x := o.(type) {
			case *op.Create:
				for dir := op.Parent(x.Path); x.Parents && dir != op.Root; dir = op.Parent(dir) {
					parents[dir] = true
				}
				parents[x.Path] = parents[x.Path] || x.Kind == op.Container || x.Kind == op.TTL
			case *op.Receive:
				subtrees = append(subtrees, x.Queue+"/claims", x.Queue+"/attempts")
			case *op.Delete:
				if x.Recursive {
					subtrees = append(subtrees, x.Path)
				}
			}
		}
	}
	return func(path string) bool {
		return parents[path] || slices.ContainsFunc(subtrees, func(dir string) bool { return op.Within(path, dir) })
	}
}

// register is the state of a path.
type register struct {
	exists  bool
	version int32
	data    string
	owner   op.SessionID
}

// stepList has the effects of one call on one path, which happen at once.
type stepList []step

// step is an operation on a register with its outcome.
type step struct {
	op    op.Op // nil for the end of the owner's session
	owner op.SessionID
	code  op.Code
	stat  *op.Stat
	data  []byte
}

// ephemeralOf returns the session for which the steps have created an ephemeral node.
func (l stepList) ephemeralOf() op.SessionID {
	for _, s := range l {
		if x, ok := s.op.(*op.Create); ok && x.Kind == op.Ephemeral && s.code == op.OK {
			return s.owner
		}
	}
	return 0
}

// lingers reports whether the steps have created a node that may not be deleted when its session ends.
func (l stepList) lingers() bool {
	return slices.ContainsFunc(l, func(s step) bool {
		x, ok := s.op.(*op.Create)
		return ok && x.Lingering()
	})
}

// steps splits a call into its effects on each path. A failed transaction has no effects.
func steps(c *Call, res *op.Result) map[string]stepList {
	ops, results := made(c.Request.Op, res)
	all := map[string]stepList{}
	for i, o := range ops {
		s := step{o, c.Request.Session, code(&results[i]), results[i].Stat, results[i].Data}
		path := pathOf(o)
		if results[i].Path != "" {
			path = results[i].Path
		}
		if path != "" {
			all[path] = append(all[path], s)
		}
	}
	return all
}

// pathOf returns the path that an operation reads or changes. It returns "" if there are several, or if the path isn't
// known in advance.
func pathOf(o op.Op) string {
	switch x := o.(type) {
	case *op.Create:
		if !x.Sequence {
			return x.Path
		}
	case *op.Set:
		return x.Path
	case *op.Delete:
		return x.Path
	case *op.Get:
		return x.Path
	case *op.Exists:
		return x.Path
	}
	return ""
}

var registers = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, input, _ any) (bool, any) {
		r := state.(register)
		for _, s := range input.(stepList) {
			next, ok := s.on(r)
			if !ok {
				return false, r
			}
			r = next
		}
		return true, r
	},
}

// on returns the register after the step, and whether the step can have this outcome there.
func (s step) on(r register) (register, bool) {
	switch x := s.op.(type) {
	case nil:
		if r.exists && r.owner == s.owner && s.owner != 0 {
			return register{}, true
		}
		return r, true
	case *op.Create:
		return s.create(x, r)
	case *op.Set:
		return s.set(x, r)
	case *op.Delete:
		return s.delete(x, r)
	}
	return r, s.read(r)
}

func (s step) create(x *op.Create, r register) (register, bool) {
	owner := op.SessionID(0)
	if x.Kind == op.Ephemeral {
		owner = s.owner
	}
	switch s.code {
	case op.OK:
		if x.Replace && r.exists {
			return register{true, r.version + 1, string(x.Data), r.owner}, true
		}
		return register{exists: true, data: string(x.Data), owner: owner}, !r.exists
	case op.NodeExists:
		return r, r.exists
	}
	return r, true // the error is about the parent or the session
}

func (s step) set(x *op.Set, r register) (register, bool) {
	fits := x.If.Version == op.AnyVersion || x.If.Version == r.version
	switch s.code {
	case op.OK:
		next := register{true, r.version + 1, string(x.Data), r.owner}
		return next, r.exists && fits && s.stat.Version == next.version
	case op.NoNode:
		return r, !r.exists
	case op.BadVersion:
		return r, r.exists && (!fits || x.If.Mzxid != 0)
	}
	return r, true
}

func (s step) delete(x *op.Delete, r register) (register, bool) {
	fits := x.If.Version == op.AnyVersion || x.If.Version == r.version
	switch s.code {
	case op.OK:
		return register{}, r.exists && fits
	case op.NoNode:
		return r, !r.exists
	case op.BadVersion:
		return r, r.exists && (!fits || x.If.Mzxid != 0)
	case op.NotEmpty:
		return r, r.exists && fits
	}
	return r, true
}

func (s step) read(r register) bool {
	switch {
	case s.code == op.NoNode:
		return !r.exists
	case s.code != op.OK:
		return true
	case s.stat == nil:
		return !r.exists
	}
	same := r.exists && s.stat.Version == r.version && s.stat.EphemeralOwner == r.owner
	if _, withData := s.op.(*op.Get); withData {
		return same && string(s.data) == r.data
	}
	return same
}
