package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/server/config"
)

// nextStartInterval is the time between two runs of the checks of a start.
const nextStartInterval = 5 * time.Second

// nextStart runs the checks of a start while the member runs, with the options that the next start would get.
type nextStart struct {
	conditions *condition.List
	running    *config.Config // DataDir is empty for a member in memory
	members    func() int     // returns the size of the cluster
	socket     bool           // the member has opened its administration socket

	mu   sync.Mutex
	last faults
}

// check updates the conditions.
func (n *nextStart) check() {
	n.mu.Lock()
	defer n.mu.Unlock()
	found := n.faults()
	for option := range n.last {
		n.conditions.Set(condition.NextStart, option, found[option])
	}
	for option, err := range found {
		n.conditions.Set(condition.NextStart, option, err)
	}
	n.last = found
	if n.socket {
		_, err := os.Lstat(filepath.Join(n.running.DataDir, storage.AdminSocket))
		n.conditions.Set(condition.NoAdminSocket, "", err)
	}
}

func (n *nextStart) faults() faults {
	next, err := n.running.Reread()
	if err != nil {
		found := n.compare(n.running)
		found.add("config", withoutTexts(err))
		return found
	}
	return n.compare(next)
}

// compare returns what would go wrong if the member stopped, and started with these options.
func (n *nextStart) compare(next *config.Config) faults {
	now, found := n.running, checkFiles(next)
	switch {
	case now.DataDir == "":
	case filepath.Clean(next.DataDir) != filepath.Clean(now.DataDir):
		if storage.HasLog(now.DataDir) && !storage.HasLog(next.DataDir) {
			found.add("data-dir", fmt.Errorf("the data is in %s, but the member would start without it in %s; move it there while the member is stopped",
				now.DataDir, next.DataDir))
		}
	default:
		found.add("data-dir", storage.CheckManifest(vfs.OS(), now.DataDir))
		if next.Name != now.Name {
			found.add("name", fmt.Errorf("the data directory belongs to member %q, not to %q", now.Name, next.Name))
		}
		if len(next.Cluster) <= 1 && len(now.Cluster) > 1 && n.members() > 1 {
			found.add("cluster", errors.New("the data directory belongs to a cluster of several members, but the list no longer has them"))
		}
	}
	ports := map[string]bool{} // the member has these itself
	open := listenAddresses(now)
	for _, addr := range open {
		_, port, _ := net.SplitHostPort(addr)
		ports[port] = true
	}
	for option, addr := range listenAddresses(next) {
		if addr == open[option] {
			continue
		}
		if host, port, _ := net.SplitHostPort(addr); ports[port] {
			addr = net.JoinHostPort(host, "0")
		}
		found.add(option, canListen(addr))
	}
	return found
}

// withoutTexts keeps only the places of the mistakes in a configuration, because their texts could quote a secret.
func withoutTexts(err error) error {
	var places []string
	if e, ok := errors.AsType[*config.Error](err); ok {
		for _, m := range e.Mistakes {
			places = append(places, m.Where)
		}
	}
	return fmt.Errorf("the file is invalid, incomplete or missing (%s); coord check-config names the mistakes", strings.Join(places, ", "))
}

// run checks until ctx ends.
func (n *nextStart) run(ctx context.Context) {
	for tick := time.Tick(nextStartInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			n.check()
		}
	}
}

// checkStorage reports directories whose files don't last.
func checkStorage(o *config.Config, conditions *condition.List) {
	for option, dir := range map[string]string{"data-dir": o.DataDir, "backup-dir": o.BackupDir} {
		if why := vfs.Volatile(dir); why != "" {
			conditions.Raise(condition.VolatileStorage, option, dir+" is "+why)
		}
	}
}
