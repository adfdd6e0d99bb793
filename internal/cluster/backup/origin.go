package backup

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// checkOrigin raises a condition if the cluster was created empty although the member has backups of an earlier cluster.
// Its volumes may not have been mounted. own has the backups of this cluster, newest first.
func (s *Schedule) checkOrigin(ctx context.Context, status op.Status, own []file, now time.Time) {
	v, _, err := s.Source.View(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil {
		return
	}
	if len(own) > 0 {
		now = own[len(own)-1].time // later backups are those of a cluster that has replaced this one by mistake
	}
	if name := s.newestOfOthers(status, now); name != "" && v.Floor() == 0 { // a restored cluster has a floor
		s.Conditions.Raise(condition.EarlierCluster, "", "the newest is "+name)
	} else {
		s.Conditions.Clear(condition.EarlierCluster, "")
	}
}

// checkEmpty raises a condition if the cluster has data and its newest backup has none. The first backup is written before any client
// has come, and counts as the current one for a whole period. It needs mu.
func (s *Schedule) checkEmpty(ctx context.Context) {
	v, _, err := s.Source.View(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil {
		return
	}
	builtIn := countNodes(fsm.New().View())
	if s.Newest() != 0 && s.valid.Nodes <= builtIn && countNodes(v) > builtIn {
		s.Conditions.Raise(condition.EmptyBackup, "", "")
	} else {
		s.Conditions.Clear(condition.EmptyBackup, "")
	}
}

// newestOfOthers returns the newest backup that a member with this name wrote for another cluster until a time, or "".
func (s *Schedule) newestOfOthers(status op.Status, until time.Time) string {
	entries, _ := os.ReadDir(s.Dir) // list reports an error
	for _, e := range slices.Backward(entries) {
		stamp, rest, _ := strings.Cut(strings.TrimPrefix(e.Name(), status.Name+"-"), "-")
		at, _ := time.Parse(stampLayout, stamp)
		cluster, _ := strconv.ParseUint(strings.TrimSuffix(rest, ".backup"), 16, 64)
		if cluster != status.Cluster && !at.After(until) && e.Name() == fileName(op.Status{Name: status.Name, Cluster: cluster}, at) {
			return filepath.Join(s.Dir, e.Name())
		}
	}
	return ""
}
