package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/op"
)

// A standby leaves the ZooKeeper port to ZooKeeper until it opens. But a member finds out that it belongs to a standby only when it
// has caught up, and other members should answer four-letter words before that. So a member binds the port at its start if that is
// free, and a mark in the data directory keeps a standby from doing so again: after a reboot, it would be faster than ZooKeeper.

// standbyInterval is the precision with which a member notices the opening, and that the port is free.
const standbyInterval = 20 * time.Millisecond

func standbyMark(spec Member) string { return filepath.Join(spec.Dir, storage.StandbyMark) }

func wasStandby(spec Member) bool {
	_, err := os.Stat(standbyMark(spec))
	return err == nil && !spec.Memory
}

// checkFence keeps a member from starting while ZooKeeper has the data.
func checkFence(dir string) error {
	name := filepath.Join(dir, zkmove.MemberFence)
	if _, err := os.Stat(name); err != nil || dir == "" { // storage reports a directory that can't be read
		return nil
	}
	return &storage.RefusedError{Path: name, Problem: "move.sh has fenced this member, because ZooKeeper may have later writes",
		Remedy: "let move.sh start the service that has the data; to use coord apart from ZooKeeper, remove this directory"}
}

func joinMark(spec Member) string { return filepath.Join(spec.Dir, zkmove.JoinMark) }

// mustJoin reports whether another member has ZooKeeper's data, so that a new cluster would be the wrong one.
func mustJoin(spec Member) bool {
	_, err := os.Stat(joinMark(spec))
	return err == nil && !spec.Memory
}

// keepMark creates the mark unless it exists. It leaves a directory alone that isn't the member's own at the moment.
func (r *running) keepMark(spec Member) {
	if spec.Memory || wasStandby(spec) {
		return
	}
	if inPlace, _ := r.member.Whereabouts(); !inPlace {
		return
	}
	err := os.WriteFile(standbyMark(spec), nil, 0o600)
	if err == nil {
		err = vfs.OS().SyncDir(spec.Dir)
	}
	reportMark(spec, err)
}

// reportMark takes the result of a change of the mark.
func reportMark(spec Member, err error) {
	if err != nil {
		err = fmt.Errorf("couldn't record whether it may bind the ZooKeeper port: %w", err)
	}
	spec.conditions.Set(condition.NextStart, storage.StandbyMark, err)
}

// serveZooKeeper serves ZooKeeper's clients until ctx ends, except while the cluster is a standby. It returns an error if another
// process has the port of a cluster that never was one.
func (r *running) serveZooKeeper(ctx context.Context, spec Member, log *slog.Logger) error {
	early, release := context.WithCancel(ctx)
	defer release()
	wait := r.zk.serve(early)
	defer func() { wait() }()
	var v *fsm.View
	current := func() bool {
		v, _, _, _ = r.member.ViewNow(op.ReadOptions{Level: op.Sequential})
		return v != nil
	}
	if !poll(ctx, current) {
		return nil
	}
	if mustJoin(spec) {
		if err := os.Remove(joinMark(spec)); err != nil { // it has no effect while the directory has data
			log.Warn("couldn't remove the mark of a member that waits to join", "error", err)
		}
	}
	if v.IsStandby() {
		release()
		wait()
		r.zk.close()
		spec.conditions.Clear(condition.ZooKeeperPortTaken, "")
		var checked time.Time
		opened := func() bool {
			if !current() {
				return false
			}
			if time.Since(checked) > time.Second { // ZooKeeper's clients go on to change ACLs, and the mark may be deleted
				r.keepMark(spec)
				spec.conditions.Set(condition.StandbyWithoutPort, "", r.zk.canServe(v))
				checked = time.Now()
			}
			return !v.IsStandby()
		}
		if !poll(ctx, opened) {
			return nil
		}
		spec.conditions.Clear(condition.StandbyWithoutPort, "")
	}
	err := os.Remove(standbyMark(spec))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	reportMark(spec, err)
	if r.zk == nil || r.zk.isBound() {
		return nil
	}
	// A server of ZooKeeper that the opening didn't need may still have the port.
	mayWait := v.Standby(0) != nil
	poll(ctx, func() bool {
		err = r.zk.listen()
		spec.conditions.Set(condition.ZooKeeperPortTaken, "", err)
		return err == nil || !mayWait
	})
	if !mayWait && err != nil {
		return err
	}
	wait = r.zk.serve(ctx)
	return nil
}

// canServe returns an error if the clients that have written a state couldn't use the port. p may be nil.
func (p *zooKeeperPort) canServe(v *fsm.View) error {
	switch {
	case p == nil:
		return errors.New("it has neither zk-listen nor zk-tls-listen")
	case p.options.Keytab+p.options.SASLUsers != "":
		return nil
	}
	found := false
	for range v.WithACL(func(list []op.ACL) bool {
		found = found || zkmove.NamesSASL(list)
		return false // which saves the walk through the tree
	}) {
	}
	if found {
		return errors.New(zkmove.NoSASL)
	}
	return nil
}

// poll waits until done returns true, and reports whether that was before the end of ctx.
func poll(ctx context.Context, done func() bool) bool {
	for tick := time.Tick(standbyInterval); !done(); {
		select {
		case <-ctx.Done():
			return false
		case <-tick:
		}
	}
	return true
}
