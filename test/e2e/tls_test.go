package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/test/testenv"
)

// orPanic returns the result of a step that only prepares a test.
func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// expectOutput runs a program, and checks its exit code and a part of its output.
func expectOutput(t *testing.T, code int, want string, env []string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "COORD_TIMEOUT=" + slowest.String()}, env...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		t.Errorf("%q: %v\n%s\nwant exit code %d and %q", args, err, out, code, want)
	}
}

// pollUntil waits for a condition in another process.
func pollUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(slowest); !done(); time.Sleep(10 * time.Millisecond) {
		if t.Failed() || time.Now().After(end) {
			t.Fatalf("gave up waiting for %s", what)
		}
	}
}

// newCA returns a directory with the certificates of three members and the client ops.
func newCA(t *testing.T) string {
	dir := t.TempDir()
	expectOutput(t, 0, "created", nil, binary, "tls", "init", dir, "--member=n1=db1.test", "--member=n2", "--member=n3", "--client=ops")
	return dir
}

// clientConfig returns a configuration that always presents the certificate in dir, so that the member has to judge it.
func clientConfig(dir string) *tls.Config {
	config := orPanic(certs.ClientFiles{Dir: dir}.Config())
	if get := config.GetClientCertificate; get != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return get(nil) }
	}
	return config
}

// httpsClient returns a client that makes a handshake for each request.
func httpsClient(config *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
}

// presents reports whether both ports of p present the certificate in dir.
func (p *process) presents(dir string) bool {
	config := clientConfig(dir)
	want := orPanic(config.GetClientCertificate(nil)).Leaf
	for _, addr := range []string{p.http, p.peers} {
		conn, err := tls.Dial("tcp", addr, config)
		if err != nil {
			return false
		}
		conn.Close()
		if !conn.ConnectionState().PeerCertificates[0].Equal(want) {
			return false
		}
	}
	return true
}

// meetAs contacts the peer port of p under the name of a member. Without config it uses plain TCP.
func (p *process) meetAs(ctx context.Context, name string, config *tls.Config) error {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if config == nil {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	}
	for end := time.Now().Add(slowest); ; {
		_, err := peer.Meet(ctx, dial, p.peers, peer.PeerInfo{Name: name, Member: 1, Fresh: true, Members: []peer.Member{{Name: name}}})
		if e, ok := errors.AsType[net.Error](err); !ok || !e.Timeout() || time.Now().After(end) {
			return err
		}
	}
}

// isAdmitted reports whether meetAs got past the check of the certificate. The cluster then finds that the directory is empty.
func isAdmitted(err error) bool {
	return err == nil || strings.Contains(err.Error(), "coord members replace")
}

// TestFurtherTLSPorts: a member with TLS also serves plain clients at plain-listen, and ZooKeeper's clients at zk-tls-listen.
func TestFurtherTLSPorts(t *testing.T) {
	t.Parallel()
	dir := newCA(t)
	plain := &process{name: "plain-listen", http: testenv.FreeAddr(t)}
	zooKeeper := testenv.FreeAddr(t)
	(&cluster{t: t, prepare: func(p *process) {
		p.flags = []string{"--tls-dir", filepath.Join(dir, p.name), "--plain-listen", plain.http, "--zk-tls-listen", zooKeeper, "--zk-session-max", "1h"}
		p.https = httpsClient(clientConfig(dir))
	}}).startMembers(t, 1)
	plain.must(t, "GET", "/v1/nodes/", "", nil)

	var c *zkclient.Conn
	pollUntil(t, "a session at zk-tls-listen", func() bool {
		conn, err := tls.Dial("tcp", zooKeeper, clientConfig(dir+"/ops"))
		if err != nil {
			return false
		}
		conn.SetDeadline(time.Now().Add(2 * slowest))
		c, err = zkclient.Connect(conn, withoutPings)
		return err == nil
	})
	defer c.Close()
	reply, _ := callZK(t, c, jute.OpWhoAmI, nil)
	var identities []string
	for range reply.Body.Int() {
		scheme := reply.Body.String()
		identities = append(identities, scheme+":"+reply.Body.String())
	}
	if !slices.Contains(identities, "x509:CN=ops") {
		t.Errorf("whoAmI: %q, want x509:CN=ops among them", identities)
	}
}

// TestTLSCluster: three members run with the files of coord tls init.
func TestTLSCluster(t *testing.T) {
	t.Parallel()
	dir, foreign := newCA(t), newCA(t)
	c := (&cluster{t: t, env: steady, prepare: func(p *process) {
		p.flags, p.https = []string{"--tls-dir", filepath.Join(dir, p.name)}, httpsClient(clientConfig(dir))
	}}).startMembers(t, 3)
	p, ca := c.members[0], dir+"/ca.crt"
	url := "https://" + p.http
	for _, key := range []string{"/ca.key", "/n1/tls.key"} {
		if mode := orPanic(os.Stat(dir + key)).Mode(); mode != 0o600 {
			t.Errorf("%s has the mode %v", key, mode)
		}
	}

	t.Run("curl", func(t *testing.T) {
		testenv.NeedPrograms(t, "curl")
		curl := func(want string, args ...string) {
			t.Helper()
			expectOutput(t, 0, want, nil, append([]string{"curl", "-isS", "--cacert", ca}, args...)...)
		}
		curl("HTTP/2 201", "-X", "PUT", "-d", "hello", url+"/v1/nodes/a")
		curl("hello", "--tls-max", "1.2", "--http1.1", "https://"+c.members[1].http+"/v1/nodes/a")
		curl("CN=ops", "--cert", dir+"/ops/tls.crt", "--key", dir+"/ops/tls.key", url+"/v1/whoami")
		curl("HTTPS", "http://"+p.http+"/v1/nodes/a")
		curl("hello", "-H", "Host: DB1.test:7070", url+"/v1/nodes/a")
		curl("HTTP/2 421", "-H", "Host: other.test", url+"/v1/nodes/a")
		curl(`coord_client_connections{tls="no"} 0`, url+"/metrics")
	})

	t.Run("commands", func(t *testing.T) {
		env := []string{"COORD_ENDPOINTS=" + p.http}
		expectOutput(t, 0, "healthy", env, binary, "status", "--wait", "healthy", "--cacert", ca)
		expectOutput(t, 0, "", append(env, "COORD_TLS_DIR="+dir+"/ops"), binary, "lock", "l", "--", binary, "set", "/b", "1")
		expectOutput(t, 3, "--cacert "+ca, env, binary, "get", "/none", "--cacert", ca, "--cert", dir+"/ops/tls.crt", "--cert-key", dir+"/ops/tls.key")
		expectOutput(t, 1, "--cacert", env, binary, "status")
		expectOutput(t, 5, "--cacert", env, binary, "set", "/b", "2", "--tls-dir", foreign)
		expectOutput(t, 5, "use a client certificate", env, binary, "set", "/b", "2", "--tls-dir", foreign+"/ops", "--cacert", ca)
		expectOutput(t, 1, `needs the DNS name "n1.member.coord"`, nil,
			binary, "serve", "--data-dir", t.TempDir(), "--listen", testenv.FreeAddr(t), "--tls-dir", dir+"/n2")
	})

	t.Run("peer port", func(t *testing.T) {
		if err := p.meetAs(t.Context(), "n2", clientConfig(dir+"/n2")); !isAdmitted(err) {
			t.Errorf("n2 is refused: %v", err)
		}
		old, stranger := clientConfig(dir+"/n2"), clientConfig(foreign+"/n2")
		old.MaxVersion, stranger.RootCAs = tls.VersionTLS12, old.RootCAs
		for what, config := range map[string]*tls.Config{
			"a client's certificate": clientConfig(dir + "/ops"), "another member's certificate": clientConfig(dir + "/n3"),
			"no certificate": clientConfig(dir), "another CA": stranger, "TLS 1.2": old, "plain TCP": nil,
		} {
			if isAdmitted(p.meetAs(t.Context(), "n2", config)) {
				t.Errorf("%s is accepted for n2", what)
			}
		}
		c.waitReady(p)
	})
}

// expiryMetric returns the line of /metrics for a certificate.
func expiryMetric(c *x509.Certificate) string {
	return fmt.Sprintf("coord_tls_certificate_expiry_timestamp_seconds %g\n", float64(c.NotAfter.Unix()))
}
