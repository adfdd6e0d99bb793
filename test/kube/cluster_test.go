package kube

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

var withKubernetes = flag.Bool("kubernetes", false, "run the tests that need the programs of Kubernetes in PATH")

const (
	nodes    = 7
	patience = 10 * time.Minute // for one step; only a failing test waits that long
	interval = 300 * time.Millisecond
)

// cluster is Kubernetes on loopback.
type cluster struct {
	t          *testing.T
	ctx        context.Context
	background sync.WaitGroup
	dir        string
	url, token string
	ca         *authority
	client     *http.Client

	mu       sync.Mutex
	addrs    map[string]string        // on loopback, by "namespace/host:port"
	workers  map[string]*worker       // by the UID of the pod
	programs map[string]func() string // by the tag of the image

	// stopping is called before a running container gets SIGTERM. It may be nil.
	stopping func(*worker)
}

func startCluster(t *testing.T) *cluster {
	if !*withKubernetes {
		t.Skip("needs -kubernetes; see .ci/kubernetes")
	}
	testenv.NeedPrograms(t, "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "git")
	needHelm(t)
	address, etcd := testenv.FreeAddr(t), "http://"+testenv.FreeAddr(t)
	c := &cluster{
		t: t, ctx: t.Context(), dir: testenv.SocketDir(t), url: "https://" + address, token: rand.Text(), ca: newAuthority(),
		addrs: map[string]string{}, workers: map[string]*worker{}, programs: map[string]func() string{},
	}
	t.Cleanup(c.background.Wait)
	roots := x509.NewCertPool()
	roots.AddCert(c.ca.cert)
	c.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, Timeout: 30 * time.Second}
	own := c.ca.issue("localhost", nil, []string{"127.0.0.1"})
	own["tokens"] = []byte(c.token + ",admin,admin,system:masters\n")
	own["kubeconfig"] = fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: local
contexts: [{name: local, context: {cluster: local, user: admin}}]
clusters: [{name: local, cluster: {server: %q, certificate-authority: ca.crt}}]
users: [{name: admin, user: {token: %q}}]`, c.url, c.token)
	writeFiles(c.dir, own)

	_, port, _ := strings.Cut(address, ":")
	c.spawn("etcd", "--data-dir=etcd", "--unsafe-no-fsync", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd, "--listen-peer-urls=http://"+testenv.FreeAddr(t))
	c.spawn("kube-apiserver", "--etcd-servers="+etcd, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key", "--token-auth-file=tokens",
		"--service-account-key-file=tls.crt", "--service-account-signing-key-file=tls.key", "--service-account-issuer="+c.url,
		"--service-cluster-ip-range=10.96.0.0/24", "--disable-admission-plugins=ServiceAccount", "--kubelet-preferred-address-types=InternalIP",
		"--kubelet-client-certificate=tls.crt", "--kubelet-client-key=tls.key",
		"--feature-gates=TranslateStreamCloseWebsocketRequests=false") // so kubectl exec reaches serveExec as WebSocket, not as SPDY
	c.program("VERSION")
	c.until("the API server is ready", func() bool { return c.request("GET", "/readyz", nil) == "ok" })
	for _, kind := range []string{"Issuer.cert-manager.io", "Certificate.cert-manager.io", "ServiceMonitor.monitoring.coreos.com", "PrometheusRule.monitoring.coreos.com"} {
		c.define(kind)
	}
	c.spawn("kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,job,disruption,garbagecollector,pvc-protection,namespace")
	c.addNodes(c.serveKubelet(own))
	c.background.Go(func() {
		for c.pause(interval) {
			c.issueCertificates()
			c.bindClaims()
			c.syncPods()
		}
	})
	return c
}

func writeFiles(dir string, files map[string][]byte) {
	must(0, os.MkdirAll(dir, 0o700))
	for name, data := range files {
		must(0, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
}

// spawn starts a part of the control plane, which ends with the test.
func (c *cluster) spawn(program string, args ...string) {
	log := must(os.Create(filepath.Join(c.dir, program+".log")))
	defer log.Close()
	cmd := exec.CommandContext(c.ctx, program, args...)
	cmd.Dir = c.dir
	cmd.Stdout, cmd.Stderr = log, log
	must(0, cmd.Start())
	c.background.Go(func() {
		if err := cmd.Wait(); c.ctx.Err() == nil {
			c.t.Errorf("%s has ended: %v\n%s", program, err, tail(log.Name()))
		}
	})
}

func tail(file string) []byte {
	text, _ := os.ReadFile(file) // a container that never ran has no log
	return text[max(0, len(text)-3000):]
}

// pause returns false if the test has ended.
func (c *cluster) pause(d time.Duration) bool {
	select {
	case <-c.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (c *cluster) until(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); !done(); c.pause(interval) {
		if c.t.Failed() || time.Now().After(end) {
			c.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

type fields = map[string]any

// request returns the body of a successful response, or "". The callers try again in their next round.
func (c *cluster) request(method, path string, body fields) string {
	text := ""
	if body != nil {
		text = string(must(json.Marshal(body)))
	}
	req := must(http.NewRequestWithContext(c.ctx, method, c.url+path, strings.NewReader(text)))
	req.Header.Set("Authorization", "Bearer "+c.token)
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode >= http.StatusBadRequest {
		return ""
	}
	return string(answer)
}

// get returns an object of the core group. Its name is "" if there is none.
func (c *cluster) get(namespace, resource, name string) object {
	return decode[object](c.request("GET", "/api/v1/namespaces/"+namespace+"/"+resource+"/"+name, nil))
}

func (c *cluster) list(path string) []object {
	return decode[struct{ Items []object }](c.request("GET", path, nil)).Items
}

// define adds a custom resource that accepts any fields. The tests of tools/release have the real schemas.
func (c *cluster) define(name string) {
	kind, group, _ := strings.Cut(name, ".")
	plural := strings.ToLower(kind) + "s"
	schema := fields{"openAPIV3Schema": fields{"type": "object", "x-kubernetes-preserve-unknown-fields": true}}
	c.until(name+" is served", func() bool {
		c.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", fields{
			"metadata": fields{"name": plural + "." + group},
			"spec": fields{
				"group": group, "scope": "Namespaced", "names": fields{"kind": kind, "plural": plural},
				"versions": []fields{{"name": "v1", "served": true, "storage": true, "schema": schema}},
			},
		})
		return c.request("GET", "/apis/"+group+"/v1/"+plural, nil) != ""
	})
}

func (c *cluster) addNodes(kubeletPort int) {
	for i := range nodes {
		name := fmt.Sprint("node-", i)
		c.until(name+" exists", func() bool {
			return c.request("POST", "/api/v1/nodes", fields{"metadata": fields{"name": name}, "status": fields{
				"addresses":       []fields{{"type": "InternalIP", "address": "127.0.0.1"}},
				"daemonEndpoints": fields{"kubeletEndpoint": fields{"Port": kubeletPort}},
				"conditions":      []fields{{"type": "Ready", "status": "True"}},
			}}) != ""
		})
	}
}

func (c *cluster) bindClaims() {
	for _, claim := range c.list("/api/v1/persistentvolumeclaims") {
		if m := claim.Metadata; claim.Status.Phase != "Bound" {
			c.request("PATCH", "/api/v1/namespaces/"+m.Namespace+"/persistentvolumeclaims/"+m.Name+"/status", fields{"status": fields{"phase": "Bound"}})
		}
	}
}

// program returns the binary of an image, or "" if that can't be pulled. The tag of a release stands for that release, and any other one
// for this checkout, unless it has the word "wrong".
func (c *cluster) program(tag string) string {
	if strings.Contains(tag, "wrong") {
		return ""
	}
	if tag != testenv.LastRelease {
		tag = "VERSION"
	}
	c.mu.Lock()
	if c.programs[tag] == nil {
		c.programs[tag] = sync.OnceValue(func() string { return c.build(tag) })
	}
	build := c.programs[tag]
	c.mu.Unlock()
	return build()
}

func (c *cluster) build(tag string) string {
	path := filepath.Join(c.dir, "images", tag, "coord")
	must(0, os.MkdirAll(filepath.Dir(path), 0o700))
	if tag == testenv.LastRelease {
		if err := testenv.BuildRelease(c.ctx, root, tag, path); err != nil {
			c.t.Error(err)
		}
	} else if out, err := exec.CommandContext(c.ctx, "go", "build", "-C", root, "-o", path, "./cmd/coord").CombinedOutput(); err != nil {
		c.t.Errorf("go build: %v\n%s", err, out)
	}
	return path
}
