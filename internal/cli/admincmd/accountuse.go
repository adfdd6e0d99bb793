package admincmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/room"
)

const respondent = "the member that responded; others may have more"

// noteBusiest is noteUse with the highest use among the endpoints that respond in time.
func noteBusiest(ctx context.Context, a *command.Invocation, accounts ...spec.Account) error {
	if err := a.Out.Flush(); err != nil { // before the notes
		return err
	}
	if len(a.Endpoints) == 1 {
		return noteUse(a, respondent, accounts...)
	}

	ctx, cancel := context.WithTimeout(ctx, stragglerTime)
	defer cancel()
	lists, errs := make([]*spec.Accounts, len(a.Endpoints)), make([]error, len(a.Endpoints))
	var wg sync.WaitGroup
	for i, e := range a.Endpoints {
		wg.Go(func() { lists[i], errs[i] = command.AskMember(ctx, a.Globals, e, spec.ListAccounts, &spec.None{}) })
	}
	wg.Wait()

	whose := "the busiest endpoint"
	byName := func(x spec.Account, name string) int { return strings.Compare(x.Name, name) }
	for i, l := range lists {
		if errs[i] != nil || slices.ContainsFunc(l.Accounts, lacksUse) {
			whose += "; unknown at " + a.Endpoints[i]
			continue
		}
		for _, x := range accounts {
			if j, ok := slices.BinarySearchFunc(l.Accounts, x.Name, byName); ok && !lacksUse(x) {
				x.Limits.Connections.Used = max(x.Limits.Connections.Used, l.Accounts[j].Limits.Connections.Used)
				x.Limits.ByteRate.Used = max(x.Limits.ByteRate.Used, l.Accounts[j].Limits.ByteRate.Used)
			}
		}
	}
	return noteUse(a, whose, accounts...)
}

// lacksUse is true for the responses of members of release 0.9.
func lacksUse(x spec.Account) bool { return x.Limits == nil }

// noteUse prints the use beside the limits, and warns of those that are near. It uses standard
// error, because scripts take the rest of a line of "accounts ls" for the tokens.
func noteUse(a *command.Invocation, whose string, accounts ...spec.Account) (err error) {
	if slices.ContainsFunc(accounts, lacksUse) {
		a.Note("the use of accounts is unknown, because the member that responded runs an older release")
		return nil
	}

	w := tabwriter.NewWriter(a.IO.Messages(), 0, 1, 2, ' ', 0)
	if !a.Quiet && a.Output != "json" {
		fmt.Fprint(w, "\nUSED BY")
		for _, g := range new(room.AccountUse).Gauges() {
			fmt.Fprint(w, "\t", strings.ToUpper(g.Name))
		}
		for _, x := range accounts {
			fmt.Fprint(w, "\n", x.Name)
			for _, g := range x.Limits.Gauges() {
				fmt.Fprint(w, "\t", g)
			}
		}
		fmt.Fprintf(w, "\nconnections and byte-rate are those of %s\n", whose)
		err = w.Flush()
	}

	for _, x := range accounts {
		for _, g := range x.Limits.Gauges() {
			if g.Near() {
				a.Warn("%s %s; at the limit, its new work is refused", x.Name, g.Warning())
			}
		}
	}
	return err
}
