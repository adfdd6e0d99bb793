// Package host is a server as deploy/zookeeper/move.sh uses it: it reports what is there, and has the operations of which the steps of
// package plan consist. It runs as root. Whatever opens the data of a service is another process of coord, as that service's user.
package host

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
)

// Site has the settings of site.sh.
type Site struct {
	ZooCfg, ZooUnit, ZooUser string
	CoordFile, CoordDir      string
	ClientPort, TLSDir       string
	Work                     string
	StartTime, StopTime      time.Duration
}

// Options are those of a member that a move depends on.
type Options struct {
	Name, DataDir    string
	Members          []string
	PortableSessions bool
}

// Host implements [plan.Server].
type Host struct {
	Site
	Name string
	// The operator's flags for coord zookeeper import and export.
	ImportFlags, ExportFlags []string

	TLS     *tls.Config // for ClientPort; may be nil
	Options func() (Options, error)
	// Member asks the member that runs here.
	Member func(context.Context) (ready bool, _ plan.Opening)
	// CheckRoom returns an error if that member refuses writes for lack of memory.
	CheckRoom func() error

	In   io.Reader    // the backup that a step gets
	Out  io.Writer    // the backup that a step gives
	Text bytes.Buffer // for the operator
}

const (
	coordUser  = "coord"
	coordUnit  = "coord"
	followUnit = "coord-follow"
)

func (h *Host) work(name string) string { return filepath.Join(h.Work, name) }

func (h *Host) createWork() error {
	if err := vfs.OS().MkdirAll(h.Work); err != nil {
		return fmt.Errorf("WORK in site.sh: %w", err)
	}
	return nil
}

// saved is the backup of the last export. Its name is a stored format: a move by release 0.5 has
// left this file, and no record.
func (h *Host) saved() string { return h.work("exported.backup") }

// stamped returns a new name in Work.
func (h *Host) stamped(suffix string) string {
	return h.work(fmt.Sprintf("%s-%d%s", time.Now().Format("20060102-150405"), os.Getpid(), suffix))
}

// Take takes a step, after those that have begun here. Neither has a time limit: a step that is cut short leaves more to repair than one
// that finishes late, so move.sh only stops waiting for it.
func (h *Host) Take(s plan.Step) error {
	if s.Action.NeedsBallot() {
		lock, err := h.lock()
		if err != nil {
			return err
		}
		defer lock.Close()
	}
	return plan.Take(s, h)
}

func (h *Host) lock() (io.Closer, error) {
	if err := h.createWork(); err != nil {
		return nil, err
	}
	for ; ; time.Sleep(20 * time.Millisecond) {
		if lock, err := vfs.OS().Lock(h.work("lock")); !errors.Is(err, vfs.ErrLocked) {
			return lock, err
		}
	}
}

// Record returns the stored record, or else what the files of an earlier move show.
func (h *Host) Record() (r plan.Record, err error) {
	name := h.work("record.json")
	raw, err := os.ReadFile(name)
	if err == nil {
		if err = json.Unmarshal(raw, &r); err == nil && r.Plan.Side > plan.Standby {
			err = errors.New("its side is unknown")
		}
		if err != nil {
			return r, fmt.Errorf("%s is damaged: %w", name, err)
		}
		return r, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return r, err
	}
	r.Moved = storage.HasLog(h.CoordDir)
	saved, err := exists(h.saved())
	if saved {
		_, c, err := h.zooKeeper()
		r.Export = c.First
		return r, err
	}
	return r, err
}

func (h *Host) Save(r plan.Record) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(h.work("record.json"), 0o600, append(raw, '\n'))
}

func exists(name string) (bool, error) {
	_, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (h *Host) zooKeeper() (zkmove.Dirs, zkmove.Contents, error) {
	dirs, err := zkmove.Locate(h.ZooCfg, "")
	if _, missing := os.Stat(h.ZooCfg); missing != nil { // Locate takes it for a directory that is yet to be created
		err = fmt.Errorf("ZOO_CFG in site.sh: %w", missing)
	}
	if err != nil {
		return dirs, zkmove.Contents{}, err
	}
	c, err := dirs.Contents()
	return dirs, c, err
}

// command is a program with its arguments.
type command []string

func as(user string, c command) command { return append(command{"runuser", "-u", user, "--"}, c...) }

// move returns one of the commands coord zookeeper.
func move(args ...string) command { return append(command{"coord", "zookeeper"}, args...) }

func (h *Host) atMember(c command) command {
	return append(c, "--endpoints", "unix:"+filepath.Join(h.CoordDir, storage.AdminSocket))
}

// run runs a command, and returns its messages: as the error if it fails. in and out may be nil. No signal ends the command early.
func (c command) run(in io.Reader, out io.Writer) (string, error) {
	var text bytes.Buffer
	cmd := exec.Command(c[0], c[1:]...)
	cmd.Stdin = in
	cmd.Stdout, cmd.Stderr = out, &text
	if out == nil {
		cmd.Stdout = &text
	}
	err := cmd.Run()
	said := strings.TrimSpace(text.String())
	switch {
	case err == nil:
		return said, nil
	case said == "":
		return "", fmt.Errorf("%s: %w", strings.Join(c, " "), err)
	}
	return said, errors.New(said)
}

// quiet runs a command whose messages matter only if it fails.
func (c command) quiet() error {
	_, err := c.run(nil, nil)
	return err
}

// show runs a command, and passes its messages on to the operator. in may be nil.
func (h *Host) show(c command, in io.Reader) error {
	text, err := c.run(in, nil)
	if err != nil {
		return err
	}
	for line := range strings.Lines(text + "\n") {
		if !strings.HasPrefix(line, "saved ") { // whose next step is the script's
			h.Text.WriteString(line)
		}
	}
	return nil
}
