package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/gcpace"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/server/spool"
	"github.com/coord-kv/coord/op"
)

// Config says what Run runs.
type Config struct {
	Options *config.Config // for all members
	Members []Member       // default: the one member that Options describe
	Version string         // of the program
	Log     *slog.Logger
	Audit   io.Writer    // gets the audit log, unless Options turn it off or name a file; may be nil
	Spool   *spool.Spool // that Log and Audit write to; may be nil

	Development bool         // see api.Config
	Lab         http.Handler // may be nil
	Ready       func()       // called when all front ends are listening; may be nil

	// Guest leaves the process as it is: its signals, its garbage collector and its limits. A test that runs several servers sets it.
	Guest bool
}

// FileError means that the files which an option names can't be used.
type FileError struct {
	Option string
	Err    error
}

func (e *FileError) Error() string { return e.Err.Error() }
func (e *FileError) Unwrap() error { return e.Err }

type server struct {
	Config
	loaded config.Config // Options before Run has adjusted them
}

// Run serves until ctx ends or a member fails. The package comment has the order in which it starts and stops the parts.
func Run(ctx context.Context, c Config) error {
	if err := checkFence(c.Options.DataDir); err != nil && len(c.Members) == 0 {
		return err
	}
	if err := checkFirstStart(c.Options); err != nil && len(c.Members) == 0 {
		return err
	}
	for loaded := *c.Options; ; *c.Options = loaded {
		err := (&server{Config: c, loaded: loaded}).runWatched(ctx)
		// Members that the caller has described can't start again, because their listeners are closed.
		if !errors.Is(err, member.ErrNoState) || len(c.Members) > 0 || ctx.Err() != nil {
			return err
		}
		c.Log.Warn("starting again with the old state, to get another snapshot; if this repeats, check the disk")
	}
}

func (s *server) runWatched(ctx context.Context) error {
	serve := func(life context.Context, endLife func()) error { return s.prepareAndRun(ctx, life, endLife) }
	if s.Guest { // its process goes on, so nothing may stay behind
		return serve(context.WithCancel(context.WithoutCancel(ctx)))
	}
	return stopWatch{s.Options.HandOverTimeout + s.Options.Limits.DrainTimeout, vfs.Finished.Load}.run(ctx, serve)
}

func (s *server) prepareAndRun(ctx, life context.Context, stop func()) error {
	defer stop()
	if !s.Guest {
		if err := enforceCoreLimit(); err != nil {
			s.Log.Warn("couldn't turn off core dumps", "error", err)
		}
		defer s.limitMemory()()
	}
	if len(s.Members) == 0 {
		awaitDirectory(ctx, s.Options.DataDir, s.Log)
		m, err := s.configured()
		if err != nil {
			return err
		}
		s.Members = []Member{m}
	}
	for i, m := range s.Members {
		s.Members[i].conditions = condition.NewList(s.logOf(m))
	}
	if warnings := s.Options.Warnings(op.DefaultLimits().SessionMin); len(warnings) > 0 {
		s.conditions().Raise(condition.Option, "", strings.Join(warnings, ". Also, "))
	}
	if s.Options.Audit == "off" {
		s.Audit = nil
	} else if s.Options.AuditLog != "" {
		file := &audit.File{Path: s.Options.AuditLog, Fallback: s.Audit, Conditions: s.conditions()}
		if err := file.Open(); err != nil {
			return &FileError{"audit-log", err}
		}
		defer file.Close()
		s.Audit = file
	}
	return s.run(ctx, life, stop)
}

// conditions returns the list for what concerns the whole process.
func (s *server) conditions() *condition.List { return s.Members[0].conditions }

// run serves clients until ctx ends, and then calls stop, which ends life and with it the members.
func (s *server) run(ctx, life context.Context, stop func()) error {
	hangups := make(chan os.Signal, 1)
	if !s.Guest {
		signal.Notify(hangups, syscall.SIGHUP)
		defer signal.Stop(hangups)
		s.limitConns()
	}
	var running []*running
	for _, spec := range s.Members {
		r, err := s.open(spec)
		if err != nil {
			for _, r := range running {
				r.close()
			}
			return err
		}
		running = append(running, r)
	}
	g, life := errgroup.WithContext(life)
	clients, clientsGone := context.WithCancel(context.WithoutCancel(ctx)) // outlasts a member that stops first
	defer clientsGone()
	if !s.Guest {
		g.Go(func() error { gcpace.Run(life, stateOf(running)); return nil })
		g.Go(func() error { watchMemory(life, running); return nil })
		for _, r := range running {
			g.Go(func() error { r.watchRoom(life, s.budget(), r.next.conditions); return nil })
		}
	}
	checking, stopChecking := context.WithCancel(life)
	defer stopChecking()
	for _, r := range running {
		g.Go(func() error { return r.member.Run(life) })
		g.Go(func() error { // this may wait for the disk, so the front ends don't wait for it
			r.next.run(checking)
			<-clients.Done()
			r.next.socket.remove()
			return nil
		})
		if r.backups != nil {
			g.Go(func() error { r.backups.Run(life); return nil })
		}
		g.Go(func() error { feedWatchdog(life, s.Log, r.member.Ping); return nil })
		if r.zk != nil {
			g.Go(func() error { r.zk.Run(clients); return nil })
		}
		if r.certs != nil {
			g.Go(func() error { r.certs.Run(life); return nil })
		}
	}
	if s.Spool != nil {
		g.Go(func() error { s.Spool.Watch(life, s.Log, s.conditions()); return nil })
	}
	g.Go(func() error { s.reloadOn(life, hangups, running); return nil })
	if len(running) == 1 { // members of one process keep each other's majority until the end
		g.Go(func() error { s.stopIfIsolated(ctx, life, running[0], stop); return nil })
	}
	g.Go(func() error {
		defer stop()
		defer clientsGone()
		return s.serveFrontends(ctx, life, running, stopChecking)
	})
	s.announce()
	return g.Wait()
}

func (s *server) announce() {
	if s.Ready != nil {
		s.Ready()
	}
	if err := notifySystemd(systemdReady); err != nil {
		s.Log.Warn("couldn't tell systemd that the service is ready", "error", err)
	}
}

// reloadOn reloads the members and reopens the audit log after each signal, until ctx ends.
func (s *server) reloadOn(ctx context.Context, signals <-chan os.Signal, all []*running) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			for _, r := range all {
				r.reload(ctx)
			}
			s.logEdits()
			if file, ok := s.Audit.(*audit.File); ok {
				s.conditions().Set(condition.AuditLog, "SIGHUP", file.Open())
			}
		}
	}
}

// logEdits names the options that were changed in the file, because an operator may expect SIGHUP to apply them.
func (s *server) logEdits() {
	if edited, _ := s.loaded.Edited(); len(edited) > 0 { // next-start reports an error
		s.Log.Warn("changed options take effect only after a restart; SIGHUP reloads only the files that options name", "options", strings.Join(edited, ","))
	}
}

// serveFrontends serves clients until ctx ends. It also stops if a member fails, which ends life.
func (s *server) serveFrontends(ctx, life context.Context, all []*running, stopChecking func()) error {
	serving, stopServing := context.WithCancel(life)
	defer stopServing()
	var g errgroup.Group
	for i, r := range all {
		g.Go(func() error { return r.serve(serving) })
		if r.plain != nil {
			g.Go(func() error { return r.http.Serve(serving, r.plain) })
		}
		if r.admin != nil {
			g.Go(func() error { return r.http.ServeAdmin(serving, r.admin) })
		}
		g.Go(func() error {
			err := r.serveZooKeeper(serving, s.Members[i], s.Log)
			if err != nil {
				stopServing()
			}
			return err
		})
		if r.dns != nil {
			g.Go(func() error { return r.dns.Run(serving) })
		}
	}
	select {
	case <-ctx.Done():
	case <-serving.Done():
	}
	stopChecking()
	for _, r := range all {
		r.member.BeginStop()
		r.http.StartDraining()
	}
	if len(all) == 1 && life.Err() == nil { // members of one process stop together, so no other one could take over
		s.handOver(life, all[0])
	}
	stopServing()
	return g.Wait()
}

// stopIfIsolated stops a member that drains without a majority. Its requests in progress then fail at once. Otherwise they
// would delay the stop until their timeout, and fail too.
func (s *server) stopIfIsolated(ctx, life context.Context, r *running, stop func()) {
	select {
	case <-ctx.Done():
	case <-life.Done():
	}
	if r.member.AwaitIsolation(life) {
		s.Log.Info("stopping without waiting for requests, because this member reaches no majority")
		stop()
	}
}

func (s *server) handOver(ctx context.Context, r *running) {
	ctx, cancel := context.WithTimeout(ctx, s.Options.HandOverTimeout)
	defer cancel()
	if err := r.member.HandOver(ctx); err != nil {
		s.Log.Warn("couldn't hand over leadership before stopping, so writes wait for an election", "error", err)
	}
}
