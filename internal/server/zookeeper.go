package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/kerberos"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/internal/front/zk"
	"github.com/coord-kv/coord/internal/server/config"
)

// zooKeeperPort is the front end for ZooKeeper's clients, with its listeners and files.
type zooKeeperPort struct {
	*zk.Server
	options       *config.ZooKeeper
	plain, secure net.Listener // either may be nil
	certs         *certs.Store

	users  atomic.Pointer[map[string]string]
	cas    atomic.Pointer[[]*x509.Certificate]
	keytab keytab
}

// zooKeeperPort opens the listeners and reads the files. It returns nil if the port is off.
func (s *server) zooKeeperPort(spec Member) (p *zooKeeperPort, err error) {
	p = &zooKeeperPort{options: &s.Options.ZooKeeper, plain: spec.ZooKeeper, certs: spec.certs, keytab: keytab{conditions: spec.conditions}}
	if p.plain == nil && p.options.TLSListen == "" {
		return nil, nil
	}
	if err := p.load(); err != nil {
		return nil, err
	}
	if p.options.TLSListen != "" {
		if p.secure, err = net.Listen("tcp", p.options.TLSListen); err != nil {
			return nil, fmt.Errorf("couldn't listen for ZooKeeper's clients with TLS: %w", err)
		}
	}
	return p, nil
}

// attach makes the server. It shares the pools, the guard and the metrics of the HTTP front end.
func (p *zooKeeperPort) attach(m zk.Member, spec Member, o *config.Config, c api.Config) {
	cfg := zk.Config{
		Options: p.options.Options, Member: m, Guard: c.Guard, Metrics: c.Metrics.Metrics, Limits: frontend.Limits(c.Limits),
		Log: c.Logger, Conditions: spec.conditions, Name: c.Name, Version: c.Version,
		Settings: zk.Settings{Port: portOf(p.plain), SecurePort: portOf(p.secure), DataDir: spec.Dir, Tick: o.Tick, MaxFiles: openFiles()},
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

func portOf(ln net.Listener) int {
	if ln == nil {
		return 0
	}
	return ln.Addr().(*net.TCPAddr).Port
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
		users, err = userfile.Values(file, raw)
	}
	for name, password := range users {
		if password == "" {
			err = fmt.Errorf("%q has no password", name)
		}
	}
	if err != nil {
		return nil, &FileError{"zk-sasl-users", fmt.Errorf("couldn't read the SASL users in %s: %w", file, err)}
	}
	return users, nil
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

// servers returns a function for each listener, which serves until ctx ends.
func (p *zooKeeperPort) servers(ctx context.Context) (all []func() error) {
	add := func(ln net.Listener, secure *tls.Config) {
		all = append(all, func() error { p.Serve(ctx, ln, secure); return nil })
	}
	if p.plain != nil {
		add(p.plain, nil)
	}
	if p.secure != nil {
		add(p.secure, p.certs.ZooKeeper(p.options.ClientAuth == "need", func() []*x509.Certificate { return *p.cas.Load() }))
	}
	return all
}

// close is for a port that was never served. p may be nil.
func (p *zooKeeperPort) close() {
	if p != nil {
		closeAll(p.plain, p.secure)
	}
}
