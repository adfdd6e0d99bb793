package check

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/coord-kv/coord/op"
)

// operations reads "CLIENT KIND VALUE ZXID; ...". The operations follow each other, a second apart, and are numbered from 1.
// A last word "failed", "slow" (it ends after all others) or "settled" changes an operation.
func operations(text string) (ops []*Operation) {
	for i, line := range strings.Split(text, ";") {
		at, note := time.Duration(i)*time.Second, ""
		o := &Operation{ID: fmt.Sprint(i + 1), Start: Moment{int64(2*i + 1), at}, End: Moment{int64(2*i + 2), at}}
		fmt.Sscan(line, &o.Client, &o.Kind, &o.Value, &o.Zxid, &note)
		switch o.Settled = note == "settled"; note {
		case "failed":
			o.End = Moment{}
		case "slow":
			o.End = Moment{1000, time.Hour}
		}
		ops = append(ops, o)
	}
	return ops
}

func TestGuarantees(t *testing.T) {
	all := map[string]Guarantee{
		"lin": Linearizability, "seq": SequentialConsistency, "causal": CausalConsistency, "ryw": ReadYourWrites,
		"mono": MonotonicReads, "bounded": BoundedStaleness(2 * time.Second), "eventual": EventualConsistency,
		"update": NoLostUpdate, "holder": OnlyHolderWrites, "barrier": NoEarlyPassage(2), "queue": AcknowledgedOnce,
	}
	for text, want := range map[string]string{
		"A write y 2; B read y 2":                         "",
		"A write y 2 slow; B read x 1":                    "",
		"A write y 2 failed; A read x 1":                  "",
		"A write y 2; A read x 1 failed":                  "",
		"A write y 2; B read x 1":                         "lin:1>2",
		"A write y 2 slow; B read y 2; C read x 1":        "lin:2>3",
		"A write y 2; A read x 1":                         "causal:1>2 lin:1>2 ryw:1>2 seq:1>2",
		"A write y 2; B read y 2; B read x 1":             "causal:2>3 lin:1>3 mono:2>3 seq:2>3",
		"A write y 2; A tell B 0; B tell C 0; C read x 1": "bounded:1>4 causal:1>4 lin:1>4",
		"A write y 2; B tell C 0; A tell B 0; C read x 1": "bounded:1>4 lin:1>4",
		"A tell B 0; A write y 2; B read x 1":             "lin:2>3",
		"A write y 2; B read x 1; A tell B 0":             "lin:1>2",
		"A write y 2; B read x 1 settled":                 "eventual:1>2 lin:1>2",
		"A write y 2; B read z 2":                         "eventual:1>2",

		"A read 5 1; B read 5 1; A write 6 2; B write 6 3":             "update:3>4",
		"A read 5 1; B read 5 1; A write 6 2; B read 6 2; B write 7 3": "",
		"A lock l 2; B lock l 3; A write x 4":                          "holder:2>3",
		"A lock l 2; A write x 3; B lock l 4; B write y 5":             "",
		"A enter b 0; B enter b 0":                                     "barrier:1>2",
		"A enter b 0":                                                  "barrier:1>1",
		"A enter b 0 slow; B enter b 0":                                "",
		"A receive j 0; B receive j 0; B ack j 0; A receive k 0":       "",
		"A receive j 0; A ack j 0; B receive j 0":                      "queue:2>3",
		"A ack j 0 slow; B ack j 0":                                    "queue:1>2",
	} {
		var broken []string
		for name, g := range all {
			if v := g(operations(text)); v != nil {
				broken = append(broken, name+":"+v.First.ID+">"+v.Second.ID)
			}
		}
		slices.Sort(broken)
		if got := strings.Join(broken, " "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// Linearizability compares positions, and porcupine searches for an order. They must agree on random stale reads.
func TestLinearizabilityAgainstSearch(t *testing.T) {
	register := porcupine.Model{
		Init: func() any { return op.Zxid(0) },
		Step: func(state, in, _ any) (bool, any) {
			o := in.(*Operation)
			return o.Kind == Write || o.Zxid == state, o.Zxid
		},
	}
	rng, verdicts := rand.New(rand.NewPCG(1, 2)), map[bool]int{}
	for round := range 1000 {
		var ops []*Operation
		var open [3]*Operation // client 0 writes, the others read
		written := 0
		for now := int64(1); now < 20; now++ {
			switch c := rng.IntN(3); {
			case open[c] != nil:
				open[c].End.Order, open[c] = now, nil
			case c == 0:
				written++
				open[c] = &Operation{Kind: Write, Zxid: op.Zxid(written), Start: Moment{Order: now}, End: Moment{Order: 99}}
				ops = append(ops, open[c])
			default:
				open[c] = &Operation{Kind: Read, Zxid: op.Zxid(max(0, written-rng.IntN(2))), Start: Moment{Order: now}, End: Moment{Order: 99}}
				ops = append(ops, open[c])
			}
		}
		var history []porcupine.Operation
		for _, o := range ops {
			history = append(history, porcupine.Operation{Input: o, Call: o.Start.Order, Return: o.End.Order})
		}
		want := porcupine.CheckOperations(register, history)
		if v := Linearizability(ops); (v == nil) != want {
			t.Fatalf("history %d: porcupine finds an order: %t, but the violation is %v", round, want, v)
		}
		verdicts[want]++
	}
	if verdicts[true] < 100 || verdicts[false] < 100 {
		t.Errorf("the histories are one-sided: %v", verdicts)
	}
}
