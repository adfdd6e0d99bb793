package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
)

func (h *Host) Do(a plan.Action) error {
	switch a {
	case plan.Look:
		return nil
	case plan.CheckMove:
		return h.checkMove()
	case plan.CheckStandby:
		return h.checkStandby()
	case plan.CheckBack:
		return h.checkBack()
	case plan.AwaitZooKeeper:
		return h.await("zookeeper")
	case plan.AwaitCoord:
		return h.await("coord")
	case plan.AwaitQuorum:
		return firstError(h.atMember(command{"coord", "stat", "/", "--timeout", h.StartTime.String()}).quiet, h.CheckRoom)
	case plan.AwaitReady:
		return h.show(h.opening("--check", h.ZooCfg, "--wait", h.StartTime.String()), nil)
	case plan.Halt:
		return systemctl("stop", "--no-block", h.ZooUnit).quiet()
	case plan.Open:
		// The other servers may be enough, so the attempt begins whatever becomes of this one.
		return errors.Join(h.Do(plan.Halt), h.show(h.opening("--wait", h.StopTime.String()), nil))
	case plan.Import:
		return h.restore()
	case plan.ImportStandby:
		return h.restore("--standby")
	case plan.GiveLive:
		return h.give(h.atMember(command{"coord", "backup", "-"}))
	case plan.GiveFiles:
		return h.give(as(coordUser, command{"coord", "backup", "--data-dir", h.CoordDir, "-"}))
	case plan.GiveSaved:
		return h.give(command{"cat", h.saved()})
	case plan.Retire:
		return h.retire()
	}
	return fmt.Errorf("%s is no operation", a)
}

// await waits until a service serves. ZooKeeper's leader may never do so, but its followers show whether it has a quorum.
func (h *Host) await(service string) error {
	for end, tries := time.Now().Add(h.StartTime), 0; ; tries++ {
		s, err := zkmove.Ask(context.Background(), h.ClientPort, h.TLS)
		late := time.Now().After(end)
		mayLead := service == "zookeeper" && (tries%10 == 0 || late) // the kernel's list of sockets is slow to read

		switch {
		case s.Name == service || (mayLead && h.leads()):
			return nil
		case late:
			return fmt.Errorf("%s doesn't serve at %s after START_TIME: %w\nnext: read the log of %[1]s",
				service, h.ClientPort, cmp.Or(err, errors.New(s.Name+" serves there")))
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// opening returns the command coord zookeeper open.
func (h *Host) opening(args ...string) command {
	if slices.Contains(h.ImportFlags, "--ignore-digest") {
		args = append(args, "--ignore-digest")
	}
	return h.atMember(append(move("open"), args...))
}

func (h *Host) give(c command) error {
	_, err := c.run(nil, h.Out)
	return err
}

// importing returns the command that writes ZooKeeper's files into a backup. The plan says that they are current, so their fence is
// that of this move.
func (h *Host) importing(backup string, flags ...string) command {
	return slices.Concat(move("import", "--ignore-fence", h.ZooCfg, backup), flags, h.ImportFlags)
}

// restore gives the member ZooKeeper's data.
func (h *Host) restore(flags ...string) error {
	name := h.stamped(".backup")
	if err := h.importing(name, flags...).quiet(); err != nil {
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := h.setOrigin(rand.Int64N(1<<53) + 1); err != nil {
		return err
	}
	_, err = as(coordUser, command{"coord", "restore", "-", "--config", h.CoordFile}).run(f, nil)
	return err
}

// retire moves the member's files to Work, which may be on another file system.
func (h *Host) retire() error {
	files, err := h.coordFiles()
	if err != nil || len(files) == 0 {
		return err
	}
	to := h.stamped(".coord")
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	c := command{"mv", "-t", to, "--"}
	if marked, _ := exists(filepath.Join(h.CoordDir, originDir)); marked { // one that stays does no harm
		files = append(files, originDir)
	}
	for _, name := range files {
		c = append(c, filepath.Join(h.CoordDir, name))
	}
	return c.quiet()
}
