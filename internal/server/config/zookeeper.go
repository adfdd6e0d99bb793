package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/zk"
	"github.com/coord-kv/coord/internal/zk/kerberos"
	"github.com/coord-kv/coord/op"
)

// ZooKeeper has the options of the ZooKeeper port.
type ZooKeeper struct {
	zk.Options
	Listen     string // empty if the port is off
	TLSListen  string // empty if the port with TLS is off
	ClientAuth string // need or want
	ClientCA   string // may be empty
	SASLUsers  string // may be empty
	Keytab     string // may be empty

	KerberosService string
}

func (c *Config) zooKeeperOptions() []Option {
	z := &c.ZooKeeper
	return []Option{
		option("zk-listen", "address for ZooKeeper's clients, such as :2181 (default: none)", address{&z.Listen}),
		option("zk-tls-listen", "address for ZooKeeper's clients with TLS, such as :2281; needs tls-dir (default: none)", address{&z.TLSListen}),
		option("zk-tls-client-auth", "whether zk-tls-listen requires a client certificate (need), or only checks one (want)",
			choice{&z.ClientAuth, []string{"need", "want"}}),
		option("zk-client-ca", "PEM file with further CAs of client certificates, only for zk-tls-listen; reloaded on SIGHUP", path{&z.ClientCA}),
		option("zk-sasl-users", "YAML, JSON or .env file with the names and passwords for SASL DIGEST-MD5; reloaded on SIGHUP", path{&z.SASLUsers}),
		option("zk-keytab", "keytab for ZooKeeper's clients that use Kerberos; a change takes effect at once", path{&z.Keytab}),
		option("zk-kerberos-service", "the principals of zk-keytab for which tickets are accepted", principal{&z.KerberosService}),
		shared("zk-kerberos-rules", "auth_to_local rules, which turn Kerberos principals into SASL names", nameRules{&z.Names.Rules}),
		shared("zk-kerberos-remove-host", "leave the host of a Kerberos principal out of its SASL name", boolean{&z.Names.RemoveHost}),
		shared("zk-kerberos-remove-realm", "leave the realm of a Kerberos principal out of its SASL name", boolean{&z.Names.RemoveRealm}),
		option("zk-require-auth", "serve only ZooKeeper clients that have a token, a certificate or a SASL name", boolean{&z.RequireAuth}),
		shared("zk-portable-sessions", "give new ZooKeeper sessions passwords that anybody can compute, so that they survive a move back to ZooKeeper", boolean{&z.Portable}),
		option("zk-words", "four-letter words to allow beyond the default ones, separated by commas; * for all", list{&z.Words, checkWord}),
		option("zk-session-max", "longest session timeout of a ZooKeeper client", duration{&z.SessionMax, second, 24 * hour}),
		option("zk-max-frame", "maximum size of a ZooKeeper client's request (default: the limit data_bytes, and at least what ZooKeeper accepts)",
			size[int]{&z.MaxFrame, 1 << 10, op.MaxDataBytes}),
	}
}

// principal selects principals of a keytab.
type principal struct{ p *string }

var principalForm = lazy.Regexp(`^[^/@\s]+(/[^/@\s]+)?(@[^/@\s]+)?$`)

func (v principal) String() string { return *v.p }
func (v principal) Type() string   { return "principal" }
func (v principal) bounds() string { return "SERVICE[/HOST][@REALM]" }
func (v principal) Set(s string) error {
	if printable(s) != nil || !principalForm().MatchString(s) {
		return errors.New("must be " + v.bounds() + ", such as zookeeper")
	}
	*v.p = s
	return nil
}

// nameRules is one text, not a list, because a rule can contain commas. It may have several lines.
type nameRules struct{ p *kerberos.Rules }

func (v nameRules) String() string { return v.p.String() }
func (v nameRules) Type() string   { return "text" }
func (v nameRules) bounds() string { return "" }
func (v nameRules) Set(s string) error {
	rules, err := kerberos.ParseRules(s)
	if err == nil {
		*v.p = rules
	}
	return err
}

func checkWord(s string) error {
	if s != "*" && !slices.Contains(zk.Words(), s) {
		return fmt.Errorf("has %q: use * or some of %s", short(s), strings.Join(zk.Words(), ", "))
	}
	return nil
}

func (c *Config) checkZooKeeper(add func(option, format string, args ...any)) {
	taken := map[string]string{c.Listen: "listen", c.PeerListen: "peer-listen", c.PlainListen: "plain-listen"}
	for _, o := range [][2]string{{"zk-listen", c.ZooKeeper.Listen}, {"zk-tls-listen", c.ZooKeeper.TLSListen}} {
		name, addr := o[0], o[1]
		if addr != "" && taken[addr] != "" {
			add(name, "%s is also the address of %s; use another one", addr, taken[addr])
		}
		taken[addr] = name
	}
}

func (c *Config) warnOfZooKeeper(warn func(format string, args ...any)) {
	z := &c.ZooKeeper
	if z.Listen != "" && exposed(z.Listen) && !c.Insecure {
		warn("ZooKeeper's clients connect to %s without encryption: use zk-tls-listen instead, or set insecure if you trust the network", z.Listen)
	}
	if z.Keytab == "" && c.origins["zk-kerberos-service"]+c.origins["zk-kerberos-rules"]+c.origins["zk-kerberos-remove-host"]+c.origins["zk-kerberos-remove-realm"] != "" {
		warn("the options zk-kerberos-* have no effect without zk-keytab")
	}
	if strings.Contains(z.Names.Rules.String(), `\\`) {
		warn(`zk-kerberos-rules has \\, which stands for a backslash in a name: write \ once where zoo.cfg has it twice`)
	}
	if z.Portable {
		warn("with zk-portable-sessions, anybody can compute the passwords of ZooKeeper sessions, and only rules protect them: remove it once you no longer need the way back to ZooKeeper")
	}
	if z.TLSListen == "" && c.origins["zk-client-ca"]+c.origins["zk-tls-client-auth"] != "" {
		warn("zk-client-ca and zk-tls-client-auth have no effect without zk-tls-listen")
	}
}
