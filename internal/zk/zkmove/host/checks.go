package host

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// Each check runs as the user that does the work later.

// firstError calls the functions until one fails.
func firstError(all ...func() error) error {
	for _, f := range all {
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

func (h *Host) checkMove() error {
	return firstError(h.checkOptions, h.createCoordDir, h.createWork, h.checkCoordStarts, h.checkZooKeeperStops, h.checkImport)
}

func (h *Host) checkImport() error {
	if _, err := h.zooKeeperFiles(); err != nil { // a plain import chooses its server by them, once ZooKeeper has stopped
		return err
	}
	return h.show(h.importing(h.stamped(".backup"), "--check", "--member-config", h.CoordFile), nil)
}

func (h *Host) checkStandby() error {
	return firstError(h.checkCoordStarts, h.checkZooKeeperStops, h.opening("--check", h.ZooCfg).quiet)
}

func (h *Host) checkBack() error {
	return firstError(
		func() error { return checkUsable(coordUnit) },
		func() error { return checkAlone(coordUnit) },
		func() error { return checkUsable(h.ZooUnit) },
		h.checkLogins,
		h.checkExport,
		h.checkRetire,
	)
}

// checkRetire only warns, because ZooKeeper serves by the time that coord's files move.
func (h *Host) checkRetire() error {
	var need int64
	filepath.WalkDir(h.CoordDir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil { // the member deletes files meanwhile
			return nil
		}
		if info, err := e.Info(); err == nil {
			need += info.Size()
		}
		return nil
	})
	free, total, err := vfs.OS().Free(h.Work)
	_, own, _ := vfs.OS().Free(h.CoordDir)
	if sameVolume := own == total; err == nil && !sameVolume && free < need {
		fmt.Fprintf(&h.Text, "warning: WORK on %s has %s free, but the way back ends by moving coord's %s there\n",
			h.Name, phrase.Mebibytes(free), phrase.Mebibytes(need))
	}
	return nil
}

func (h *Host) checkOptions() error {
	o, err := h.Options()
	if err != nil {
		return err
	}
	own, _ := filepath.Abs(o.DataDir)
	given, _ := filepath.Abs(h.CoordDir)
	if own != given {
		return fmt.Errorf("COORD_DIR in site.sh must be the data-dir of %s, %s", h.CoordFile, o.DataDir)
	}
	if !o.PortableSessions {
		fmt.Fprintf(&h.Text, "warning: %s lacks zk-portable-sessions, so sessions that clients open there will expire on the way back\n", h.Name)
	}
	return nil
}

func (h *Host) checkCoordStarts() error {
	text, err := as(coordUser, command{"coord", "check-config", h.CoordFile}).run(nil, nil)
	for line := range strings.Lines(text + "\n") {
		irrelevant := strings.Contains(line, "may not create a cluster") // the move restores one
		if strings.HasPrefix(line, "warning") && !irrelevant && err == nil {
			h.Text.WriteString(line)
		}
	}
	return err
}

// checkZooKeeperStops returns an error if stopping the unit would have no effect, or more than that.
func (h *Host) checkZooKeeperStops() error {
	if err := firstError(func() error { return checkUsable(h.ZooUnit) }, func() error { return checkAlone(h.ZooUnit) }); err != nil {
		return err
	}
	exited, err := hasExited(h.ZooUnit)
	s, _ := zkmove.Ask(context.Background(), h.ClientPort, h.TLS)
	if (s.Name == "zookeeper" || h.leads()) && (exited || !isActive(h.ZooUnit)) {
		return fmt.Errorf("ZooKeeper serves, but the unit %s hasn't started it\n"+
			"next: correct ZOO_UNIT in site.sh, or stop this server and start it with systemctl restart %[1]s", h.ZooUnit)
	}
	return err
}

var (
	remark     = lazy.Regexp(`(?m)^\s*(#|//).*$`)
	jaasFlag   = lazy.Regexp(`java\.security\.auth\.login\.config=+(/[^\s"']*)`)
	jaasServer = lazy.Regexp(`(?ms)^\s*Server.*?};`)
	jaasKeytab = lazy.Regexp(`keyTab\s*=\s*"(/[^"]*)"`)
)

// checkLogins returns an error if ZooKeeper couldn't read its JAAS file or its keytab, which coord's user may have got.
func (h *Host) checkLogins() error {
	settings, _ := systemctl("cat", h.ZooUnit).run(nil, nil) // each of these places may be missing
	conf := filepath.Dir(h.ZooCfg)
	for _, name := range []string{"/etc/default/" + h.ZooUnit, conf + "/environment", conf + "/java.env", conf + "/zookeeper-env.sh"} {
		raw, _ := os.ReadFile(name)
		settings += "\n" + string(raw)
	}
	for _, name := range loginFiles(settings) {
		if as(h.ZooUser, command{"test", "-r", name}).quiet() != nil {
			return fmt.Errorf("ZooKeeper's user %s can't read %s, which ZooKeeper needs for SASL", h.ZooUser, name)
		}
	}
	return nil
}

// loginFiles returns the JAAS files that flags of Java name, and the keytabs of their servers. It leaves out paths with variables.
func loginFiles(settings string) (names []string) {
	for _, flag := range jaasFlag().FindAllStringSubmatch(remark().ReplaceAllString(settings, ""), -1) {
		if strings.ContainsAny(flag[1], "$%") {
			continue
		}
		names = append(names, flag[1])
		raw, _ := os.ReadFile(flag[1]) // the caller finds that the user can't read it either
		for _, keytab := range jaasKeytab().FindAllStringSubmatch(jaasServer().FindString(remark().ReplaceAllString(string(raw), "")), -1) {
			if !strings.Contains(keytab[1], "$") {
				names = append(names, keytab[1])
			}
		}
	}
	return names
}
