// Package config has the configuration of a member: a table of options, from which the flags of `coord serve`, its
// environment variables, the keys of its file and their documentation are made.
//
// Guarantees: an option has the same name, type, range and default in all these places. A flag has precedence over the
// environment, the environment over the file, and the file over the default. Nothing is ignored: unknown keys,
// duplicate keys and invalid values are errors, even if a value with higher precedence exists.
//
// Limitation: limits that the state machine checks can't be options, because members with different options would make
// different decisions. Such limits are part of the state.
package config

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/zk"
	"github.com/coord-kv/coord/watch"
)

// Config is the configuration with which a member starts. The zero value isn't valid; use New.
type Config struct {
	File string // configuration file; may be empty

	Name       string
	DataDir    string
	Listen     string
	PeerListen string
	DNSListen  string // empty if DNS is off
	DNSStale   bool
	Cluster    []peer.Member // empty for a single member; the ids aren't set

	CreateCluster    bool
	AutoReplace      bool
	AutoReplaceAfter time.Duration

	TLSDir      string // empty without TLS
	TLSPeers    string // required or optional
	PlainListen string // empty if there is no second address for clients
	Insecure    bool

	FastHTTP bool

	ZooKeeper ZooKeeper

	AllowHosts     []string
	AllowOrigins   []string
	Super          string
	AdminTokenFile string // empty if a cluster without rules stays open
	Audit          string // security, writes or off
	AuditLog       string // empty for standard error

	BackupDir   string // empty without scheduled backups
	BackupEvery time.Duration
	BackupKeep  int

	LogLevel  string
	LogFormat string

	Tick             time.Duration
	ElectionTimeout  time.Duration
	HandOverTimeout  time.Duration
	RaiseLevelAfter  time.Duration
	SpaceMark        int64
	MaxData          int64 // 0 for the part of the budget
	PreferredLeaders []string
	SegmentBytes     int64
	AcceptCutTail    bool
	History          watch.Limits
	JournalBytes     int64 // negative for that of the data directory
	Limits           api.Limits

	origins     map[string]string // where each option was set, by its name; for messages
	withoutFile *Config           // the defaults, flags and variables; nil without a file
}

// New returns the defaults. DataDir has no default, and Name has one only for a single member.
func New() *Config {
	limits := api.DefaultLimits()
	limits.Subscriptions = 0 // the default depends on the protocol
	return &Config{
		Listen: endpoint.Default.Authority(), PeerListen: "127.0.0.1:7071",
		LogLevel: "info", LogFormat: "text", TLSPeers: "required", Audit: "security", FastHTTP: true, CreateCluster: true,
		BackupEvery: 24 * hour, BackupKeep: 7,
		Tick: replica.DefaultTick, ElectionTimeout: replica.DefaultElectionTicks * replica.DefaultTick,
		HandOverTimeout:  5 * time.Second,
		RaiseLevelAfter:  replica.DefaultRaiseAfter,
		AutoReplaceAfter: time.Minute,
		SpaceMark:        256 << 20,
		JournalBytes:     -1,
		SegmentBytes:     storage.DefaultSegmentBytes,
		History:          watch.Limits{MemoryBytes: budget.DefaultHistory, TotalBytes: 256 << 20},
		Limits:           limits,
		ZooKeeper:        ZooKeeper{Options: zk.DefaultOptions(), ClientAuth: "need", KerberosService: "zookeeper"},
		origins:          map[string]string{},
	}
}

// Option is a row of the table.
type Option struct {
	Name     string      // name of the flag and of the key in the file; for the variable, see Env
	Group    string      // heading for related options
	Help     string      // phrase without a full stop, for --help and the documentation
	Value    pflag.Value // gets and sets the field of the Config
	Range    string      // allowed values, if the type doesn't say it
	FlagOnly bool        // can't be set in the file
	Shared   bool        // must be the same on all members
}

// Env returns the name of the option's environment variable.
func (o Option) Env() string { return EnvName(o.Name) }

// Options returns the table with the values of c. Options of a group are next to each other, and the common groups come first.
func (c *Config) Options() []Option {
	return slices.Concat(
		group("The member", c.memberOptions()),
		group("TLS", c.tlsOptions()),
		group("Access", c.accessOptions()),
		group("Backups", c.backupOptions()),
		group("Disk and history", c.diskOptions()),
		group("The ZooKeeper port", c.zooKeeperOptions()),
		group("DNS and HTTP", c.protocolOptions()),
		group("Time", c.timeOptions()),
		group("Limits for clients", c.limitOptions()),
		group("Recovery", c.recoveryOptions()),
	)
}

func (c *Config) memberOptions() []Option {
	return []Option{
		{Name: "config", Help: "YAML file to read other options from", Value: path{&c.File}, FlagOnly: true},
		option("name", "this member's name in the cluster list; optional for a single member", name{&c.Name}),
		option("data-dir", "directory that only this member uses; created if missing; required", path{&c.DataDir}),
		option("listen", "address for clients (HTTP, or HTTPS with tls-dir)", address{&c.Listen}),
		option("peer-listen", "address for the other members", address{&c.PeerListen}),
		option("cluster", "all members as name=host:port, with their peer addresses, separated by commas; optional for a "+
			"single member", members{&c.Cluster}),
		option("create-cluster", "let members with empty directories create a cluster; turn it off after the first start, so that "+
			"missing volumes can't lead to an empty cluster", boolean{&c.CreateCluster}),
		option("log-level", "minimum level of log messages", choice{&c.LogLevel, []string{"debug", "info", "warn", "error"}}),
		option("log-format", "format of the log on standard error", choice{&c.LogFormat, []string{"text", "json"}}),
	}
}

func (c *Config) protocolOptions() []Option {
	return []Option{
		option("dns-listen", "address for DNS over UDP and TCP (default: no DNS)", address{&c.DNSListen}),
		option("dns-stale", "answer DNS queries from the last known state, instead of SERVFAIL, while this member can't serve current data",
			boolean{&c.DNSStale}),
		option("fast-http", "serve simple HTTP/1.1 requests for nodes, transactions, sessions and leases without Go's net/http; "+
			"turn it off if a client or proxy has trouble with it", boolean{&c.FastHTTP}),
	}
}

func (c *Config) recoveryOptions() []Option {
	return []Option{
		shared("auto-replace", "let a member that comes back with an empty directory replace its old self, without coord members replace",
			boolean{&c.AutoReplace}),
		option("auto-replace-after", "how long the old member must have been silent for auto-replace", duration{&c.AutoReplaceAfter, second, 24 * hour}),
		// Only for one start, so it can't be in a file, which is read at every start.
		{Name: "accept-cut-tail", FlagOnly: true, Value: boolean{&c.AcceptCutTail}, Help: "let this member vote although its " +
			"log was truncated. Acknowledged writes may be lost: use it only if another voter is permanently gone"},
	}
}

func (c *Config) accessOptions() []Option {
	return []Option{
		option("allow-host", "host names that clients may use for this member, in addition to localhost and IP addresses; "+
			"* for any", list{&c.AllowHosts, checkHost}),
		option("allow-origin", "other web origins (https://host) whose pages may use the API",
			list{&c.AllowOrigins, checkOrigin}),
		option("super", "administrator with all permissions, as user:base64(sha1(user:password)), or as sasl:NAME on the ZooKeeper port", digest{&c.Super}),
		option("admin-token-file", "file with a token; at its start, the member closes a cluster that has no rules, and gives this token "+
			"to the account admin. A member that listens beyond loopback creates no cluster without this option or insecure", path{&c.AdminTokenFile}),
		option("audit", "what the audit log records: administration and refused requests (security), all writes as well, or nothing",
			choice{&c.Audit, []string{"security", "writes", "off"}}),
		option("audit-log", "file for the audit log, opened again on SIGHUP (default: standard error)", path{&c.AuditLog}),
	}
}

func (c *Config) timeOptions() []Option {
	return []Option{
		shared("tick", "unit of time for sessions and elections", duration{&c.Tick, 10 * time.Millisecond, second}),
		shared("election-timeout", "time without a leader before an election, 5 to 100 ticks",
			duration{&c.ElectionTimeout, 50 * time.Millisecond, 10 * second}),
		shared("preferred-leaders", "names of the members that should lead when they can, separated by commas",
			list{&c.PreferredLeaders, checkName}),
		option("hand-over-timeout", "how long a leader that stops waits until another member leads",
			duration{&c.HandOverTimeout, second / 10, 5 * minute}),
		option("raise-state-version-after", "how long all members must have run a new release before the state version rises. "+
			"After that, the old release can't start again. coord upgrade does it at once", duration{&c.RaiseLevelAfter, second, 365 * 24 * hour}),
		option("drain-timeout", "how long a member that stops waits for requests in progress",
			duration{&c.Limits.DrainTimeout, second / 10, 5 * minute}),
	}
}

func (c *Config) diskOptions() []Option {
	return []Option{
		option("space-mark", "free disk space below which writes that add data are refused",
			size[int64]{&c.SpaceMark, 1 << 20, 1 << 40}),
		// Without max-data, all members would run out of memory together, and couldn't start again.
		option("max-data", "size of the data above which writes that add more are refused; the lowest value of all members applies "+
			"(default: a third of the memory, and less of a memory below 512MiB)",
			size[int64]{&c.MaxData, 1 << 20, 1 << 40}),
		option("segment-size", "size of each file of the write-ahead log", size[int64]{&c.SegmentBytes, 1 << 20, 1 << 30}),
		option("history-memory", "memory for the event history: an eighth of it has the newest events, and up to twice as much those that wait for the disk. "+
			"The default is at most 1/32 of all memory",
			size[int]{&c.History.MemoryBytes, 1 << 20, 4 << 30}),
		option("event-history-size", "size of the event history on disk; a watch can't start from older events",
			size[int]{&c.History.TotalBytes, 16 << 20, 64 << 30}),
		option("journal-size", "size of the journal on disk, which has the old values of nodes for coord history and coord undo; "+
			"0 turns it off and deletes it. Without this option, a data directory keeps its size, and a new one has 256MiB", size[int64]{&c.JournalBytes, 0, 16 << 30}),
	}
}

func (c *Config) limitOptions() []Option {
	l := &c.Limits
	return []Option{
		option("max-connections", "maximum number of connections of one client. All clients together may have twice as many; this also holds for "+
			"max-requests, max-watches, max-subscriptions, max-body-memory and max-answer-memory",
			number{&l.Conns, 1, 1_000_000}),
		option("max-connections-per-ip", "lower limit for the connections of one client, even if more are free (default: none)",
			number{&l.ConnsPerIP, 1, 1_000_000}),
		option("max-connect-rate", "maximum number of new connections of one client each second while other clients are connected; the rest waits",
			number{&l.ConnRate, 100, 1_000_000}),
		option("max-requests", "maximum number of requests in progress of one client, without those that wait", number{&l.Requests, 1, 1_000_000}),
		option("max-watches", "maximum number of long polls and event streams of one client", number{&l.Watches, 1, 1_000_000}),
		option("max-subscriptions", "maximum number of watches of one client, on ZooKeeper connections (default: as many as the memory allows) "+
			"and on WebSocket connections (default: 250,000)",
			number{&l.Subscriptions, 1, 100_000_000}),
		option("max-body-memory", "memory for the request bodies of one client, at most 1/32 of all memory",
			size[int64]{&l.BodyBytes, 2 << 20, 64 << 30}),
		option("max-answer-memory", "memory for large responses that one client hasn't received yet, at most 1/32 of all memory",
			size[int64]{&l.AnswerBytes, 8 << 20, 64 << 30}),
		option("max-header-size", "maximum size of a request's header", size[int]{&l.HeaderBytes, 4 << 10, 1 << 20}),
		option("header-timeout", "maximum time for a client to send a header", duration{&l.HeaderTimeout, second / 10, hour}),
		option("body-timeout", "maximum time for a client to send a body", duration{&l.BodyTimeout, second / 10, hour}),
		option("idle-timeout", "time after which an unused connection is closed", duration{&l.IdleTimeout, second, 24 * hour}),
		option("request-timeout", "maximum time for a write, or for a read to reach its consistency level",
			duration{&l.RequestTimeout, second / 10, hour}),
		option("write-timeout", "maximum time for a client to receive a response or one message of a stream, and to be noticed as lost",
			duration{&l.WriteTimeout, second / 10, hour}),
		option("max-poll", "maximum wait that a long poll may request", duration{&l.PollMax, second, 24 * hour}),
		option("bookmark-interval", "interval after which an idle event stream sends its zxid",
			duration{&l.Bookmark, second / 10, hour}),
	}
}

const (
	second = time.Second
	minute = time.Minute
	hour   = time.Hour
)

// value is the type of an option.
type value interface {
	pflag.Value
	bounds() string
}

func option(name, help string, v value) Option {
	return Option{Name: name, Help: help, Value: v, Range: v.bounds()}
}

// shared returns an option that members compare. Its value is shown to users, so it must not be a secret.
func shared(name, help string, v value) Option {
	o := option(name, help+"; must be the same on all members", v)
	o.Shared = true
	return o
}

func group(name string, options []Option) []Option {
	for i := range options {
		options[i].Group = name
	}
	return options
}

// GroupAnnotation is the annotation of a flag that has the heading of its group.
const GroupAnnotation = "group"

// Register adds flags for the options with these names, in the order of the table. Without names, it adds all options, with
// their groups.
func (c *Config) Register(flags *pflag.FlagSet, names ...string) {
	flags.SortFlags = false
	for _, o := range c.Options() {
		if len(names) > 0 && !slices.Contains(names, o.Name) {
			continue
		}
		help := o.Help
		if o.Range != "" {
			help += " (" + o.Range + ")"
		}
		f := flags.VarPF(o.Value, o.Name, "", help)
		if len(names) == 0 {
			f.Annotations = map[string][]string{GroupAnnotation: {o.Group}}
		}
		if _, ok := o.Value.(boolean); ok {
			f.NoOptDefVal = "true"
		}
	}
}

// Given returns the options that were set, as "name (where)", sorted. It has no values, because some are secret.
func (c *Config) Given() []string {
	var given []string
	for name, where := range c.origins {
		given = append(given, fmt.Sprintf("%s (%s)", name, where))
	}
	slices.Sort(given)
	return given
}

// Effective returns the values of all options, and where each was set.
func (c *Config) Effective() (all []api.Setting) {
	for _, o := range c.Options() {
		from := c.origins[o.Name]
		all = append(all, api.Setting{Name: o.Name, Value: o.Value.String(), From: cmp.Or(from, "default")})
	}
	return all
}

// SharedOptions returns the values of the options that must be the same on all members.
func (c *Config) SharedOptions() map[string]string {
	values := map[string]string{}
	for _, o := range c.Options() {
		if o.Shared {
			values[o.Name] = o.Value.String()
		}
	}
	return values
}
