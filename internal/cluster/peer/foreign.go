package peer

import (
	"context"
	"slices"
	"sync"
)

// InOtherCluster asks the listed members once, and returns the names of those that run in another cluster than mine.
func (n *Network) InOtherCluster(ctx context.Context, mine PeerInfo, list []Member) []string {
	names := make([]string, len(list))
	var asking sync.WaitGroup
	for i, m := range list {
		if m.Name == mine.Name {
			continue
		}
		asking.Go(func() {
			theirs, err := Meet(ctx, n.cfg.TLS.dialer(n.cfg.Dial, m.Name), m.Addr, mine)
			if err == nil && !theirs.Fresh && theirs.Cluster != mine.Cluster {
				names[i] = m.Name
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
