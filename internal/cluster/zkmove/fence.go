package zkmove

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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
	fenceText   = "coord zookeeper follow has written this file so that ZooKeeper doesn't start: a coord cluster takes over its clients.\n" +
		"Delete the file only if you are sure that the cluster hasn't opened, and never will.\n"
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
