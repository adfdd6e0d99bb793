package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
)

const (
	manyWaiters = 1000
	pollingRate = 100 // reads of one node a second, on all members together
)

var askAdministrator = step("run this command as an administrator to see the name")

func lockWaiters(c *Cluster) (all []health.Finding) {
	for _, l := range c.newest().BusyLocks {
		switch {
		case l.Waiters < manyWaiters:
		case l.Name == "":
			all = append(all, finding(condition.Warning, fmt.Sprintf("%d clients wait for a lock that you may not read", l.Waiters), askAdministrator))
		default:
			name := []string{l.Name}
			if strings.HasPrefix(l.Name, "-") { // it must not be read as a flag
				name = []string{"--", l.Name}
			}
			all = append(all, finding(condition.Warning, fmt.Sprintf("%d clients wait for the lock %s", l.Waiters, l.Name),
				step("see who holds it, and since when", append([]string{"coord", "locks", "show"}, name...)...),
				step("if the holder hangs, pass the lock on, with the token that is shown there",
					append([]string{"coord", "locks", "break", "--token", "TOKEN"}, name...)...)))
		}
	}
	return all
}

func polling(c *Cluster) (all []health.Finding) {
	rates, clients := map[string]int64{}, map[string][]string{}
	for _, m := range c.Members {
		var hidden int64 // only the busiest counts, because the others are different nodes
		for _, p := range m.HotPaths {
			if p.Path == "" {
				hidden = max(hidden, p.Rate)
				continue
			}
			rates[p.Path] += p.Rate
			clients[p.Path] = append(clients[p.Path], p.Clients...)
		}
		rates[""] += hidden
	}
	paths := slices.Sorted(maps.Keys(rates))
	slices.SortStableFunc(paths, func(a, b string) int { return int(rates[b] - rates[a]) })
	for _, path := range paths {
		often := fmt.Sprintf(" is read about %d times a second", rates[path]/10*10)
		if some := slices.Compact(slices.Sorted(slices.Values(clients[path]))); len(some) > 0 {
			often += ", for example by " + strings.Join(some[:min(len(some), 3)], ", ")
		}
		switch {
		case rates[path] < pollingRate:
		case path == "":
			all = append(all, finding(condition.Warning, "a node that you may not see"+often, askAdministrator))
		default:
			all = append(all, finding(condition.Warning, path+often, step("make the clients watch it instead of polling", "coord", "watch", path, "-R")))
		}
	}
	return all
}
