package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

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

// NewestOf returns the newest scheduled backup of a member in dir, of any cluster, or "".
func NewestOf(dir, member string) (string, error) {
	if dir == "" {
		return "", nil
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return "", nil
	}
	for _, e := range slices.Backward(entries) {
		stamp, rest, _ := strings.Cut(strings.TrimPrefix(e.Name(), member+"-"), "-")
		at, _ := time.Parse(stampLayout, stamp)
		cluster, _ := strconv.ParseUint(strings.TrimSuffix(rest, ".backup"), 16, 64)
		if e.Name() == fileName(op.Status{Name: member, Cluster: cluster}, at) {
			return filepath.Join(dir, e.Name()), nil
		}
	}
	return "", err
}
