package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/server/config"
)

// nextStartInterval is the time between two runs of the checks of a start.
const nextStartInterval = 5 * time.Second

// nextStart repeats those checks of a start whose result can change while the member runs.
type nextStart struct {
	conditions *condition.List
	checks     map[string]func() error // by the option that names the files
}

func (s *server) nextStart(spec Member) nextStart {
	checks := map[string]func() error{}
	if !spec.Memory {
		checks["data-dir"] = func() error { return storage.CheckDir(vfs.OS(), spec.Dir) }
	}
	if spec.certs != nil {
		checks["tls-dir"] = spec.certs.Check
	}
	if file := s.Options.File; file != "" {
		overridden := mistakesIn(file) // flags or variables correct these, or the member wouldn't have started
		checks["config"] = func() error {
			if where := mistakesIn(file); where != "" && where != overridden {
				return fmt.Errorf("the file is invalid or missing (%s); coord check-config names the mistakes", where)
			}
			return nil
		}
	}
	if file := s.Options.AuditLog; file != "" && s.Options.Audit != "off" {
		checks["audit-log"] = func() error { return canAppend(file) }
	}
	if z := s.Options.ZooKeeper; z.Listen+z.TLSListen != "" {
		checks["zk-sasl-users"] = func() error { _, err := readSASLUsers(z.SASLUsers); return err }
		checks["zk-client-ca"] = func() error { _, err := readClientCAs(z.ClientCA); return err }
	}
	return nextStart{spec.conditions, checks}
}

// mistakesIn returns the places of the mistakes in a configuration file. Their texts could quote a secret.
func mistakesIn(file string) string {
	var places []string
	_, err := config.CheckFile(file)
	if e, ok := errors.AsType[*config.Error](err); ok {
		for _, m := range e.Mistakes {
			places = append(places, m.Where)
		}
	}
	return strings.Join(places, ", ")
}

// canAppend returns an error if a file can't be opened for writing, or its directory is missing. It creates nothing,
// because logrotate may be about to, and it opens only regular files, because a pipe could block.
func canAppend(file string) error {
	info, err := os.Stat(file)
	if errors.Is(err, os.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(file))
		return err
	}
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

func (n nextStart) check() {
	for option, check := range n.checks {
		n.conditions.Set(condition.NextStart, option, check())
	}
}

// run checks until ctx ends.
func (n nextStart) run(ctx context.Context) {
	for tick := time.Tick(nextStartInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			n.check()
		}
	}
}
