package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/zk"
	"github.com/coord-kv/coord/internal/zk/kerberos"
)

// zooKeeperPort is the front end for ZooKeeper's clients, with its listeners and files.
type zooKeeperPort struct {
	*zk.Server
	options       *config.ZooKeeper
	address       string       // of plain, unless that is given
	plain, secure net.Listener // either may be nil
	certs         *certs.Store

	users  atomic.Pointer[map[string]string]
	cas    atomic.Pointer[[]*x509.Certificate]
	keytab keytab
}

// zooKeeperPort opens the listeners and reads the files. It returns nil if the port is off.
func (s *server) zooKeeperPort(spec Member) (p *zooKeeperPort, err error) {
	p = &zooKeeperPort{
		options: &s.Options.ZooKeeper, address: spec.zkListen, plain: spec.ZooKeeper, certs: spec.certs, keytab: keytab{conditions: spec.conditions},
	}
	if p.plain == nil && p.address+p.options.TLSListen == "" {
		return nil, nil
	}
	if err := p.load(); err != nil {
		return nil, err
	}
	if wasStandby(spec) {
		return p, nil
	}
	err = p.listen()
	if errors.Is(err, syscall.EADDRINUSE) { // which is right for a standby; see serveZooKeeper
		spec.conditions.Set(condition.ZooKeeperPortTaken, "", err)
		return p, nil
	}
	return p, err
}

// listen opens all listeners, or none.
func (p *zooKeeperPort) listen() (err error) {
	if p.plain == nil && p.address != "" {
		p.plain, err = Listen(p.address)
		if err != nil {
			return fmt.Errorf("couldn't listen for ZooKeeper's clients: %w", err)
		}
	}
	if p.options.TLSListen != "" {
		p.secure, err = Listen(p.options.TLSListen)
		if err != nil {
			p.close()
			return fmt.Errorf("couldn't listen for ZooKeeper's clients with TLS: %w", err)
		}
	}
	return nil
}

func (p *zooKeeperPort) isBound() bool { return p.plain != nil || p.secure != nil }

// attach makes the server. It shares the pools, the guard and the metrics of the HTTP front end.
func (p *zooKeeperPort) attach(m zk.Member, spec Member, o *config.Config, c api.Config) {
	cfg := zk.Config{
		Options: p.options.Options, Member: m, Guard: c.Guard, Metrics: c.Metrics, Limits: c.Limits,
		Log: c.Logger, Conditions: spec.conditions, Name: c.Name, Version: c.Version,
		Settings: zk.Settings{
			Port: portOf(p.plain, p.address), SecurePort: portOf(p.secure, p.options.TLSListen), DataDir: spec.Dir, Tick: o.Tick, MaxFiles: openFiles(),
		},
	}
	if p.options.SASLUsers != "" {
		cfg.Password = func(name string) (string, bool) {
			password, ok := (*p.users.Load())[name]
			return password, ok
		}
	}
	if p.options.Keytab != "" {
		cfg.Keys = func() *kerberos.Keys {
			keys, _ := p.keytab.load(p.options) // the next check reports an error
			return keys
		}
	}
	p.Server = zk.New(cfg)
}

// portOf returns the port of a listener, or of its address while it is nil.
func portOf(ln net.Listener, address string) int {
	if ln != nil {
		address = ln.Addr().String()
	}
	_, text, _ := net.SplitHostPort(address)
	port, _ := strconv.Atoi(text)
	return port
}

// load reads the files. If one is invalid, its earlier content stays in use.
func (p *zooKeeperPort) load() error {
	users, errUsers := readSASLUsers(p.options.SASLUsers)
	if errUsers == nil {
		p.users.Store(&users)
	}
	cas, errCAs := readClientCAs(p.options.ClientCA)
	if errCAs == nil {
		p.cas.Store(&cas)
	}
	_, errKeys := p.keytab.load(p.options)
	return errors.Join(errUsers, errCAs, errKeys)
}

// maxUsersFile is the limit of zk-sasl-users in bytes.
const maxUsersFile = 1 << 20

func readSASLUsers(file string) (users map[string]string, err error) {
	if file == "" {
		return nil, nil
	}
	raw, err := userfile.Read(file, maxUsersFile)
	if err == nil {
		users, err = parseSASLUsers(file, raw)
	}
	if err != nil {
		return nil, &FileError{"zk-sasl-users", fmt.Errorf("couldn't read the SASL users in %s: %w", file, err)}
	}
	return users, nil
}

// parseSASLUsers returns errors without any text of the file. Every account can read them as findings, and after a mistake even a key
// may be a password.
func parseSASLUsers(file string, raw []byte) (map[string]string, error) {
	users, err := datafile.Values(file, raw)
	if e, ok := errors.AsType[*userfile.Error](err); ok {
		return nil, &userfile.Error{Line: e.Line, What: `each user needs one line of the form NAME: "PASSWORD", in UTF-8`}
	}
	for _, password := range users {
		if password == "" {
			return nil, errors.New("a user has no password")
		}
	}
	return users, err
}

func readClientCAs(file string) ([]*x509.Certificate, error) {
	if file == "" {
		return nil, nil
	}
	cas, err := certs.ReadCertificates(file)
	if err != nil {
		return nil, &FileError{"zk-client-ca", err}
	}
	return cas, nil
}

// serve serves the open listeners until ctx ends. p may be nil.
func (p *zooKeeperPort) serve(ctx context.Context) (wait func()) {
	var all sync.WaitGroup
	start := func(ln net.Listener, secure *tls.Config) { all.Go(func() { p.Serve(ctx, ln, secure) }) }
	if p != nil && p.plain != nil {
		start(p.plain, nil)
	}
	if p != nil && p.secure != nil {
		start(p.secure, p.certs.ZooKeeper(p.options.ClientAuth == "need", func() []*x509.Certificate { return *p.cas.Load() }))
	}
	return all.Wait
}

// close closes the listeners of a port that isn't served. p may be nil.
func (p *zooKeeperPort) close() {
	if p != nil {
		closeAll(p.plain, p.secure)
		p.plain, p.secure = nil, nil
	}
}
