package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const testBound = 2 * time.Second

var guarantees = map[string]Guarantee{
	"lin": Linearizability, "seq": SequentialConsistency, "causal": CausalConsistency, "session": SessionConsistency,
	"ryw": ReadYourWrites, "mono": MonotonicReads, "bounded": BoundedStaleness(testBound), "eventual": EventualConsistency,
	"update": NoLostUpdate, "holder": OnlyHolderWrites, "barrier": NoEarlyPassage(2), "queue": AcknowledgedOnce,
}

// operations reads "CLIENT KIND VALUE ZXID; ...". The operations follow each other, a second apart, and are numbered from 1.
// A last word "failed", "refused", "slow" (it ends after all others) or "settled" changes an operation. The initial value is x.
func operations(text string) []*Operation {
	ops := []*Operation{{Kind: Initial, Value: "x", Zxid: 1}}
	for i, line := range strings.Split(text, ";") {
		at, note := time.Duration(i)*time.Second, ""
		o := &Operation{ID: fmt.Sprint(i + 1), Start: Moment{int64(2*i + 1), at}, End: Moment{int64(2*i + 2), at}}
		fmt.Sscan(line, &o.Client, &o.Kind, &o.Value, &o.Zxid, &note)
		o.Settled = note == "settled"
		switch note {
		case "failed", "refused":
			o.End, o.Refused = Moment{}, note == "refused"
		case "slow":
			o.End = Moment{1000, time.Hour}
		}
		ops = append(ops, o)
	}
	return ops
}

func TestGuarantees(t *testing.T) {
	for text, want := range map[string]string{
		"A write y 2; B read y 2":                         "",
		"A write y 2 slow; B read x 1":                    "",
		"A write y 2 failed; A read x 1":                  "",
		"A write y 2; A read x 1 failed":                  "",
		"A write y 2; B read x 1":                         "lin:1>2",
		"A write y 2 slow; B read y 2; C read x 1":        "lin:2>3",
		"A write y 2; A read x 1":                         "causal:1>2 lin:1>2 ryw:1>2 seq:1>2 session:1>2",
		"A write y 2; B read y 2; B read x 1":             "causal:2>3 lin:1>3 mono:2>3 seq:2>3 session:2>3",
		"A write y 2; A tell B 0; B tell C 0; C read x 1": "bounded:1>4 causal:1>4 lin:1>4",
		"A write y 2; B tell C 0; A tell B 0; C read x 1": "bounded:1>4 lin:1>4",
		"A tell B 0; A write y 2; B read x 1":             "lin:2>3",
		"A write y 2; B read x 1; A tell B 0":             "lin:1>2",
		"A write y 2; B read x 1 settled":                 "eventual:1>2 lin:1>2",
		"A write y 2; B read z 2":                         "eventual:1>2",

		// Another order of the writes, or another write of the same value, explains a stale read.
		"A write a 2; B write b 3; B read a 2":            "lin:2>3",
		"A write x 2; A read x 1":                         "",
		"A write y 2; B write x 0 failed; A read x 1":     "",
		"B write x 0 refused; A write y 2; C read x 1":    "lin:2>3",
		"A read outside 2; B write y 3; C read outside 2": "lin:2>3>1",
		"A write y 3; A read outside 2":                   "",
		// Each client has an order, but they don't have the same one.
		"A write a 2; B write b 3; B read a 2; A read b 3": "lin:2>3 seq:2>3>4",
		// B writes after it has read a, so C can't see b before a.
		"A write a 2; B read a 2; B write b 3; C read b 3; C read a 2": "causal:4>5>2 lin:3>5 seq:4>5>2 session:4>5>2",
		// B has read a before it wrote, so a can't follow that write.
		"A write a 2; B read a 2; B write b 3; B read a 2": "causal:3>4>2 lin:3>4 ryw:3>4>2 seq:3>4>2 session:3>4>2",
		// Another order of the writes explains b and a, but not b again.
		"A write a 2; B write b 3; C read b 3; C read a 2; C read b 3": "causal:3>4>5 lin:2>4 mono:3>4>5 seq:3>4>5 session:3>4>5",
		// The last read is stale too, but harmless.
		"A write a 2; A read x 1; B write b 3; B read a 2": "causal:1>2 lin:3>4 ryw:1>2 seq:1>2 session:1>2",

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
		for name, g := range guarantees {
			if v := g(operations(text)); v != nil && !v.Kept {
				broken = append(broken, name+":"+strings.Join(v.IDs(), ">"))
			}
		}
		slices.Sort(broken)
		if got := strings.Join(broken, " "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// A remark "2<1" says that write 2 counts before write 1.
func TestRemarks(t *testing.T) {
	const goesBack = "causal:2<1 mono:2<1 seq:2<1 session:2<1"

	for text, want := range map[string]string{
		"A write a 2; B write b 3; C read b 3; C read a 2":              goesBack,
		"A write a 2; B write b 0 failed; C read b 3; C read a 2":       goesBack,
		"A write a 2; B write b 3; B read a 2":                          "causal:2<1 ryw:2<1 seq:2<1 session:2<1",
		"A write a 2; B write b 3; A write c 4; C read c 4; C read b 3": "causal:3<2 mono:3<2 seq:3<2 session:3<2",
		"A write a 2; B write b 3; C write c 4; D read c 4; D read a 2": "causal:3<1 mono:3<1 seq:3<1 session:3<1",

		// The writes overlap, and the read is later than the bound.
		"A write a 2 slow; B write b 3; B tell C 0; B tell C 0; C read a 2": "bounded:2<1 causal:2<1 lin:2<1",

		// The cluster's order explains the reads, in the last two with a second write of the value.
		"A write a 2; B write b 3; C read a 2; C read b 3":              "",
		"A write a 2; B write b 3; C read a 2":                          "",
		"A write x 2; B write b 3; C read x 1; C read b 3":              "",
		"A write a 2; B write b 3; C read b 3; C read a 2; B write a 4": "",
		"A write a 2; B write b 3; A write a 4; C read b 3; C read a 2": "",

		// The cluster's order may explain them, because the place of a write is unknown.
		"A write a 2; B write b 3; D write a 0 failed; C read b 3; C read a 2":        "",
		"A write a 0 failed; D write a 0 failed; B write b 3; C read b 3; C read a 2": "",

		// No order explains them.
		"A write a 2; A write b 3; C read b 3; C read a 2": "",
	} {
		var remarks []string
		for name, g := range guarantees {
			if v := g(operations(text)); v != nil && v.Kept {
				remarks = append(remarks, name+":"+v.First.ID+"<"+v.Second.ID)
			}
		}

		slices.Sort(remarks)
		if got := strings.Join(remarks, " "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestViolationExplainsFurtherReads(t *testing.T) {
	const want = `C read "b" (zxid 3), and 1.0 s later C read "a" (zxid 2). ` +
		`No order of the writes explains this together with 6 (C read "b").`

	v := MonotonicReads(operations("A write a 2; B write b 3; C read b 3; C read a 2; A read a 2; C read b 3"))
	if v == nil || v.Why != want {
		t.Errorf("MonotonicReads returned %v, want %s", v, want)
	}
}

// A search that gives up hasn't shown that a read is harmless, or that it is needed.
func TestNoBlameWithoutProof(t *testing.T) {
	ops := operations("A write a 2; B write b 3; C read b 3; C read a 2; C read b 3")
	v := blame(stepsOf(ops, programOrder), programOrder, givesUp)
	if v == nil || len(v.With) > 0 || !strings.Contains(v.Why, "Further reads may be involved") {
		t.Errorf("blame returned %v, want a pair and a note on further reads", v)
	}
}

func givesUp(s *search, _ []step) bool {
	s.budget = -1
	return false
}

func TestRemarkNamesOutsideWrite(t *testing.T) {
	const want = "such as curl's write (zxid 3) before 1 (zxid 2)."

	v := MonotonicReads(operations("A write a 2; C read outside 3; C read a 2"))
	if v == nil || !v.Kept || !strings.HasSuffix(v.Why, want) {
		t.Errorf("MonotonicReads returned %v, want a remark that ends in %q", v, want)
	}
}

// A search that gives up hasn't shown that the cluster's order fails.
func TestNoRemarkWithoutProof(t *testing.T) {
	ops := operations("A write a 2; B write b 3; C read b 3; C read a 2")
	if v := otherOrder(stepsOf(ops, programOrder), givesUp); v != nil {
		t.Errorf("otherOrder returned %v, want nil", v)
	}
}
