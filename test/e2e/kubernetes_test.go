package e2e

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// mount issues the certificate and updates the volume as the kubelet does: each file is a link into ..data, which is a
// link to a new directory.
func (m *manifest) mount(volume, caDir string, key crypto.Signer, encoded *pem.Block, days int) *x509.Certificate {
	ca := orPanic(tls.LoadX509KeyPair(caDir+"/ca.crt", caDir+"/ca.key"))
	end := time.Now().AddDate(0, 0, days)
	cert := &x509.Certificate{DNSNames: m.DNSNames, NotBefore: end.AddDate(-1, 0, 0), NotAfter: end} // members warn in its last 30 days
	cert.Subject.CommonName = m.CommonName
	for _, ip := range m.IPAddresses {
		cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(ip))
	}
	for _, name := range m.Usages {
		if usage, ok := map[string]x509.ExtKeyUsage{"server auth": x509.ExtKeyUsageServerAuth, "client auth": x509.ExtKeyUsageClientAuth}[name]; ok {
			cert.ExtKeyUsage = append(cert.ExtKeyUsage, usage)
		}
	}
	der := orPanic(x509.CreateCertificate(rand.Reader, cert, ca.Leaf, key.Public(), ca.PrivateKey))
	old, _ := filepath.EvalSymlinks(volume + "/..data")
	dir := orPanic(os.MkdirTemp(volume, "..version"))
	for file, block := range map[string]*pem.Block{
		"ca.crt": {Type: "CERTIFICATE", Bytes: ca.Leaf.Raw}, "tls.crt": {Type: "CERTIFICATE", Bytes: der}, "tls.key": encoded,
	} {
		orPanic(0, os.WriteFile(filepath.Join(dir, file), pem.EncodeToMemory(block), 0o644))
		if old == "" {
			orPanic(0, os.Symlink("..data/"+file, filepath.Join(volume, file)))
		}
	}
	orPanic(0, os.Symlink(filepath.Base(dir), volume+"/..data_tmp"))
	orPanic(0, os.Rename(volume+"/..data_tmp", volume+"/..data"))
	orPanic(0, os.RemoveAll(old))
	return cert
}

// TestKubernetesSecret runs the members of deploy/kubernetes as processes that share one wildcard certificate, and
// renews it with each key format of cert-manager.
func TestKubernetesSecret(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := readManifests(t)["Certificate/coord-members"]
	ca := newCA(t)
	volume := t.TempDir()
	rsaKey, ecKey := orPanic(rsa.GenerateKey(rand.Reader, 2048)), orPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	cert := m.mount(volume, ca, rsaKey, &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)}, 20)
	list := strings.Split(readManifests(t)["ConfigMap/coord-cluster"].Data["COORD_CLUSTER"], ",")
	env := []string{"COORD_TLS_DIR=" + volume}
	c := (&cluster{t: t, env: append(env, steady...), prepare: func(p *process) {
		p.name, _, _ = strings.Cut(list[0], "=")
		p.https, list = httpsClient(clientConfig(ca)), list[1:]
	}}).startMembers(t, 3)

	first := c.members[0]
	env = append(env, "COORD_LISTEN="+strings.TrimPrefix(first.http, "127.0.0.1"))
	expectOutput(t, 0, "", env, binary, "check", "--member", "-q")
	expectOutput(t, 0, "valid until "+cert.NotAfter.UTC().Format(time.DateOnly), env, binary, "status", "--wait", "healthy")
	t.Run("curl", func(t *testing.T) {
		testenv.NeedPrograms(t, "curl")
		expectOutput(t, 0, "", nil, "curl", "-fsS", "--cacert", ca+"/ca.crt", "-H", "Host: coord-0.coord-members.coord.svc", "https://"+first.http+"/v1/cluster")
	})

	for i, key := range []*pem.Block{
		{Type: "EC PRIVATE KEY", Bytes: orPanic(x509.MarshalECPrivateKey(ecKey))},
		{Type: "PRIVATE KEY", Bytes: orPanic(x509.MarshalPKCS8PrivateKey(ecKey))},
	} {
		cert := m.mount(volume, ca, ecKey, key, 90+i)
		for _, p := range c.members {
			p.cmd.Process.Signal(syscall.SIGHUP) // instead of waiting for a minute
			pollUntil(t, key.Type, func() bool { return p.presents(volume) })
			if text, _ := p.must(t, "GET", "/metrics", "", nil); !strings.Contains(text, expiryMetric(cert)) {
				t.Errorf("%s doesn't report %s", p.name, expiryMetric(cert))
			}
		}
	}
}
