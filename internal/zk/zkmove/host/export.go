package host

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/op"
)

// export stores the backup of the input under a name in Work, and passes it to coord zookeeper export. It returns the backup's zxid.
// The check of the way back differs from the way back only in the flag.
func (h *Host) export(name, flag string) (zxid op.Zxid, err error) {
	if err := h.createWork(); err != nil {
		return 0, err
	}
	err = atomicfile.Write(name, 0o600, func(w io.Writer) error {
		info, err := backup.Extract(w, h.In, "the backup that move.sh has brought from a member")
		zxid = info.Zxid
		return err
	})
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return 0, fmt.Errorf("couldn't store coord's data in %s: %w\nnext: make room there, or move its files to another WORK", h.Work, e.Err)
	}
	if err != nil {
		return 0, err
	}
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return zxid, h.show(as(h.ZooUser, slices.Concat(move("export", "-", h.ZooCfg, "--replace", flag), h.ExportFlags)), f)
}

func (h *Host) checkExport() error {
	name := h.stamped(".trial")
	defer os.Remove(name)
	_, err := h.export(name, "--check")
	return err
}

func (h *Host) Export() (int64, error) {
	next := h.saved() + ".new"
	defer os.Remove(next)
	zxid, err := h.export(next, "--fence")
	if err != nil {
		return 0, err
	}
	// An exit code proves too little: on its old files, ZooKeeper would serve without the writes since the move.
	dirs, c, err := h.zooKeeper()
	if err != nil {
		return 0, err
	}
	if want := zkmove.ExportedZxid(zxid); !c.Fenced || c.Logged || op.Zxid(c.First) < want {
		return 0, fmt.Errorf("coord zookeeper export has succeeded, but %s doesn't have just its snapshot and its fence\n"+
			"next: check that the user %s runs the same coord as root, and sees the same %s", dirs.Snapshots, h.ZooUser, h.ZooCfg)
	}
	return c.Last, os.Rename(next, h.saved())
}

func (h *Host) DropSaved() error {
	if err := os.Remove(h.saved()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
