package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/server/config"
)

// Check runs those checks of a start that change nothing, and returns the errors by option. It doesn't read the data, and doesn't
// test whether a port is free, because a running member may have it.
func Check(o *config.Config) map[string]error {
	found := checkFiles(o)
	for option, addr := range listenAddresses(o) {
		host, _, _ := net.SplitHostPort(addr)
		found.add(option, canListen(net.JoinHostPort(host, "0")))
	}
	return found
}

// CheckRestart is Check for a member that runs with other options, in a cluster of that size. It also finds the options that
// don't fit its data, and new ports that are taken.
func CheckRestart(running, next *config.Config, members int) map[string]error {
	return (&nextStart{running: running, members: func() int { return members }}).compare(next)
}

// faults has errors by option.
type faults map[string]error

// add keeps the first error of an option. err may be nil.
func (f faults) add(option string, err error) {
	if err != nil && f[option] == nil {
		f[option] = err
	}
}

// checkFiles opens the files that a start would open.
func checkFiles(o *config.Config) faults {
	found := faults{}
	if o.DataDir != "" {
		found.add("data-dir", storage.CheckDir(vfs.OS(), o.DataDir))
	}
	if o.TLSDir != "" {
		_, err := os.Stat(o.TLSDir)
		if o.Name != "" { // the certificate must have the name, which a file may leave to a flag
			_, err = certs.Open(o.TLSDir, o.Name, slog.New(slog.DiscardHandler))
		}
		found.add("tls-dir", err)
	}
	if o.AuditLog != "" && o.Audit != "off" {
		found.add("audit-log", canAppend(o.AuditLog))
	}
	if z := o.ZooKeeper; z.Listen+z.TLSListen != "" {
		_, err := readSASLUsers(z.SASLUsers)
		found.add("zk-sasl-users", err)
		_, err = readClientCAs(z.ClientCA)
		found.add("zk-client-ca", err)
		_, err = new(keytab).load(&z)
		found.add("zk-keytab", err)
	}
	return found
}

// listenAddresses returns the addresses at which a member listens, by option.
func listenAddresses(o *config.Config) map[string]string {
	all := map[string]string{"listen": o.Listen}
	for option, addr := range map[string]string{
		"plain-listen": o.PlainListen, "dns-listen": o.DNSListen, "zk-listen": o.ZooKeeper.Listen, "zk-tls-listen": o.ZooKeeper.TLSListen,
	} {
		if addr != "" {
			all[option] = addr
		}
	}
	if len(o.Cluster) > 1 {
		all["peer-listen"] = o.PeerListen
	}
	return all
}

// resolveTimeout limits the wait for the name in an address. A start would wait longer, so a slow name server isn't an error.
const resolveTimeout = time.Second

// canListen opens a port and closes it again.
func canListen(addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	switch {
	case err == nil:
		return ln.Close()
	case ctx.Err() != nil:
		return nil
	}
	host, port, _ := net.SplitHostPort(addr)
	if port == "0" {
		addr = host
	}
	return fmt.Errorf("couldn't listen at %s: %w", addr, errors.Unwrap(err))
}

// canAppend returns an error if a file can't be opened for writing, or its directory is missing. It creates nothing,
// because logrotate may be about to, and it opens only regular files, because a pipe could block.
func canAppend(file string) error {
	info, err := os.Stat(file)
	if errors.Is(err, os.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(file))
		return err
	}
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	return f.Close()
}
