package check

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// randomHistory returns n operations of three clients on a cluster that has one log, and serves reads from any of its last
// entries. Operations overlap, and some writes get no response.
func randomHistory(rng *rand.Rand, n, values, lag int) []*Operation {
	log := []*Operation{{Kind: Initial, Value: "0", Zxid: 1}}
	ops, open := slices.Clone(log), map[string]*Operation{}
	for i := int64(1); len(ops) <= n || len(open) > 0; i++ {
		now, client := Moment{i, time.Duration(i) * time.Second}, string(rune('A'+rng.IntN(3)))
		for c := 'A'; c <= 'C' && rng.IntN(4) > 0; c++ { // mostly, an operation ends before the next one begins
			if open[string(c)] != nil {
				client = string(c)
			}
		}
		o := open[client]
		delete(open, client)
		switch {
		case o == nil && len(ops) <= n:
			o = &Operation{Client: client, Kind: []Kind{Read, Read, Read, Read, Write, Write, Write, Tell}[rng.IntN(8)], Start: now}
			o.Value = fmt.Sprint(rng.IntN(values))
			if o.Kind == Tell {
				o.Value, o.End = string(rune('A'+rng.IntN(3))), now
			} else {
				open[client] = o
			}
			ops = append(ops, o)
		case o == nil:
		case o.Kind == Read:
			at := max(0, len(log)-1-rng.IntN(lag+1))
			o.Value = log[at].Value
			o.Zxid = op.Zxid(at + 1)
			o.End = now
		case rng.IntN(20) == 0:
			o.Refused = rng.IntN(2) == 0
		default:
			log = append(log, o)
			if rng.IntN(20) > 0 {
				o.Zxid, o.End = op.Zxid(len(log)), now
			}
		}
	}
	return ops
}

func describe(ops []*Operation) (s string) {
	for _, o := range ops {
		s += fmt.Sprintf("\n%d-%d %s %s %s at %d", o.Start.Order, o.End.Order, o.Client, o.Kind, o.Value, o.Zxid)
	}
	return s
}

// anySequence tries the permutations of rest. One must keep the order, and each read in it must accept the latest write. Writes
// without a response may be left out.
func anySequence(rest []*Operation, latest *Operation, precedes order, accepts func(read, write *Operation) bool) bool {
	for i, o := range rest {
		next := latest
		if o.Kind == Write {
			next = o
		}
		if !slices.ContainsFunc(rest, func(p *Operation) bool { return precedes(p, o) }) && (o.Kind == Write || accepts(o, latest)) &&
			anySequence(slices.Delete(slices.Clone(rest), i, i+1), next, precedes, accepts) {
			return true
		}
	}
	return !slices.ContainsFunc(rest, func(o *Operation) bool { return !o.End.Never() })
}

// definitions has the models as the textbooks state them, without zxids and without shortcuts.
type definitions []*Operation

// sequence checks all writes and the reads of these clients.
func (ops definitions) sequence(clients string, precedes order, accepts func(read, write *Operation) bool) bool {
	return anySequence(slices.DeleteFunc(slices.Clone(ops), func(o *Operation) bool {
		return o.Refused || (o.Kind != Write && (o.Kind != Read || !strings.Contains(clients, o.Client)))
	}), ops[0], precedes, accepts)
}

func (ops definitions) eachClient(precedes order, accepts func(read, write *Operation) bool) bool {
	return ops.sequence("A", precedes, accepts) && ops.sequence("B", precedes, accepts) && ops.sequence("C", precedes, accepts)
}

// causal tries all ways to give the reads a source.
func (ops definitions) causal(messages bool, source map[*Operation]*Operation) bool {
	if i := slices.IndexFunc(ops, func(o *Operation) bool { return o.Kind == Read && source[o] == nil }); i >= 0 {
		defer delete(source, ops[i])
		return slices.ContainsFunc(ops, func(w *Operation) bool {
			source[ops[i]] = w
			return (w.Kind == Initial || w.Kind == Write) && !w.Refused && w.Value == ops[i].Value && ops.causal(messages, source)
		})
	}
	causes := make([]uint, len(ops)) // as bits
	for range ops {
		for i, b := range ops {
			for j, a := range ops {
				if source[b] == a || (a.before(b) && (a.Client == b.Client || (messages && a.Kind == Tell && a.Value == b.Client))) {
					causes[i] |= 1<<j | causes[j]
				}
			}
		}
	}
	return ops.eachClient(
		func(a, b *Operation) bool { return causes[slices.Index(ops, b)]>>slices.Index(ops, a)&1 == 1 },
		func(r, w *Operation) bool { return source[r] == w })
}

func (ops definitions) verdicts(bound time.Duration) map[string]bool {
	value := func(r, w *Operation) bool { return r.Value == w.Value }
	own := func(kinds string) order {
		return func(a, b *Operation) bool {
			return a.Client == b.Client && a.before(b) && strings.Contains(kinds, string(a.Kind+">"+b.Kind))
		}
	}
	realTime := func(earlier time.Duration) order {
		return func(a, b *Operation) bool {
			return !a.End.Never() && a.End.At < b.Start.At-map[Kind]time.Duration{Read: earlier}[b.Kind]
		}
	}
	return map[string]bool{
		"lin":     ops.sequence("ABC", realTime(0), value),
		"bounded": ops.sequence("ABC", realTime(bound), value),
		"seq":     ops.sequence("ABC", own("write>write write>read read>read read>write"), value),
		"causal":  ops.causal(true, map[*Operation]*Operation{}),
		"session": ops.causal(false, map[*Operation]*Operation{}),
		"ryw":     ops.eachClient(own("write>write write>read read>write"), value),
		"mono":    ops.eachClient(own("write>write read>read"), value),
	}
}

// The checkers agree with the definitions, and so respect the hierarchy of the models.
func TestAgainstBruteForce(t *testing.T) {
	testenv.Long(t)
	weaker := map[string][]string{
		"lin": {"bounded", "seq", "causal"}, "seq": {"session"}, "causal": {"session"}, "session": {"ryw", "mono"},
	}
	differ := map[string]int{}
	for seed := range uint64(5000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ops := randomHistory(rng, 4+rng.IntN(6), []int{2, 3, 4, 1000}[rng.IntN(4)], 1+rng.IntN(2))
		kept := definitions(ops).verdicts(testBound)
		for name, want := range kept {
			if v := guarantees[name](ops); (v == nil || v.Kept) != want {
				t.Fatalf("seed %d: %s is kept: %t, but the violation is %v:%s", seed, name, want, v, describe(ops))
			}
			for _, weak := range weaker[name] {
				if want && !kept[weak] {
					t.Fatalf("seed %d: %s is kept, and %s is broken:%s", seed, name, weak, describe(ops))
				} else if want != kept[weak] {
					differ[name+">"+weak]++
				}
			}
		}
	}
	if len(differ) != 7 {
		t.Errorf("the histories don't tell all models apart: %v", differ)
	}
}

// By the definitions, the reads that a violation names break the model without any other read, and
// keep it without one of the further reads.
func TestBlameAgainstBruteForce(t *testing.T) {
	testenv.Long(t)
	further := 0
	for seed := range uint64(5000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ops := randomHistory(rng, 6+rng.IntN(4), []int{2, 3, 1000}[rng.IntN(3)], 2)
		keeps := func(name string, reads []*Operation) bool {
			harmless := func(o *Operation) bool { return o.Kind == Read && !slices.Contains(reads, o) }
			return definitions(slices.DeleteFunc(slices.Clone(ops), harmless)).verdicts(testBound)[name]
		}

		for _, name := range []string{"lin", "bounded", "seq", "causal", "session", "ryw", "mono"} {
			v := guarantees[name](ops)
			if v == nil || v.Kept {
				continue
			}
			named := append([]*Operation{v.First, v.Second}, v.With...)
			if keeps(name, named) {
				t.Fatalf("seed %d: the named reads keep %s: %s%s", seed, name, v.Why, describe(ops))
			}
			for i := 2; i < len(named); i++ {
				further++
				if !keeps(name, slices.Delete(slices.Clone(named), i, i+1)) {
					t.Fatalf("seed %d: %s names a harmless read: %s%s", seed, name, v.Why, describe(ops))
				}
			}
		}
	}

	if further == 0 {
		t.Error("no violation has a further read")
	}
}

// If all writes have a response, a kept model has a remark exactly if the definition finds no
// sequence with the writes in the order of their zxids.
func TestRemarksAgainstBruteForce(t *testing.T) {
	testenv.Long(t)
	value := func(r, w *Operation) bool { return r.Value == w.Value }
	inLog := func(a, b *Operation) bool { return a.Kind == Write && b.Kind == Write && a.Zxid < b.Zxid }
	sequential := func(a, b *Operation) bool { return inLog(a, b) || programOrder(a, b) }
	monotonic := func(a, b *Operation) bool { return inLog(a, b) || (a.Kind == b.Kind && programOrder(a, b)) }

	remarks := 0
	for seed := range uint64(5000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		ops := randomHistory(rng, 4+rng.IntN(6), []int{2, 3, 1000}[rng.IntN(3)], 2)
		if slices.ContainsFunc(ops[1:], func(o *Operation) bool { return o.End.Never() }) {
			continue
		}

		for name, explained := range map[string]bool{
			"seq":  definitions(ops).sequence("ABC", sequential, value),
			"mono": definitions(ops).eachClient(monotonic, value),
		} {
			v := guarantees[name](ops)
			if (v == nil) != explained {
				t.Fatalf("seed %d: the log explains %s: %t, but the verdict is %v:%s", seed, name, explained, v, describe(ops))
			}
			if v != nil && v.Kept {
				remarks++
			}
		}
	}

	if remarks == 0 {
		t.Error("no history has a remark")
	}
}

// Runs of a length that a person makes get exact verdicts. Where the search gives up, the verdict says so.
func TestLongRuns(t *testing.T) {
	assumed := func(ops []*Operation) bool {
		for _, g := range guarantees {
			if v := g(ops); v != nil && strings.Contains(v.Why, "assumes the order") {
				return true
			}
		}
		return false
	}
	for seed := range uint64(50) {
		if ops := randomHistory(rand.New(rand.NewPCG(seed, 0)), 30, 3, 1); assumed(ops) {
			t.Errorf("seed %d: no exact verdict:%s", seed, describe(ops))
		}
	}
	hard := strings.Repeat("B write z 0 failed; ", 40) + "A write x 2; A write z 3; A read z 3; A read x 2"
	if v := SequentialConsistency(operations(hard)); v == nil || !strings.Contains(v.Why, "assumes the order") {
		t.Errorf("with 2^40 orders, the violation is %v", v)
	}
}
