package frontend

import (
	"net"
	"net/netip"
	"strings"
)

// hostList has the names that clients may use for this member besides loopback names.
type hostList struct {
	any   bool
	names map[string]bool
	also  func(name string) bool // may be nil
}

func newHostList(names []string) hostList {
	l := hostList{names: make(map[string]bool, len(names))}
	for _, name := range names {
		l.any = l.any || name == "*"
		l.names[HostName(name)] = true
	}
	return l
}

// AllowsHost reports whether a request may name this host, which may have a port. Other names are refused, because a web page
// can let its own name point to this member, so that browsers treat the member as a part of that site (DNS rebinding). With an
// address this isn't possible, and a browser always sends a host.
func (f *Frontend) AllowsHost(host string) bool {
	if f.hosts.any {
		return true
	}
	name := HostName(host)
	return name == "" || isLocalhost(name) || f.hosts.names[name] || isAddress(name) || (f.hosts.also != nil && f.hosts.also(name))
}

// AllowHostsBy also allows the names for which allowed returns true. Call it before the first request.
func (f *Frontend) AllowHostsBy(allowed func(name string) bool) { f.hosts.also = allowed }

// IsLoopback reports whether a host, which may have a port, is localhost, a loopback address or empty.
func IsLoopback(host string) bool {
	name := HostName(host)
	ip, err := netip.ParseAddr(name)
	return name == "" || isLocalhost(name) || (err == nil && ip.IsLoopback())
}

func isLocalhost(name string) bool {
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}

func isAddress(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil
}

// HostName returns a host in lower case, without port, the brackets of an IPv6 address and the dot at the end.
func HostName(host string) string {
	return strings.ToLower(strings.TrimSuffix(withoutPort(host), "."))
}

func withoutPort(host string) string {
	if !strings.Contains(host, ":") { // the common case, for which SplitHostPort would build an error
		return host
	}
	if name, _, err := net.SplitHostPort(host); err == nil {
		return name
	}
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
}
