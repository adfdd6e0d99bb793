package config

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/storage"
)

// EnvName returns the environment variable of a flag: COORD_ and its name in upper case.
func EnvName(flag string) string {
	return "COORD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// aloneName is the default name of a single member. It is the same on every start and every machine, so that
// the member can continue after its container or data directory has moved.
const aloneName = "n1"

// Load sets the options that flags haven't set from the environment and the file. The flags must have been added by
// Register and parsed. An empty variable counts as not set, because Compose files set unset variables to "". The error
// is an *Error.
func (c *Config) Load(flags *pflag.FlagSet, env func(string) (string, bool)) error {
	for _, o := range c.Options() {
		if flags.Changed(o.Name) {
			c.origins[o.Name] = "--" + o.Name
		}
	}
	if err := c.fromEnvironment(env); err != nil {
		return err
	}
	if c.File != "" {
		c.withoutFile = c.clone()
	}
	return c.complete()
}

// Reread returns the options that a start with the same flags and variables would get from the file as it is now.
func (c *Config) Reread() (*Config, error) {
	if c.withoutFile == nil {
		return c, nil
	}
	next := c.withoutFile.clone()
	return next, next.complete()
}

// Edited returns the options to which Reread gives other values than c has.
func (c *Config) Edited() (names []string, err error) {
	next, err := c.Reread()
	if err != nil {
		return nil, err
	}
	now := c.Options()
	for i, o := range next.Options() {
		if o.Value.String() != now[i].Value.String() {
			names = append(names, o.Name)
		}
	}
	return names, nil
}

func (c *Config) clone() *Config {
	copied := *c // setting a list replaces it, so the copies may share their lists
	copied.origins = maps.Clone(c.origins)
	return &copied
}

// complete adds the options of the file, and checks the result.
func (c *Config) complete() error {
	if c.File != "" {
		f, err := readFile(c.File)
		if err != nil {
			return err
		}
		c.apply(f)
	}
	c.nameIfAlone()
	if missing := c.Missing(); len(missing) > 0 {
		e := &Error{}
		for _, name := range missing {
			what := fmt.Sprintf("is required: set it here, as %s, or in a file (--config)", EnvName(name))
			e.Mistakes = append(e.Mistakes, Mistake{"--" + name, what})
		}
		return e
	}
	if err := c.NeedTLSDir(); err != nil {
		return err
	}
	return c.check()
}

func (c *Config) nameIfAlone() {
	if c.Name == "" && len(c.Cluster) == 0 {
		c.Name = aloneName
	}
}

func (c *Config) fromEnvironment(env func(string) (string, bool)) error {
	e := &Error{}
	for _, o := range c.Options() {
		v, _ := env(o.Env())
		if v == "" || c.origins[o.Name] != "" {
			continue
		}
		if err := o.Value.Set(v); err != nil {
			e.Mistakes = append(e.Mistakes, Mistake{o.Env(), err.Error()})
		}
		c.origins[o.Name] = o.Env()
	}
	for _, old := range slices.Sorted(maps.Keys(renamed)) {
		if v, _ := env(EnvName(old)); v != "" {
			e.Mistakes = append(e.Mistakes, Mistake{EnvName(old), "is no option; rename it to " + EnvName(renamed[old])})
		}
	}
	return e.orNil()
}

// renamed has the further names that members of release 0.11 accept, with the option of each.
// Unknown variables are ignored, since other commands have their own. That would silently drop a
// limit here, or end the time in which an upgrade can be taken back.
var renamed = map[string]string{
	"history-size":      "event-history-size",
	"zk-max-watches":    "max-subscriptions",
	"raise-level-after": "raise-state-version-after",
}

// apply sets the options of the file that aren't set otherwise. All values of the file have been checked.
func (c *Config) apply(f *file) {
	options := c.Options()
	for _, s := range f.settings {
		if c.origins[s.key] != "" {
			continue
		}
		c.origins[s.key] = fmt.Sprintf("%s:%d", f.name, s.line)
		if err := find(options, s.key).Value.Set(s.value); err != nil {
			panic("config: " + s.key + " " + err.Error())
		}
	}
}

func (e *Error) orNil() error {
	if len(e.Mistakes) == 0 {
		return nil
	}
	return e
}

// Missing returns the required options that aren't set.
func (c *Config) Missing() (names []string) {
	if c.Name == "" && len(c.Cluster) > 0 {
		names = append(names, "name")
	}
	if c.DataDir == "" {
		names = append(names, "data-dir")
	}
	return names
}

// Members returns the members of the cluster. For a single member, that is itself.
func (c *Config) Members() []peer.Member {
	if len(c.Cluster) == 0 {
		return []peer.Member{{Name: c.Name, Addr: c.PeerListen}}
	}
	return slices.Clone(c.Cluster)
}

// ElectionTicks returns the election timeout in ticks.
func (c *Config) ElectionTicks() int { return int(c.ElectionTimeout / c.Tick) }

// check checks options that depend on each other, as far as they are set.
func (c *Config) check() error {
	e := &Error{}
	add := func(option, format string, args ...any) {
		where, what := c.origin(option), fmt.Sprintf(format, args...)
		if where != "--"+option && where != EnvName(option) {
			what = option + " " + what
		}
		e.Mistakes = append(e.Mistakes, Mistake{where, what})
	}
	self := func(m peer.Member) bool { return m.Name == c.Name }
	if c.Name != "" && len(c.Cluster) > 0 && !slices.ContainsFunc(c.Cluster, self) {
		add("cluster", "%s doesn't have this member's name, %s (%s)", members{&c.Cluster}, c.Name, c.origin("name"))
	}
	if c.Listen == c.PeerListen {
		add("peer-listen", "%s is also the address for clients (%s); use another one", c.PeerListen, c.origin("listen"))
	}
	c.checkTLS(add)
	c.checkBackups(add)
	if c.AuditLog != "" && c.Audit != "off" && c.DataDir != "" && storage.Inside(c.DataDir, c.AuditLog) {
		add("audit-log", "%s is in the data directory (%s), which may have no other files", c.AuditLog, c.origin("data-dir"))
	}
	c.checkZooKeeper(add)
	if ticks := c.ElectionTimeout / c.Tick; c.ElectionTimeout%c.Tick != 0 || ticks < 5 || ticks > 100 {
		add("election-timeout", "%s must be 5 to 100 times the tick, %s (%s)", units.FormatDuration(c.ElectionTimeout),
			units.FormatDuration(c.Tick), c.origin("tick"))
	}
	if c.History.MemoryBytes > c.History.TotalBytes {
		memory, total := int64(c.History.MemoryBytes), int64(c.History.TotalBytes)
		add("history-memory", "%s is more than the maximum size of the whole history, %s (%s)", units.FormatSize(memory), units.FormatSize(total),
			c.origin("event-history-size"))
	}
	return e.orNil()
}

// origin returns where an option was set.
func (c *Config) origin(option string) string {
	if where := c.origins[option]; where != "" {
		return where
	}
	return "--" + option
}

// Warnings returns messages about valid but surprising options. minSession is the shortest session timeout that the
// cluster allows.
func (c *Config) Warnings(minSession time.Duration) (all []string) {
	warn := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	c.warnOfPlainPorts(warn)
	c.warnOfSecrets(warn)
	c.warnOfBackups(warn)
	c.warnOfZooKeeper(warn)
	c.warnOfMemory(warn, memory.Available())
	if least := 8 * c.ElectionTimeout; least > minSession {
		warn("sessions with a timeout below %s (eight election timeouts) may expire during an election", units.FormatDuration(least))
	}
	return all
}

// PublicAddress returns an address at which other machines can connect as clients without credentials. It returns "" if there is none,
// or if the network is trusted.
func (c *Config) PublicAddress() string {
	addrs := []string{c.Listen, c.PlainListen}
	if !c.ZooKeeper.RequireAuth {
		addrs = append(addrs, c.ZooKeeper.Listen)
	}
	if i := slices.IndexFunc(addrs, func(addr string) bool { return addr != "" && exposed(addr) }); i >= 0 && !c.Insecure {
		return addrs[i]
	}
	return ""
}

// NetworkAddress returns an address for clients of any protocol that other machines may be able to
// reach, or "".
func (c *Config) NetworkAddress() string {
	for _, addr := range []string{c.Listen, c.PlainListen, c.ZooKeeper.Listen, c.ZooKeeper.TLSListen, c.DNSListen} {
		if addr != "" && exposed(addr) {
			return addr
		}
	}
	return ""
}

// exposed reports whether other machines may be able to connect to an address.
func exposed(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return host != "localhost" && (ip == nil || !ip.IsLoopback())
}

// find returns an option that exists.
func find(options []Option, name string) Option {
	return options[slices.IndexFunc(options, func(o Option) bool { return o.Name == name })]
}
