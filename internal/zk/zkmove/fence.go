package zkmove

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/op"
)

// A fence is a file that keeps a server from starting. ZooKeeper takes it for its newest log, because Java reads the rest of the
// name as a number above all of its zxids, and exits because of the content. The plus sign keeps coord from taking it for one. The
// number is the attempt to open, so that removing an old fence can never remove the current one.
const (
	fencePrefix = "log.+"
	fenceText   = "coord has written this file so that ZooKeeper doesn't start: a coord cluster takes over its clients, and may have later writes.\n" +
		"move.sh back removes it. Delete it yourself only if you are sure that the cluster hasn't opened, and never will.\n"

	// lastingFence is the number of a fence that belongs to no attempt, so that no follower removes it.
	lastingFence = math.MaxInt64
)

// These are directories in the data directory of a member. They are hidden, so storage ignores them, and a restore takes the data
// directory for empty.
const (
	// MemberFence keeps the member from starting.
	MemberFence = ".fenced"
	// JoinMark keeps a member without data from creating a cluster, whatever its options say. The member removes it once it has joined.
	JoinMark = ".joins"
)

// trialName is that of a file which shows that a directory can be written. ZooKeeper ignores it.
const trialName = "coord-trial.tmp"

// placeFence makes a fence durable. With the attempt 0, it only tries whether that would work.
func placeFence(dir string, attempt op.Zxid) error {
	name := fmt.Sprintf("%s%x", fencePrefix, uint64(attempt))
	if attempt == 0 {
		name = trialName
		defer os.Remove(filepath.Join(dir, name))
	}
	// Atomically, because ZooKeeper would accept an empty fence.
	if err := atomicfile.WriteBytes(filepath.Join(dir, name), 0o644, []byte(fenceText)); err != nil {
		return unreadable(dir, err)
	}
	return nil
}

// liftFences removes the fences of this cluster's failed attempts, and reports whether one of its fences stays.
func liftFences(dir string, s *op.Standby) (fenced bool, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, unreadable(dir, err)
	}
	for _, e := range entries {
		number, ok := strings.CutPrefix(e.Name(), fencePrefix)
		n, _ := strconv.ParseUint(number, 16, 64)
		switch attempt := op.Zxid(n); {
		case !ok || attempt <= s.Floor: // an earlier cluster may have opened
		case attempt == s.Attempt || attempt > s.AsOf:
			fenced = true
		default:
			err = os.Remove(filepath.Join(dir, e.Name()))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return true, err
			}
		}
	}
	return fenced, nil
}

// Fence keeps a stopped server from starting until Unfence.
func (d Dirs) Fence() error { return placeFence(d.Logs, lastingFence) }

// Unfence removes all fences.
func (d Dirs) Unfence() error {
	if _, err := liftFences(d.Logs, &op.Standby{AsOf: lastingFence}); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.Logs)
}

// Contents is what the names of a server's files show.
type Contents struct {
	Fenced      bool
	Empty       bool  // there is neither a snapshot nor a log
	First, Last int64 // zxids
	Logged      bool
	Elected     bool // the server has accepted an epoch after that of its first file
}

// Contents opens no snapshot and no log.
func (d Dirs) Contents() (c Contents, err error) {
	logs, others, err := list(d.Logs, "log")
	if err != nil {
		return c, err
	}
	snapshots, _, err := list(d.Snapshots, "snapshot")
	if err != nil {
		return c, err
	}
	c.Fenced = slices.ContainsFunc(others, isFence)
	c.Logged = len(logs) > 0
	c.Empty = len(logs)+len(snapshots) == 0
	for i, f := range slices.Concat(snapshots, logs) {
		if i == 0 || f.zxid < c.First {
			c.First = f.zxid
		}
		c.Last = max(c.Last, f.zxid)
	}
	name := filepath.Join(d.Snapshots, "acceptedEpoch")
	if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		epoch, err := readNumber(name)
		c.Elected = err != nil || epoch > uint64(c.First)>>32
	}
	return c, nil
}

func isFence(path string) bool { return strings.HasPrefix(filepath.Base(path), fencePrefix) }
