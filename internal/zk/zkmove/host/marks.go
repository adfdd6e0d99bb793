package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
)

// Marks lie beside the data that they describe, so that they come and go with its volume.

// originDir is hidden, as the other marks in coord's data directory are.
const originDir = ".move"

func (h *Host) originFile() string { return filepath.Join(h.CoordDir, originDir, "origin") }

// origin returns 0 for data that no step has put there.
func (h *Host) origin() (int64, error) {
	raw, err := os.ReadFile(h.originFile())
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	origin, err := strconv.ParseInt(strings.TrimSpace(string(raw)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s is damaged: %w", h.originFile(), err)
	}
	return origin, nil
}

func (h *Host) setOrigin(origin int64) error {
	if err := h.mark(originDir); err != nil {
		return err
	}
	return atomicfile.WriteBytes(h.originFile(), 0o644, fmt.Appendln(nil, origin))
}

func (h *Host) Enrol(origin int64) error {
	if err := h.setOrigin(origin); err != nil {
		return err
	}
	return h.mark(zkmove.JoinMark)
}

func (h *Host) Fence(service plan.Side) error {
	if service == plan.Coord {
		return h.mark(zkmove.MemberFence)
	}
	dirs, c, err := h.zooKeeper()
	if err == nil && c.Empty {
		err = as(h.ZooUser, command{"mkdir", "-p", dirs.Logs}).quiet()
	}
	if err != nil {
		return err
	}
	return dirs.Fence()
}

func (h *Host) Unfence(service plan.Side) error {
	if service == plan.Coord {
		if err := os.RemoveAll(filepath.Join(h.CoordDir, zkmove.MemberFence)); err != nil {
			return err
		}
		return atomicfile.SyncDir(h.CoordDir)
	}
	dirs, _, err := h.zooKeeper()
	if err != nil {
		return err
	}
	return dirs.Unfence()
}

// mark creates an empty directory in coord's data directory.
func (h *Host) mark(name string) error {
	if err := h.createCoordDir(); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(h.CoordDir, name), 0o755); err != nil {
		return err
	}
	return atomicfile.SyncDir(h.CoordDir)
}

// createCoordDir gives an empty data directory to coord's user. A new volume belongs to root, and everybody may read it.
func (h *Host) createCoordDir() error {
	files, err := h.coordFiles()
	if err != nil || len(files) > 0 {
		return err
	}
	if err := os.MkdirAll(h.CoordDir, 0o700); err != nil {
		return err
	}
	return errors.Join(command{"chown", coordUser + ":", h.CoordDir + "/"}.quiet(), os.Chmod(h.CoordDir, 0o700))
}
