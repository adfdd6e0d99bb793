package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/dns"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/health/platform"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/server/spool"
	"github.com/coord-kv/coord/watch"
)

// Member describes one member of this process.
type Member struct {
	Name, Dir string
	Memory    bool          // it keeps all data in memory
	Listen    string        // address for clients
	DNS       string        // address for DNS; "" for none
	ZooKeeper net.Listener  // for ZooKeeper's clients without TLS; may be nil
	Peers     net.Listener  // for other members; nil if there are none
	Cluster   []peer.Member // all members

	// A test that has its own network and disks sets these. Each may be nil.
	Clients    net.Listener // replaces Listen
	Admin      net.Listener // replaces the administration socket of a member in memory
	DNSSockets dns.Sockets
	Adjust     func(*member.Config) // is called before the member is opened

	plain string       // second address for clients, without TLS; "" for none
	certs *certs.Store // nil without TLS

	zkListen   string // where to listen for ZooKeeper's clients, unless ZooKeeper is set; "" for nowhere
	conditions *condition.List
}

// configured returns the member that the options describe.
func (s *server) configured() (m Member, err error) {
	o := s.Options
	m = Member{Name: o.Name, Dir: o.DataDir, Listen: o.Listen, DNS: o.DNSListen, Cluster: o.Members(), zkListen: o.ZooKeeper.Listen}
	if o.TLSDir != "" {
		if m.certs, err = certs.Open(o.TLSDir, o.Name, s.Log); err != nil {
			return m, &FileError{"tls-dir", err}
		}
		m.plain = o.PlainListen
	}
	if len(m.Cluster) > 1 {
		if m.Peers, err = listenPatiently(o.PeerListen); err != nil {
			return m, fmt.Errorf("couldn't listen for other members: %w", err)
		}
	}
	return m, nil
}

// listen returns the listener for clients.
func (m Member) listen() (net.Listener, error) {
	if m.Clients != nil {
		return m.Clients, nil
	}
	return listenPatiently(m.Listen)
}

// running is a member with its front ends.
type running struct {
	member   *member.Member
	frontend *frontend.Frontend
	http     *api.Server
	listener net.Listener
	dns      *dns.Server    // nil if there is none
	zk       *zooKeeperPort // nil if it is off
	plain    net.Listener   // nil without plain-listen
	admin    net.Listener   // nil if there is no administration socket
	certs    *certs.Store   // nil without TLS

	backups *backup.Schedule // nil without backup-dir
	next    *nextStart
}

// examine updates the conditions that come from files.
func (r *running) examine(ctx context.Context) {
	r.next.update(ctx)
	if r.backups != nil {
		ctx, cancel := context.WithTimeout(ctx, examineTimeout)
		defer cancel()
		r.backups.Verify(ctx)
	}
}

func (r *running) serve(ctx context.Context) error {
	if r.certs != nil {
		return r.http.ServeTLS(ctx, r.listener, r.certs.HTTPS())
	}
	return r.http.Serve(ctx, r.listener)
}

// reload opens the files again that an operator may have replaced. It is called on SIGHUP.
func (r *running) reload(ctx context.Context) {
	if r.certs != nil {
		r.certs.Reload()
	}
	if r.zk != nil {
		r.zk.load() // the next check reports an error
	}
	r.next.update(ctx)
}

func (s *server) logOf(spec Member) *slog.Logger {
	if len(s.Members) > 1 {
		return s.Log.With("member", spec.Name)
	}
	return s.Log
}

// newMetrics returns the metrics of a member, with those of its process.
func (s *server) newMetrics() *metrics.Metrics {
	m := metrics.New()
	m.ObserveDroppedLines("member", func() uint64 { return s.Spool.Dropped(spool.Log) })
	m.ObserveDroppedLines("audit", func() uint64 { return s.Spool.Dropped(spool.Audit) })
	if !s.Guest {
		m.Registry().MustRegister(metrics.Process()...)
	}
	return m
}

func (s *server) open(spec Member) (*running, error) {
	ln, err := spec.listen()
	if err != nil {
		return nil, fmt.Errorf("couldn't listen for clients: %w", err)
	}
	log, metrics := s.logOf(spec), s.newMetrics()
	m, err := member.Open(s.memberConfig(spec, log, metrics))
	if err != nil {
		ln.Close()
		return nil, err
	}
	r := &running{member: m, listener: ln, admin: spec.Admin, certs: spec.certs, backups: s.backupSchedule(spec, m, metrics)}
	r.next = &nextStart{conditions: spec.conditions, running: s.optionsOf(spec), member: m, asked: make(chan chan struct{})}
	r.next.noSocket.List = spec.conditions
	if !s.Development {
		checkStorage(r.next.running, spec.conditions)
		r.next.public = r.next.running.PublicAddress()
	}
	c := api.Config{
		Backend: m, Name: spec.Name, Version: s.Version, Logger: log, Metrics: metrics,
		AllowedHosts: s.Options.AllowHosts, AllowedOrigins: s.Options.AllowOrigins, Super: s.Options.Super, Limits: s.Options.Limits,
		Settings: s.settings(spec, m.JournalBytes()), Audit: s.Audit, AuditWrites: s.Options.Audit == "writes", Development: s.Development, Lab: s.Lab,
		AllowsHost: func(name string) bool { return spec.certs != nil && spec.certs.Covers(name) },
		NoFastPath: !s.Options.FastHTTP, Examine: r.examine, Platform: platform.Current(),
		Networked: r.next.running.NetworkAddress() != "",
	}
	if dir, err := filepath.Abs(spec.Dir); err == nil && !spec.Memory { // otherwise repairs name no path
		c.AdminSocket = filepath.Join(dir, storage.AdminSocket)
	}
	c.Guard = api.NewGuard(c) // for all front ends, so that a client has one share whatever protocols it uses
	r.frontend = c.Guard.Frontend()
	r.frontend.ReportRefusals(spec.conditions)
	for _, option := range s.loaded.BeyondBudget() { // a max-connections that limitConns has lowered stays within the budget
		r.frontend.Exempt(option)
	}
	if r.http, err = api.New(c); err != nil {
		ln.Close()
		return nil, errors.Join(err, m.Close())
	}
	if r.zk, err = s.zooKeeperPort(spec); err != nil {
		r.close()
		return nil, err
	} else if r.zk != nil {
		r.zk.attach(m, spec, s.Options, c)
	}
	if !spec.Memory {
		if r.next.socket, err = listenAdmin(spec.Dir); err == nil {
			r.admin = r.next.socket
		} else if !s.Development {
			spec.conditions.Set(condition.NoAdminSocket, "", err)
		}
	}
	if spec.plain != "" {
		if r.plain, err = Listen(spec.plain); err != nil {
			r.close()
			return nil, fmt.Errorf("couldn't listen for clients without TLS: %w", err)
		}
	}
	if spec.DNS != "" {
		cfg := dns.Config{Source: m, Logger: log, Observe: metrics.DNSQueryDone, Sockets: spec.DNSSockets}
		if !s.Options.DNSStale {
			cfg.Stale = c.Guard.Frontend().Stale
		}
		r.dns, err = dns.Listen(spec.DNS, cfg)
		if err != nil {
			r.close()
			return nil, err
		}
	}
	return r, nil
}

// optionsOf returns the options of a member. coord dev sets some of them itself.
func (s *server) optionsOf(spec Member) *config.Config {
	c := *s.Options
	c.Name = spec.Name
	c.DataDir = spec.Dir
	c.Listen = spec.Listen
	c.DNSListen = spec.DNS
	if spec.ZooKeeper != nil && s.Development {
		c.ZooKeeper.Listen = spec.ZooKeeper.Addr().String()
	}
	if len(spec.Cluster) > 1 {
		c.Cluster = spec.Cluster
	}
	if spec.Memory {
		c.DataDir = ""
	}
	return &c
}

// settings returns the options of a member, for clients.
func (s *server) settings(spec Member, journalBytes int64) []api.Setting {
	given, all := s.Options.Effective(), s.optionsOf(spec).Effective()
	for i := range all {
		if all[i].Value != given[i].Value {
			all[i].From = "coord dev"
		}
		if all[i].Name == "journal-size" && s.Options.JournalBytes < 0 {
			all[i].Value, all[i].From = units.FormatSize(journalBytes), "data directory"
		}
	}
	return all
}

func (s *server) memberConfig(spec Member, log *slog.Logger, metrics *metrics.Metrics) member.Config {
	c := member.Config{
		Name: spec.Name, Dir: spec.Dir, Memory: spec.Memory, Members: spec.Cluster, Listener: spec.Peers,
		Logger: log, Conditions: spec.conditions, Observe: metrics, History: s.historyLimits(), AcceptCutTail: s.Options.AcceptCutTail,
		JoinOnly: func() error { return s.joinOnly(spec) }, JournalBytes: s.Options.JournalBytes, OldStateBytes: s.oldStateBytes(),
		Replica: replica.Config{
			Tick: s.Options.Tick, ElectionTicks: s.Options.ElectionTicks(), MinFreeSpace: s.Options.SpaceMark, RequestTimeout: s.Options.Limits.RequestTimeout,
			RaiseAfter: s.Options.RaiseLevelAfter, MaxData: s.maxData(), PreferredLeaders: s.Options.PreferredLeaders,
			SharedOptions: s.Options.SharedOptions(),
		},
		TLS:  peer.TLS{Certs: spec.certs, Optional: s.Options.PlainPeers()},
		Disk: storage.Options{SegmentBytes: s.Options.SegmentBytes},
	}
	if s.Options.AdminTokenFile != "" {
		c.AdminToken = s.adminToken
	}
	if s.Options.AutoReplace {
		c.ReplaceAfter = s.Options.AutoReplaceAfter
	}
	if spec.Memory {
		c.Replica.MinFreeSpace = 0
	}
	if spec.Adjust != nil {
		spec.Adjust(&c)
	}
	return c
}

// maxData returns the maximum size of the state for each member. Members in one process share its memory.
func (s *server) maxData() int64 {
	return cmp.Or(s.Options.MaxData, s.budget().MaxData()/int64(len(s.Members)))
}

func (s *server) historyLimits() watch.Limits {
	l := s.Options.History
	l.MemoryBytes = int(s.budget().History / 2)
	return l
}

// oldStateBytes returns how much of an old state fits beside one of the maximum size. It is at least 1, because 0 is no limit.
func (s *server) oldStateBytes() int64 {
	b := budget.Of(s.budget().Memory) // a higher max-data leaves less room
	return max((b.Data+b.OldStates)/int64(len(s.Members))-s.maxData(), 1)
}

func closeAll(listeners ...net.Listener) {
	for _, ln := range listeners {
		if ln != nil {
			ln.Close()
		}
	}
}

func (r *running) close() {
	closeAll(r.listener, r.plain, r.admin)
	r.next.socket.remove()
	r.zk.close()
	if r.dns != nil {
		r.dns.Close()
	}
	r.member.Close()
}

// backupSchedule returns the schedule of a member, or nil without backup-dir.
func (s *server) backupSchedule(spec Member, member backup.Source, metrics *metrics.Metrics) *backup.Schedule {
	if s.Options.BackupDir == "" {
		return nil
	}
	schedule := &backup.Schedule{
		Source: member, Dir: s.Options.BackupDir, Every: s.Options.BackupEvery, Keep: s.Options.BackupKeep,
		DataDir: s.Options.DataDir, MinFree: s.Options.SpaceMark, Log: s.Log, Conditions: spec.conditions,
	}
	metrics.ObserveBackups(schedule.Newest)
	return schedule
}
