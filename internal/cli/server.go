package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/front/audit"
	"github.com/coord-kv/coord/internal/front/dns"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/server/gcpace"
)

// server runs one or several members of a cluster in this process, with their front ends.
type server struct {
	log     *slog.Logger
	cfg     *config.Config // options for all members
	members []memberSpec
	audit   io.Writer    // of the audit log; nil for none
	dev     bool         // coord dev
	lab     http.Handler // may be nil
	ready   func()       // called when all front ends are listening; may be nil
}

// memberSpec describes one member.
type memberSpec struct {
	name, dir string
	memory    bool
	listen    string       // address for clients
	plain     string       // second address for clients, without TLS; "" for none
	certs     *certs.Store // nil without TLS
	dns       string       // address for DNS; "" for none
	peers     net.Listener // for other members; nil if there are none
	list      []peer.Member
}

// run serves until ctx ends. Then the front ends refuse new requests, the leadership is handed over, requests in
// progress are finished, and the members stop.
func (s *server) run(ctx context.Context) error {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	s.limitConns()
	var running []*running
	for _, spec := range s.members {
		r, err := s.open(spec)
		if err != nil {
			for _, r := range running {
				r.close()
			}
			return explain(err)
		}
		running = append(running, r)
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	g, life := errgroup.WithContext(life)
	g.Go(func() error { gcpace.Run(life); return nil })
	for _, r := range running {
		g.Go(func() error { return r.member.Run(life) })
		if r.backups != nil {
			g.Go(func() error { r.backups.Run(life); return nil })
		}
		g.Go(func() error { feedWatchdog(life, s.log, r.member.Ping); return nil })
		if r.certs != nil {
			g.Go(func() error { r.certs.Run(life); return nil })
		}
	}
	g.Go(func() error { s.reloadOn(life, hangups, running); return nil })
	g.Go(func() error {
		defer stop()
		return s.serveFrontends(ctx, life, running)
	})
	if s.ready != nil {
		s.ready()
	}
	return explain(g.Wait())
}

// reloadOn reloads the members and reopens the audit log after each signal, until ctx ends.
func (s *server) reloadOn(ctx context.Context, signals <-chan os.Signal, all []*running) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			for _, r := range all {
				r.reload()
			}
			if file, ok := s.audit.(*audit.File); ok {
				if err := file.Open(); err != nil {
					s.log.Error("the old audit log stays in use", "error", err)
				}
			}
		}
	}
}

// limitConns reduces the number of connections, so that enough open files are left for the members themselves.
func (s *server) limitConns() {
	l := &s.cfg.Limits
	all := 2 * cmp.Or(l.Conns, api.DefaultLimits().Conns) // see api.Limits
	conns, why := maxConns(all, len(s.members), openFiles())
	if why == "" {
		return
	}
	level := slog.LevelInfo // no warning if the limit is only the default
	if l.Conns != api.DefaultLimits().Conns {
		level = slog.LevelWarn
	}
	s.log.Log(context.Background(), level, why)
	l.Conns = max(1, conns/2)
}

// serveFrontends serves clients until ctx ends. It also stops if a member fails, which ends life.
func (s *server) serveFrontends(ctx, life context.Context, all []*running) error {
	serving, stopServing := context.WithCancel(life)
	defer stopServing()
	var g errgroup.Group
	for _, r := range all {
		g.Go(func() error { return r.serve(serving) })
		if r.plain != nil {
			g.Go(func() error { return r.http.Serve(serving, r.plain) })
		}
		if r.admin != nil {
			g.Go(func() error { return r.http.ServeAdmin(serving, r.admin) })
		}
		if r.dns != nil {
			g.Go(func() error { return r.dns.Run(serving) })
		}
	}
	select {
	case <-ctx.Done():
	case <-life.Done():
	}
	for _, r := range all {
		r.http.StartDraining()
	}
	if len(all) == 1 && life.Err() == nil { // members of one process stop together, so no other one could take over
		s.handOver(life, all[0])
	}
	stopServing()
	return g.Wait()
}

func (s *server) handOver(ctx context.Context, r *running) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.HandOverTimeout)
	defer cancel()
	if err := r.member.HandOver(ctx); err != nil {
		s.log.Warn("stopping as leader", "error", err)
	}
}

// running is a member with its front ends.
type running struct {
	member   *member.Member
	http     *api.Server
	listener net.Listener
	dns      *dns.Server  // nil if there is none
	plain    net.Listener // nil without plain-listen
	admin    net.Listener // nil if there is no administration socket
	certs    *certs.Store // nil without TLS

	backups *backup.Schedule // nil without backup-dir
}

func (r *running) serve(ctx context.Context) error {
	if r.certs != nil {
		return r.http.ServeTLS(ctx, r.listener, r.certs.HTTPS())
	}
	return r.http.Serve(ctx, r.listener)
}

// reload opens the files again that an operator may have replaced. It is called on SIGHUP.
func (r *running) reload() {
	if r.certs != nil {
		r.certs.Reload()
	}
}

func (s *server) open(spec memberSpec) (*running, error) {
	ln, err := net.Listen("tcp", spec.listen)
	if err != nil {
		return nil, fmt.Errorf("couldn't listen for clients: %w", err)
	}
	log := s.log
	if len(s.members) > 1 {
		log = log.With("member", spec.name)
	}
	metrics := api.NewMetrics()
	m, err := member.Open(s.memberConfig(spec, log, metrics))
	if err != nil {
		ln.Close()
		return nil, err
	}
	front, err := api.New(api.Config{
		Backend: m, Name: spec.name, Version: buildVersion(), Logger: log, Metrics: metrics,
		AllowedHosts: s.cfg.AllowHosts, AllowedOrigins: s.cfg.AllowOrigins, Super: s.cfg.Super, Limits: s.cfg.Limits,
		Settings: s.settings(spec), Audit: s.audit, AuditWrites: s.cfg.Audit == "writes", Development: s.dev, Lab: s.lab,
		AllowsHost: func(name string) bool { return spec.certs != nil && spec.certs.Covers(name) },
	})
	if err != nil {
		ln.Close()
		return nil, errors.Join(err, m.Close())
	}
	r := &running{member: m, http: front, listener: ln, certs: spec.certs, backups: s.backupSchedule(m, metrics)}
	if !spec.memory {
		if r.admin, err = listenAdmin(spec.dir); err != nil && !s.dev {
			log.Warn("there is no administration socket", "error", err)
		}
	}
	if spec.plain != "" {
		if r.plain, err = net.Listen("tcp", spec.plain); err != nil {
			r.close()
			return nil, fmt.Errorf("couldn't listen for clients without TLS: %w", err)
		}
	}
	if spec.dns != "" {
		r.dns, err = dns.Listen(spec.dns, dns.Config{Source: m, Logger: log, Observe: metrics.DNSQueryDone})
		if err != nil {
			r.close()
			return nil, err
		}
	}
	return r, nil
}

// settings returns the options of a member, for clients. coord dev sets them itself.
func (s *server) settings(spec memberSpec) []api.Setting {
	c := *s.cfg
	c.Name, c.DataDir, c.Listen, c.DNSListen = spec.name, spec.dir, spec.listen, spec.dns
	if len(spec.list) > 1 {
		c.Cluster = spec.list
	}
	given, all := s.cfg.Effective(), c.Effective()
	for i := range all {
		if all[i].Value != given[i].Value {
			all[i].From = "coord dev"
		}
	}
	return all
}

func (s *server) memberConfig(spec memberSpec, log *slog.Logger, metrics *api.Metrics) member.Config {
	c := member.Config{
		Name: spec.name, Dir: spec.dir, Memory: spec.memory, Members: spec.list, Listener: spec.peers,
		Logger: log, Observe: metrics.Metrics, History: s.cfg.History, AcceptCutTail: s.cfg.AcceptCutTail,
		Replica: replica.Config{
			Tick: s.cfg.Tick, ElectionTicks: s.cfg.ElectionTicks(), MinFreeSpace: s.cfg.SpaceMark, RequestTimeout: s.cfg.Limits.RequestTimeout,
			RaiseAfter: s.cfg.RaiseLevelAfter, MaxData: s.maxData(),
		},
		TLS:  peer.TLS{Certs: spec.certs, Optional: s.cfg.PlainPeers()},
		Disk: storage.Options{SegmentBytes: s.cfg.SegmentBytes},
	}
	if s.cfg.AutoReplace {
		c.ReplaceAfter = s.cfg.AutoReplaceAfter
	}
	if spec.memory {
		c.Replica.MinFreeSpace = 0
	}
	return c
}

// maxData returns the maximum size of the state for each member. Members in one process share its memory.
func (s *server) maxData() int64 {
	return cmp.Or(s.cfg.MaxData, config.MaxDataOf(memory.Available())/int64(len(s.members)))
}

func (r *running) close() {
	for _, ln := range []net.Listener{r.listener, r.plain, r.admin} {
		if ln != nil {
			ln.Close()
		}
	}
	if r.dns != nil {
		r.dns.Close()
	}
	r.member.Close()
}

// explain adds the exit code and the next step to an error.
func explain(err error) error {
	var corrupt *storage.CorruptError
	var refused *storage.RefusedError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EADDRINUSE):
		return &exitError{code: exitOther, err: err, why: "another process listens there: stop it, or choose another port"}
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return &exitError{code: exitOther, err: err, why: "this machine has no such address: use one of its addresses, or :7070 for all interfaces"}
	case errors.Is(err, syscall.EACCES):
		return &exitError{code: exitOther, err: err, why: "this user lacks the permission: use a port above 1023, and a directory that the user can write to"}
	case errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ENOTDIR):
		return &exitError{code: exitOther, err: err, why: "the directory can't be created: check its path"}
	case errors.Is(err, syscall.EROFS):
		return &exitError{code: exitOther, err: err, why: "that file system is read-only: choose a directory on another one"}
	case errors.Is(err, storage.ErrDisk):
		return &exitError{code: exitDisk, err: err, why: "the member has stopped because the result of the write is unknown: check the disk, then start the member again"}
	case errors.As(err, &corrupt), errors.As(err, &refused):
		return &exitError{code: exitDamaged, err: err}
	}
	return &exitError{code: exitOther, err: err}
}
