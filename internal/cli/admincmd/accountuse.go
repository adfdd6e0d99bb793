package admincmd

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
)

const respondent = "the member that responded; others may have more"

// raiseToBusiest gives the accounts their highest use among the endpoints that respond in time. It
// returns whose use they have.
func raiseToBusiest(ctx context.Context, a *command.Invocation, accounts ...spec.Account) string {
	if len(a.Endpoints) == 1 || a.Output == "json" || a.Output == "raw" {
		return respondent
	}

	ctx, cancel := context.WithTimeout(ctx, stragglerTime)
	defer cancel()
	endpoints := a.ClusterEndpoints()
	lists, errs := make([]*spec.Accounts, len(endpoints)), make([]error, len(endpoints))
	var wg sync.WaitGroup
	for i, e := range endpoints {
		wg.Go(func() { lists[i], errs[i] = command.AskMember(ctx, a.Globals, e, spec.ListAccounts, &spec.None{}) })
	}
	wg.Wait()

	whose := "the busiest endpoint"
	byName := func(x spec.Account, name string) int { return strings.Compare(x.Name, name) }
	for i, l := range lists {
		if errs[i] != nil {
			whose += "; unknown at " + endpoints[i]
			continue
		}
		for _, x := range accounts {
			if j, ok := slices.BinarySearchFunc(l.Accounts, x.Name, byName); ok {
				x.Limits.Connections.Used = max(x.Limits.Connections.Used, l.Accounts[j].Limits.Connections.Used)
				x.Limits.ByteRate.Used = max(x.Limits.ByteRate.Used, l.Accounts[j].Limits.ByteRate.Used)
			}
		}
	}
	return whose
}

// useCells returns the columns of "accounts ls" that show the use.
func useCells(x spec.Account) (cells []string) {
	for _, g := range x.Limits.Gauges() {
		cells = append(cells, g.String())
	}
	return cells
}

// noteUse shows the use of one account, behind the command's output.
func noteUse(a *command.Invocation, whose string, x spec.Account) error {
	if err := a.Out.Flush(); err != nil {
		return err
	}

	for _, g := range x.Limits.Gauges() {
		if g.Limit == 0 {
			a.Note("%s: %s, without a limit", g.Name, g)
		} else {
			a.Note("%s: %s", g.Name, g)
		}
	}
	return explainUse(a, whose, x)
}

// explainUse says whose use was shown, and warns of the limits that are near.
func explainUse(a *command.Invocation, whose string, accounts ...spec.Account) error {
	if err := a.Out.Flush(); err != nil { // before the notes
		return err
	}

	a.Note("connections and byte-rate are those of %s", whose)
	for _, x := range accounts {
		for _, g := range x.Limits.Gauges() {
			if g.Near() {
				a.Warn("%s %s; at the limit, its new work is refused", x.Name, g.Warning())
			}
		}
	}
	return nil
}
