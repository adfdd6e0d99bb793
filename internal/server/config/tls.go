package config

import "strings"

func (c *Config) tlsOptions() []Option {
	return []Option{
		option("tls-dir", "directory with ca.crt, tls.crt and tls.key, for TLS with clients and members; reloaded every minute and on SIGHUP "+
			"(default: no TLS)", path{&c.TLSDir}),
		option("tls-peers", "whether a member with tls-dir requires TLS of other members; use optional only while a cluster switches to TLS",
			choice{&c.TLSPeers, []string{"required", "optional"}}),
		option("plain-listen", "second address of a member with tls-dir, for clients without TLS (default: none)", address{&c.PlainListen}),
		option("insecure", "trust the network: don't warn of missing TLS or rules, and let coord serve create an open cluster "+
			"that other machines can reach", boolean{&c.Insecure}),
	}
}

// PlainPeers reports whether members may connect without TLS.
func (c *Config) PlainPeers() bool { return c.TLSDir == "" || c.TLSPeers == "optional" }

// NeedTLSDir returns an error for options that suggest TLS although there is none. It isn't part of check, which also
// examines a file alone, while tls-dir may come from a flag.
func (c *Config) NeedTLSDir() error {
	e := &Error{}
	for _, option := range []string{"tls-peers", "plain-listen", "zk-tls-listen"} {
		if where := c.origins[option]; where != "" && c.TLSDir == "" {
			e.Mistakes = append(e.Mistakes, Mistake{where, "this option requires tls-dir"})
		}
	}
	return e.orNil()
}

func (c *Config) checkTLS(add func(option, format string, args ...any)) {
	if c.PlainListen == c.Listen || c.PlainListen == c.PeerListen {
		add("plain-listen", "%s is also the address of listen or peer-listen; use another one", c.PlainListen)
	}
	if c.TLSDir == "" {
		return
	}
	for i, a := range c.Cluster {
		for _, b := range c.Cluster[:i] {
			if strings.EqualFold(a.Name, b.Name) {
				add("cluster", "has the names %s and %s, which TLS certificates can't distinguish", b.Name, a.Name)
			}
		}
	}
}

func (c *Config) warnOfPlainPorts(warn func(format string, args ...any)) {
	if c.Insecure {
		return
	}
	const setTLSDir = "run coord serve with tls-dir (see coord tls init --help)"
	plain := c.Listen
	forClients := setTLSDir
	forMembers := setTLSDir
	if c.TLSDir != "" {
		plain = c.PlainListen
		forClients = "remove plain-listen once all clients use TLS"
		forMembers = "remove tls-peers once all members have tls-dir"
	}
	if plain != "" && exposed(plain) {
		warn("clients connect to %s without encryption: %s, or set insecure if you trust the network", plain, forClients)
	}
	if c.PlainPeers() && exposed(c.PeerListen) && len(c.Cluster) > 1 {
		warn("members connect to %s without encryption or authentication, so anyone who reaches it can act as a member: %s, "+
			"or set insecure if you trust the network", c.PeerListen, forMembers)
	}
}
