package zkmove

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Successor has the options of the member that takes over the clients of a ZooKeeper server, by name.
type Successor map[string]string

// NoSASL is why a member can't serve data whose ACLs satisfy [NamesSASL].
const NoSASL = "ACLs have SASL names, but the member has neither zk-keytab nor zk-sasl-users (if no client uses these names, give the latter a file with {})"

// NamesSASL reports whether an ACL has an entry that only a login with SASL matches.
func NamesSASL(list []op.ACL) bool {
	return slices.ContainsFunc(list, func(a op.ACL) bool { return a.Scheme == "sasl" })
}

func (s Successor) hasSASL() bool { return s["zk-keytab"]+s["zk-sasl-users"] != "" }

// Misfits returns the reasons why clients of the server couldn't use the member, or strangers could, as far as
// zoo.cfg shows them. A setting that zoo.cfg lacks proves nothing, because it may be among the flags of Java.
func (d Dirs) Misfits(s Successor) (all []string) {
	values := d.options()
	if s["zk-listen"]+s["zk-tls-listen"] == "" {
		return []string{"the member has no ZooKeeper port: set zk-listen or zk-tls-listen"}
	}
	host, port := d.clientAddress()
	all = append(all, s.misfitAt("zk-listen", host, port)...)
	all = append(all, s.misfitAt("zk-tls-listen", values["secureClientPortAddress"], values["secureClientPort"])...)
	if hasSASLProvider(values) && !s.hasSASL() {
		all = append(all, "zoo.cfg turns on SASL: set zk-keytab or zk-sasl-users")
	}
	if _, verified := d.requiresLogin(); verified && s["zk-require-auth"] != "true" {
		all = append(all, "zoo.cfg requires a login, but the member would admit clients without one: set zk-require-auth")
	}
	if s["admin-token-file"] != "" {
		all = append(all, "admin-token-file would close the imported cluster to ZooKeeper's clients: remove it, and set rules that admit them after the move")
	}
	if s["zk-keytab"] == "" {
		return all
	}
	for _, pair := range [][2]string{
		{"kerberos.removeHostFromPrincipal", "zk-kerberos-remove-host"}, {"kerberos.removeRealmFromPrincipal", "zk-kerberos-remove-realm"},
	} {
		if values[pair[0]] == "true" && s[pair[1]] != "true" {
			all = append(all, fmt.Sprintf("zoo.cfg has %s, so clients would get other names: set %s", pair[0], pair[1]))
		}
	}
	if cmp.Or(values["security.auth_to_local"], "DEFAULT") != "DEFAULT" && s["zk-kerberos-rules"] == "DEFAULT" {
		all = append(all, "zoo.cfg has security.auth_to_local, so clients would get other names: set zk-kerberos-rules")
	}
	return all
}

// misfitAt compares an option with the address at which ZooKeeper listens. An empty host stands for all addresses.
func (s Successor) misfitAt(option, host, port string) []string {
	want, _ := strconv.Atoi(port)
	if want == 0 {
		return nil
	}
	ownHost, ownPort, _ := net.SplitHostPort(s[option])
	got, _ := strconv.Atoi(ownPort)
	if got == want && covers(ownHost, host) {
		return nil
	}
	theirs := net.JoinHostPort(host, port)
	return []string{fmt.Sprintf("ZooKeeper's clients connect to %s, but %s is %s: set it to %[1]q", theirs, option, cmp.Or(s[option], "not set"))}
}

// covers reports whether a listener at own gets the clients of one at theirs. If ZooKeeper listens everywhere, it is unknown which
// address the clients use, so any but that of loopback passes. So does a name that can't be resolved: the start reports that.
func covers(own, theirs string) bool {
	a, b := addresses(own), addresses(theirs)
	switch {
	case len(a) == 0 || len(b) == 0 || a[0].IsUnspecified():
		return true
	case b[0].IsUnspecified():
		return !a[0].IsLoopback()
	}
	return slices.ContainsFunc(a, func(x netip.Addr) bool { return slices.Contains(b, x) })
}

func addresses(host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", cmp.Or(host, "0.0.0.0"))
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all
}

// clientAddress returns where the server listens for clients without TLS. Since 3.5, that may be at the end of its line in the list.
func (d Dirs) clientAddress() (host, port string) {
	values := d.options()
	id, err := d.myid()
	_, address, _ := strings.Cut(d.servers()[fmt.Sprint("server.", id)], ";")
	address, _, _ = strings.Cut(address, ";")
	address = strings.TrimSpace(address)
	if err != nil || address == "" {
		return values["clientPortAddress"], values["clientPort"]
	}
	host, port, err = net.SplitHostPort(address)
	if err != nil {
		return "", address
	}
	return host, port
}

// servers returns the lines server.N of zoo.cfg, or of the file that it names for them.
func (d Dirs) servers() map[string]string {
	values := d.options()
	if name := values["dynamicConfigFile"]; name != "" {
		name, _ = resolve(d.config, name)
		values, _ = readProperties(name) // ReadVoter reports the errors
	}
	maps.DeleteFunc(values, func(key, _ string) bool { return !strings.HasPrefix(key, "server.") })
	return values
}

// reportObservers names the servers whose clients no member takes over.
func (d Dirs) reportObservers(r *Report) {
	for key, value := range d.servers() {
		if isObserver(value) {
			r.add(Differs, "these observers stop serving at the move: first give their clients the addresses of the voters, or add learners there afterwards", key+"="+value)
		}
	}
}

// reportMisfits lists why the member couldn't serve the server's clients.
func (j *job) reportMisfits(reasons ...string) {
	if len(reasons) > 0 {
		j.report.add(CannotServe, "the member's options don't fit ZooKeeper's clients", reasons...)
	}
}
