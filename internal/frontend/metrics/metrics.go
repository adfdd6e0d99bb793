// Package metrics has the Prometheus metrics of one member.
//
// Metrics of what happens (requests, syncs, lock grants) are counters and histograms that the member and its front ends
// update. Metrics of the current state (nodes, sessions, positions in the log) are read from the member at each scrape.
// The member that has received a request counts its events; the leader counts expired sessions and the locks lost with them.
// A watch is a cursor into the history, so it has no queue to measure. The state's file has no fragmentation.
//
// Guarantees: label values come from closed sets, never from a path, a session or anything else that a client chooses. So
// the number of series is limited. Names, types and labels don't change, because dashboards and alerts depend on them:
// api/testdata/metrics.txt lists them.
package metrics

import (
	"errors"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Metrics are the metrics of one member, in a registry of their own. The methods may be called concurrently and take about a
// hundred nanoseconds.
type Metrics struct {
	registry *prometheus.Registry

	requests    *prometheus.CounterVec
	durations   *prometheus.HistogramVec
	inFlight    *prometheus.GaugeVec
	rejected    *prometheus.CounterVec
	reads       *prometheus.CounterVec
	staleness   *prometheus.HistogramVec
	connections *prometheus.GaugeVec
	byTLS       *prometheus.GaugeVec
	disconnects *prometheus.CounterVec

	watches       *prometheus.GaugeVec
	watchEvents   *prometheus.CounterVec
	slowConsumers prometheus.Counter
	historyLost   prometheus.Counter
	resumes       *prometheus.CounterVec

	commits    prometheus.Observer
	repairs    prometheus.Counter
	roundTrips *prometheus.HistogramVec
	heartbeats prometheus.Observer
	locks      lockCounters
	expiries   expiryCounters
	applied    appliedTimes
	deliveries prometheus.Observer

	// The series that every request needs.
	requestBuffer   *buffer[requestKey]
	eventSeries     *series[op.EventType, prometheus.Counter]
	inFlightSeries  *series[Transport, prometheus.Gauge]
	readBuffer      *buffer[readKey]
	proposalBuffer  *buffer[op.Outcome]
	anonymousBuffer *buffer[struct{}]

	fenced       prometheus.Counter
	authFailures *prometheus.CounterVec
	anonymous    prometheus.Counter
	dnsQueries   *prometheus.CounterVec

	syncs         prometheus.Observer
	proposals     *prometheus.CounterVec
	proposalTimes prometheus.Observer
	readRounds    prometheus.Observer
	snapshots     *prometheus.CounterVec
	snapshotTimes *prometheus.HistogramVec

	// For coord doctor.
	hot, writers        frequent
	allSyncs, slowSyncs atomic.Int64
	newestBackup        atomic.Pointer[func() int64]
}

// Transport is the protocol of a request.
type Transport string

// The transports.
const (
	HTTP      Transport = "http"
	WebSocket Transport = "ws"
	ZooKeeper Transport = "zk"
)

// New returns metrics in a new registry.
func New() *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	m.hot.period, m.writers.period = hotPeriod, writerPeriod
	m.makeRequests()
	m.makeWatches()
	m.makeLocks()
	m.makeExpiries()
	m.makeMember()
	m.makeSeries()
	return m
}

// Registry returns the registry, for further collectors of the same member and for serving /metrics.
func (m *Metrics) Registry() *prometheus.Registry { return m.registry }

// Buckets are in seconds. They are for servers that don't read native histograms, which are finer.
var (
	requestBuckets = []float64{.0005, .001, .005, .025, .1, .5, 2.5, 10}
	slackBuckets   = []float64{.1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300}
	holdBuckets    = []float64{.001, .01, .1, .5, 1, 5, 15, 60, 300, 1800, 7200}
	diskBuckets    = []float64{.0001, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, 1, 5}
	longBuckets    = []float64{.01, .1, .5, 1, 2.5, 5, 10, 30, 60, 300}
)

func (m *Metrics) makeRequests() {
	m.requests = m.counters("requests_total", "Requests by transport, operation and result code.", "transport", "op", "code")
	m.durations = m.histograms("request_duration_seconds", "Request latency, long-poll wait excluded.", requestBuckets, "transport", "op")
	m.inFlight = m.gauges("requests_in_flight", "Requests being served.", "transport")
	m.rejected = preset(m.counters("requests_rejected_total", "Requests refused before work.", "reason"), "overload", "connections", "draining")
	m.reads = m.counters("reads_total", "Reads by effective consistency and by who served them.", "consistency", "served_by")
	m.staleness = m.histograms("read_staleness_seconds", "Upper bound of staleness of served reads.", requestBuckets, "consistency")
	m.connections = m.gauges("connections", "Open client connections.", "transport")
	for _, t := range []Transport{HTTP, WebSocket} {
		m.inFlight.WithLabelValues(string(t))
		m.connections.WithLabelValues(string(t))
	}
	m.byTLS = m.gauges("client_connections", "Open client connections, by whether they use TLS (yes or no).", "tls")
	m.AddConnections(false, 0)
	m.AddConnections(true, 0)
	m.disconnects = m.counters("zookeeper_disconnects_total", "Connections of the ZooKeeper port that have ended or were refused, by reason.", "reason")
	m.fenced = m.counter("fencing_rejections_total", "Writes refused because their fencing token was stale.")
	m.authFailures = preset(m.counters("auth_failures_total", "Authentication and authorization failures.", "reason"),
		"bad_credentials", "bad_session_secret", "bad_hello", "denied")
	m.anonymous = m.counter("anonymous_requests_total", "Requests without a token or client certificate, except those that need none.")
	m.dnsQueries = m.counters("dns_queries_total", "DNS queries by type and result.", "type", "result")
}

func (m *Metrics) makeWatches() {
	m.watches = m.gauges("watches", "Active watches.", "kind")
	m.watchEvents = preset(m.counters("watch_events_total", "Events delivered to watchers.", "type"), "created", "changed", "deleted", "acl_changed")
	m.slowConsumers = m.counter("watch_slow_consumers_total", "Watches cut off because the client could not keep up.")
	m.historyLost = m.counter("watch_history_lost_total", "Chunks of events that didn't reach the disk in time, and were deleted with all older ones.")
	m.resumes = preset(m.counters("watch_resumes_total", "Watch resumes by result.", "result"), "replayed", "current", "history_gone")
	m.deliveries = m.histogram("watch_delivery_duration_seconds", "Time from apply to the event being written to the client's socket, of watches that follow.", requestBuckets)
}

func (m *Metrics) makeMember() {
	m.syncs = m.histogram("wal_fsync_duration_seconds", "WAL fsync latency.", diskBuckets)
	m.proposals = preset(m.counters("raft_proposals_total", "Proposals by result.", "result"), "decided", "refused", "unknown")
	m.proposalTimes = m.histogram("raft_proposal_duration_seconds", "Time from propose to applied on this member.", diskBuckets)
	m.readRounds = m.histogram("raft_read_index_duration_seconds", "Time to confirm a linearizable read point.", diskBuckets)
	m.snapshots = m.counters("raft_snapshots_total", "Snapshots created, sent and received.", "op", "result")
	m.commits = m.histogram("store_commit_duration_seconds", "Latency of a durable change of the manifest, such as a new checkpoint.", diskBuckets)
	m.repairs = m.counter("store_repairs_total", "Repairs of a lost or damaged file, or after a failed write.")
	m.roundTrips = m.histograms("raft_peer_round_trip_seconds", "Round trip time to a peer.", diskBuckets, "peer")
	m.heartbeats = m.histogram("session_heartbeat_slack_seconds", "Time left before expiry when a heartbeat arrived, on the leader; small is dangerous.", slackBuckets)
	m.snapshotTimes = m.histograms("raft_snapshot_duration_seconds", "Snapshot duration.", longBuckets, "op")
	for _, what := range []string{"create", "send", "receive"} {
		m.snapshotTimes.WithLabelValues(what)
		m.snapshots.WithLabelValues(what, "ok")
		m.snapshots.WithLabelValues(what, "error")
	}
}

func (m *Metrics) counters(name, help string, labels ...string) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "coord", Name: name, Help: help}, labels)
	m.registry.MustRegister(flushed{v, m})
	return v
}

// preset creates the series of these label values before anything is counted: Prometheus sees no increase in the first value
// of a series.
func preset(v *prometheus.CounterVec, values ...string) *prometheus.CounterVec {
	for _, value := range values {
		v.WithLabelValues(value)
	}
	return v
}

func (m *Metrics) counter(name, help string) prometheus.Counter {
	return m.counters(name, help).WithLabelValues()
}

func (m *Metrics) gauges(name, help string, labels ...string) *prometheus.GaugeVec {
	v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "coord", Name: name, Help: help}, labels)
	m.registry.MustRegister(flushed{v, m})
	return v
}

func (m *Metrics) histograms(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	v := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "coord", Name: name, Help: help, Buckets: buckets,
		NativeHistogramBucketFactor: 1.2, NativeHistogramMaxBucketNumber: 100,
	}, labels)
	m.registry.MustRegister(flushed{v, m})
	return v
}

func (m *Metrics) histogram(name, help string, buckets []float64) prometheus.Observer {
	return m.histograms(name, help, buckets).WithLabelValues()
}

// RequestBegan counts a request as in progress until RequestEnded.
func (m *Metrics) RequestBegan(t Transport) { m.inFlightSeries.of(t).Inc() }

// RequestEnded is the counterpart of RequestBegan.
func (m *Metrics) RequestEnded(t Transport) { m.inFlightSeries.of(t).Dec() }

// RequestDone counts a request of a front end. The verb must come from a closed set. d excludes the time that the client
// asked to wait.
func (m *Metrics) RequestDone(t Transport, verb string, code op.Code, d time.Duration) {
	m.requestBuffer.add(requestKey{t, verb, code}, max(0, d))
	switch code {
	case op.StaleToken:
		if verb != op.VerbHolder.String() && verb != op.VerbTerm.String() { // these only ask whether a token is current
			m.FencingRejected()
		}
	case op.Draining:
		m.Rejected("draining")
	case op.Denied:
		m.AuthFailed("denied")
	}
}

// Rejected counts a request or connection that was refused before any work: because of "overload", "connections" or
// "draining".
func (m *Metrics) Rejected(reason string) { m.rejected.WithLabelValues(reason).Inc() }

// FencingRejected counts a write that was refused because of its fencing token.
func (m *Metrics) FencingRejected() { m.fenced.Inc() }

// AnonymousRequest counts a request without an account or a client certificate.
func (m *Metrics) AnonymousRequest() { m.anonymousBuffer.add(struct{}{}, -1) }

// AuthFailed counts a failed authentication: "bad_credentials", "bad_session_secret" or "bad_hello".
func (m *Metrics) AuthFailed(reason string) { m.authFailures.WithLabelValues(reason).Inc() }

// Connections sets the number of open connections.
func (m *Metrics) Connections(t Transport, n int) {
	m.connections.WithLabelValues(string(t)).Set(float64(n))
}

// AddConnections changes the number of open connections with or without TLS.
func (m *Metrics) AddConnections(tls bool, n int) {
	label := "no"
	if tls {
		label = "yes"
	}
	m.byTLS.WithLabelValues(label).Add(float64(n))
}

// ZooKeeperDisconnects counts n connections of the ZooKeeper port that have ended. The reason must come from a closed set.
func (m *Metrics) ZooKeeperDisconnects(reason string, n int) {
	m.disconnects.WithLabelValues(reason).Add(float64(n))
}

// ReadDone counts a read that was served from a view.
func (m *Metrics) ReadDone(info op.ReadInfo, byLeader bool) {
	m.readBuffer.add(readKey{info.Level, byLeader}, info.Staleness)
}

// DNSQueryDone counts a DNS query. Both arguments must come from closed sets.
func (m *Metrics) DNSQueryDone(kind, result string) { m.dnsQueries.WithLabelValues(kind, result).Inc() }

// SyncDone measures one fdatasync of the write-ahead log.
func (m *Metrics) SyncDone(d time.Duration) {
	m.syncs.Observe(d.Seconds())
	m.allSyncs.Add(1)
	if d >= 100*time.Millisecond {
		m.slowSyncs.Add(1)
	}
}

// Syncs returns the number of syncs, and of those that took 100 ms or more.
func (m *Metrics) Syncs() (all, slow int64) { return m.allSyncs.Load(), m.slowSyncs.Load() }

// ProposalDone counts a proposal by its outcome, and measures the time from its arrival until this member applied it.
func (m *Metrics) ProposalDone(d time.Duration, outcome op.Outcome) {
	m.proposalBuffer.add(outcome, d)
}

// ReadRound measures one ReadIndex round.
func (m *Metrics) ReadRound(d time.Duration) { m.readRounds.Observe(d.Seconds()) }

// CommitDone measures one durable change of the manifest.
func (m *Metrics) CommitDone(d time.Duration) { m.commits.Observe(d.Seconds()) }

// FileRepaired counts a file that the member has replaced.
func (m *Metrics) FileRepaired() { m.repairs.Inc() }

// RoundTrip measures one round trip to another member.
func (m *Metrics) RoundTrip(peer string, d time.Duration) {
	m.roundTrips.WithLabelValues(peer).Observe(d.Seconds())
}

// Heartbeat measures the time that a session had left when a keep-alive arrived.
func (m *Metrics) Heartbeat(left time.Duration) { m.heartbeats.Observe(left.Seconds()) }

// HistoryLost counts chunks of the event history that were deleted before they were on the disk.
func (m *Metrics) HistoryLost(chunks uint64) { m.historyLost.Add(float64(chunks)) }

// CheckpointDone counts and measures a checkpoint ("create") or a snapshot ("send", "receive").
func (m *Metrics) CheckpointDone(what string, d time.Duration, err error) {
	result := "ok"
	if err != nil {
		result = "error"
	}
	m.snapshots.WithLabelValues(what, result).Inc()
	m.snapshotTimes.WithLabelValues(what).Observe(d.Seconds())
}

// WatchBegan counts a watch as active until ended is called.
func (m *Metrics) WatchBegan(scope watch.Scope) (ended func()) {
	g := m.watches.WithLabelValues(scope.String())
	g.Inc()
	return g.Dec
}

// AddWatches changes the number of active watches.
func (m *Metrics) AddWatches(scope watch.Scope, n int) {
	m.watches.WithLabelValues(scope.String()).Add(float64(n))
}

// WatchResumed counts a watch that continues from a position. err is why it can't, current says that nothing has happened
// since.
func (m *Metrics) WatchResumed(err error, current bool) {
	result := "replayed"
	switch {
	case errors.Is(err, &op.Error{Code: op.HistoryGone}):
		result = "history_gone"
	case err != nil:
		return
	case current:
		result = "current"
	}
	m.resumes.WithLabelValues(result).Inc()
}

// EventSent counts an event that was written to a client.
func (m *Metrics) EventSent(t op.EventType) { m.eventSeries.of(t).Inc() }

// SlowConsumer counts a watch that was ended because its client didn't read.
func (m *Metrics) SlowConsumer() { m.slowConsumers.Inc() }

// Observe adds the metrics of the current state. It must be called once.
func (m *Metrics) Observe(member Member, version string, pools []*frontend.Pool) {
	info := m.gauges("build_info", "Build metadata; always 1.", "version", "revision", "goversion")
	info.WithLabelValues(version, Revision(), runtime.Version()).Set(1)
	m.registry.MustRegister(newCollector(member), newPoolCollector(pools))
}

// Revision returns the commit that the program was built from, or "unknown".
func Revision() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return "unknown"
}
