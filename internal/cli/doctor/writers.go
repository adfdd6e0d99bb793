package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

const (
	busyRate   = 50 // writes of one client a second, on all members together
	maxWriters = 3
)

// writer is a client as the member that gets most of its writes reports it.
type writer struct {
	health.BusyWriter
	total int64 // writes a second on all members
}

// busyWriters returns only notes, because an import or a busy application looks like a loop. So do
// failing writes: clients that compete for a lock or a version cause many.
func busyWriters(c *Cluster) (all []health.Finding) {
	writers := map[string]writer{}
	for _, m := range c.Members {
		for _, here := range m.BusyWriters {
			w := writers[here.Client]
			w.total += here.Rate
			if here.Rate > w.Rate {
				w.BusyWriter = here
			}
			writers[here.Client] = w
		}
	}

	busiest := func(a, b writer) int { return cmp.Or(cmp.Compare(b.total, a.total), cmp.Compare(a.Client, b.Client)) }
	for _, w := range slices.SortedFunc(maps.Values(writers), busiest) {
		if w.total >= busyRate && len(all) < maxWriters {
			all = append(all, finding(condition.Note, w.describe(), w.advise()))
		}
	}
	return all
}

func (w writer) describe() string {
	who := cmp.Or(w.Client, "a client")
	if account, ok := strings.CutPrefix(w.Client, "user:"); ok {
		who = "the account " + account
	}

	text := fmt.Sprintf("%s sends about %d writes a second", who, w.total/10*10)
	if len(w.Addresses) > 0 {
		text += ", for example from " + strings.Join(slices.Sorted(slices.Values(w.Addresses)), ", ")
	}
	if w.Error != "" {
		text += "; most fail with " + w.Error
	}
	return text
}

func (w writer) advise() health.Step {
	// A rate applies at each member, so it must be well below what one member gets.
	lower := int64(10)
	for lower*10 <= w.Rate/2 {
		lower *= 10
	}

	account, hasAccount := strings.CutPrefix(w.Client, "user:")
	switch {
	case w.Client == "":
		return step("to see which, run this command as an administrator, or through a member's admin.sock")
	case w.Error == op.Unauthenticated.String():
		return step("stop that program, or give it a valid token")
	case !hasAccount:
		return step("if that is unintended, stop that program; to slow it instead, give it the token of an account with a rate",
			"coord", "accounts", "add", "NAME", "--rate", fmt.Sprint(lower))
	case w.Limit > 0 && w.Rate >= w.Limit*3/4: // allows for the error of the sample
		return step(fmt.Sprintf("its rate already limits it to %d a second at each member, apart from releases; "+
			"if the writes are unintended, repair or stop that program", w.Limit))
	}
	return step("if that is unintended, limit the account's writes at each member (for large values, also with --byte-rate)",
		"coord", "accounts", "set", account, "--rate", fmt.Sprint(lower))
}
