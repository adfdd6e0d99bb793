package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/server/config"
)

// manifest has the fields that the tests use, from the spec of any object in deploy/kubernetes.
type manifest struct {
	CommonName  string   `yaml:"commonName"`
	DNSNames    []string `yaml:"dnsNames"`
	IPAddresses []string `yaml:"ipAddresses"`
	Usages      []string

	Replicas    int
	ServiceName string `yaml:"serviceName"`
	Template    struct {
		Spec struct {
			Containers []container
			Grace      int `yaml:"terminationGracePeriodSeconds"`
		}
	}
	Claims []struct{ Metadata struct{ Name string } } `yaml:"volumeClaimTemplates"`

	Ingress []struct {
		From  []map[string]any
		Ports []struct{ Port int }
	}

	Endpoints []struct {
		Scheme, Path string
		TLS          struct {
			ServerName string                `yaml:"serverName"`
			KeySecret  struct{ Name string } `yaml:"keySecret"`
		} `yaml:"tlsConfig"`
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        map[string]map[string]string `yaml:"valueFrom"`
	}
	Mounts    []map[string]string `yaml:"volumeMounts"`
	Lifecycle struct {
		PreStop struct{ Sleep struct{ Seconds int } } `yaml:"preStop"`
	}
	Startup   probe `yaml:"startupProbe"`
	Readiness probe `yaml:"readinessProbe"`
	Liveness  probe `yaml:"livenessProbe"`
}

type probe struct {
	Get struct{ Scheme, Port, Path string } `yaml:"httpGet"`
}

// readManifests returns the objects by "kind/name".
func readManifests(t *testing.T) map[string]*manifest {
	all := map[string]*manifest{}
	for _, file := range orPanic(filepath.Glob("../../deploy/kubernetes/*.yaml")) {
		for doc := range strings.SplitSeq(string(orPanic(os.ReadFile(file))), "---\n") {
			var object struct {
				Kind     string
				Metadata struct{ Name string }
				Spec     manifest
			}
			if err := yaml.Unmarshal([]byte(doc), &object); err != nil {
				t.Fatal(err)
			}
			all[object.Kind+"/"+object.Metadata.Name] = &object.Spec
		}
	}
	return all
}

// passes runs a probe like the kubelet, which neither has a certificate nor checks one.
func (p *process) passes(probe probe) bool {
	kubelet := httpsClient(&tls.Config{InsecureSkipVerify: true})
	return probe.Get.Port == "7070" && statusOf(kubelet, probe.Get.Scheme+"://"+p.http+probe.Get.Path) == 200
}

func statusOf(client *http.Client, url string) int {
	resp, err := client.Get(url)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

// startPod starts p with the arguments and variables of the StatefulSet and the image. Only addresses and mount points
// are replaced by those of this machine.
func (c *cluster) startPod(p *process, set *manifest, tlsVolume string) {
	pod := set.Template.Spec.Containers[0]
	_, env := readComposeFile(c.t)
	for _, v := range pod.Env {
		if env[v.Name] = v.Value; v.From["fieldRef"]["fieldPath"] == "metadata.name" {
			env[v.Name] = p.name
		}
	}
	moves := []string{"=:7070", "=" + p.http, "=:7071", "=" + p.peers}
	for _, q := range c.members {
		moves = append(moves, q.name+"."+set.ServiceName+":7071", q.peers)
	}
	for _, m := range pod.Mounts {
		dir := tlsVolume
		if m["name"] != "tls" {
			dir = filepath.Join(p.dir, m["name"])
			orPanic(0, os.MkdirAll(dir, 0o775))
		}
		moves = append(moves, "="+m["mountPath"], "="+dir)
	}
	p.cmd = exec.Command(binary, pod.Args...)
	for name, value := range env {
		p.cmd.Env = append(p.cmd.Env, strings.NewReplacer(moves...).Replace(name+"="+value))
	}
	p.cmd.Env, p.cmd.Stderr = append(p.cmd.Env, steady...), p.log
	orPanic(0, p.cmd.Start())
	c.t.Cleanup((&cluster{t: c.t, members: []*process{p}}).stop)
	pollUntil(c.t, "the startup probe of "+p.name, func() bool { return p.passes(pod.Startup) })
}

// TestKubernetesManifests checks what processes on one machine can't show.
func TestKubernetesManifests(t *testing.T) {
	all := readManifests(t)
	set := all["StatefulSet/coord"]
	pod := set.Template.Spec.Containers[0]

	cert := &x509.Certificate{DNSNames: all["Certificate/coord-members"].DNSNames}
	for _, host := range []string{"coord.coord.svc", "coord-0." + set.ServiceName + ".coord.svc"} {
		if err := errors.Join(cert.VerifyHostname(host), cert.VerifyHostname(host+".cluster.local")); err != nil {
			t.Error(err)
		}
	}

	_, env := readComposeFile(t)
	for _, v := range pod.Env {
		env[v.Name] = v.Value
	}
	claimOf := func(dir string) string {
		for _, m := range pod.Mounts {
			for _, c := range set.Claims {
				if c.Metadata.Name == m["name"] && strings.HasPrefix(dir, m["mountPath"]+"/") {
					return m["name"]
				}
			}
		}
		t.Errorf("%s is on no persistent volume", dir)
		return ""
	}
	if claimOf(env["COORD_DATA_DIR"]) == claimOf(env["COORD_BACKUP_DIR"]) {
		t.Error("the backups are on the data volume")
	}

	defaults, sleep := config.New(), time.Duration(pod.Lifecycle.PreStop.Sleep.Seconds)*time.Second
	if stop := sleep + defaults.HandOverTimeout + defaults.Limits.DrainTimeout; sleep == 0 || stop >= time.Duration(set.Template.Spec.Grace)*time.Second {
		t.Errorf("preStop takes %s, a stop up to %s, and the grace period is %d s", sleep, stop, set.Template.Spec.Grace)
	}

	admitted := map[string]string{}
	for _, rule := range all["NetworkPolicy/coord"].Ingress {
		for _, p := range rule.Ports {
			admitted[fmt.Sprint(":", p.Port)] += fmt.Sprint(rule.From)
		}
	}
	const members = "[map[podSelector:map[matchLabels:map[app:coord]]]]"
	if admitted[env["COORD_PEER_LISTEN"]] != members || !strings.Contains(admitted[env["COORD_LISTEN"]], "coord-client:true") {
		t.Errorf("the NetworkPolicy admits %v", admitted)
	}
}

// TestKubernetesPods runs the pods of deploy/kubernetes as processes, with their probes and the ServiceMonitor's scrape.
func TestKubernetesPods(t *testing.T) {
	t.Parallel()
	all, ca, c := readManifests(t), newCA(t), &cluster{t: t}
	issue := func(name string) string {
		volume, key := t.TempDir(), orPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
		all["Certificate/"+name].mount(volume, ca, key, &pem.Block{Type: "EC PRIVATE KEY", Bytes: orPanic(x509.MarshalECPrivateKey(key))}, 90)
		return volume
	}
	set, scrape, volume := all["StatefulSet/coord"], all["ServiceMonitor/coord"].Endpoints[0], issue("coord-members")
	pod := set.Template.Spec.Containers[0]
	for i := range set.Replicas {
		c.add(t).name = fmt.Sprint("coord-", i)
	}
	first := c.members[0]
	c.startPod(first, set, volume)
	if live, ready := first.passes(pod.Liveness), first.passes(pod.Readiness); !live || ready {
		t.Fatalf("a pod without a majority: live %v, ready %v", live, ready)
	}
	for _, p := range c.members[1:] {
		c.startPod(p, set, volume)
	}
	expectOutput(t, 0, "3 of 3", first.cmd.Env, binary, "status", "--wait", "healthy") // kubectl exec
	expectOutput(t, 0, "", first.cmd.Env, binary, "upgrade")
	page := string(orPanic(os.ReadFile("../../docs/kubernetes.md")))
	for _, m := range regexp.MustCompile(`(?m)-- /coord ((?:accounts|rules) [^>\n]*)`).FindAllStringSubmatch(page, -1) {
		expectOutput(t, 0, "", first.cmd.Env, append([]string{binary}, strings.Fields(m[1])...)...)
	}

	prometheus := clientConfig(issue(scrape.TLS.KeySecret.Name))
	prometheus.ServerName = scrape.TLS.ServerName
	for _, p := range c.members {
		url := scrape.Scheme + "://" + p.http + scrape.Path
		pollUntil(t, "the rule at "+p.name, func() bool { return statusOf(httpsClient(clientConfig(ca)), url) == 401 })
		if code := statusOf(httpsClient(prometheus), url); code != 200 {
			t.Errorf("scrape of %s: status %d", p.name, code)
		}
		pollUntil(t, "the probes of "+p.name, func() bool { return p.passes(pod.Readiness) && p.passes(pod.Liveness) })
	}
	if code := first.terminate(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}
