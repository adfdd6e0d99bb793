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
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/test/testenv"
)

// manifest has the fields that the tests use, from the spec of any object in deploy/kubernetes.
type manifest struct {
	CommonName  string   `yaml:"commonName"`
	DNSNames    []string `yaml:"dnsNames"`
	IPAddresses []string `yaml:"ipAddresses"`
	Usages      []string

	Containers []container       // of a Pod
	Data       map[string]string // of a ConfigMap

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
	Image string
	Args  []string
	Env   []struct {
		Name, Value string
		From        map[string]map[string]string `yaml:"valueFrom"`
	}
	EnvFrom []struct {
		ConfigMap struct {
			Name     string
			Optional bool
		} `yaml:"configMapRef"`
	} `yaml:"envFrom"`
	Mounts    []map[string]string `yaml:"volumeMounts"`
	Lifecycle struct {
		PreStop struct{ Exec struct{ Command []string } } `yaml:"preStop"`
	}
	Startup   probe `yaml:"startupProbe"`
	Readiness probe `yaml:"readinessProbe"`
	Liveness  probe `yaml:"livenessProbe"`
}

type probe struct {
	Get   struct{ Scheme, Port, Path string } `yaml:"httpGet"`
	Grace int                                 `yaml:"terminationGracePeriodSeconds"`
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
				Data     map[string]string
			}
			if err := yaml.Unmarshal([]byte(doc), &object); err != nil {
				t.Fatal(err)
			}
			object.Spec.Data = object.Data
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

// podEnv returns the variables of a container and the image, for p. Only addresses and mount points are replaced by those
// of this machine.
func (k *kubectl) podEnv(p *process, pod container) (list []string) {
	_, env := readComposeFile(k.t)
	for _, from := range pod.EnvFrom {
		if name := from.ConfigMap.Name; !from.ConfigMap.Optional || k.applied[strings.TrimPrefix(name, "coord-")+".yaml"] {
			maps.Copy(env, k.all["ConfigMap/"+name].Data)
		}
	}
	for _, v := range pod.Env {
		env[v.Name] = v.Value
		if v.From["fieldRef"]["fieldPath"] == "metadata.name" {
			env[v.Name] = p.name
		}
	}
	moves := []string{"=:7070", "=" + p.http, "=:7071", "=" + p.peers}
	for _, q := range k.members {
		moves = append(moves, q.name+"."+k.set().ServiceName+":7071", q.peers)
	}
	for _, m := range pod.Mounts {
		dir := map[string]string{"tls": k.tls, "admin": k.admin}[m["name"]]
		if dir == "" {
			dir = filepath.Join(p.dir, m["name"])
			orPanic(0, os.MkdirAll(dir, 0o775))
		}
		moves = append(moves, "="+m["mountPath"], "="+dir)
	}
	for name, value := range env {
		list = append(list, strings.NewReplacer(moves...).Replace(name+"="+value))
	}
	return append(list, "COORD_TICK=100ms", "COORD_ELECTION_TIMEOUT=2s", "COORD_HAND_OVER_TIMEOUT=1s") // restarts wait for these
}

// startPod starts p as a pod of the StatefulSet.
func (k *kubectl) startPod(p *process, pod container) {
	k.running[p.name] = true
	p.cmd = exec.Command(binary, pod.Args...)
	p.cmd.Env, p.cmd.Stderr = k.podEnv(p, pod), p.log
	orPanic(0, p.cmd.Start())
	k.t.Cleanup((&cluster{t: k.t, members: []*process{p}}).stop)
	pollUntil(k.t, "the startup probe of "+p.name, func() bool { return p.passes(pod.Startup) })
}

// issue returns a volume with a certificate of certificates.yaml or monitoring.yaml.
func (k *kubectl) issue(name string) string {
	volume, key := k.t.TempDir(), orPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	k.all["Certificate/"+name].mount(volume, k.ca, key, &pem.Block{Type: "EC PRIVATE KEY", Bytes: orPanic(x509.MarshalECPrivateKey(key))}, 90)
	return volume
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

	for _, v := range all["Pod/coord-restore"].Containers[0].Env {
		if v.Name == "COORD_CLUSTER" && v.Value != all["ConfigMap/coord-cluster"].Data[v.Name] {
			t.Errorf("restore.yaml has other members: %s", v.Value)
		}
	}

	defaults, hook := config.New(), strings.Join(pod.Lifecycle.PreStop.Exec.Command, " ")
	stop := defaults.HandOverTimeout + defaults.Limits.DrainTimeout
	wait, err := time.ParseDuration(strings.TrimPrefix(hook, "/coord members may-stop --pre-stop --timeout="))
	if grace := set.Template.Spec.Grace; err != nil || wait+stop >= time.Duration(grace)*time.Second {
		t.Errorf("preStop is %q, a stop takes up to %s, and the grace period is %d s; want may-stop, and time for both", hook, stop, grace)
	}
	for _, p := range []probe{pod.Startup, pod.Liveness} {
		if grace := time.Duration(p.Grace) * time.Second; grace <= stop || grace > time.Minute {
			t.Errorf("a container that fails a probe gets %s to stop; want more than %s, and at most a minute", grace, stop)
		}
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

// TestKubernetesPods runs the pods of deploy/kubernetes as processes, with their probes and the
// ServiceMonitor's scrape, and follows the steps of docs/operate/kubernetes-manifests.md.
func TestKubernetesPods(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	k := newKubectl(t)
	c := k.cluster
	ca := k.ca
	set := k.set()
	scrape := k.all["ServiceMonitor/coord"].Endpoints[0]
	pod := set.Template.Spec.Containers[0]
	first := c.members[0]
	k.applied["access.yaml"] = true // the first pod starts before the steps
	k.startPod(first, pod)
	if live, ready := first.passes(pod.Liveness), first.passes(pod.Readiness); !live || ready {
		t.Fatalf("a pod without a majority: live %v, ready %v", live, ready)
	}
	inPod := func(want string, args ...string) {
		t.Helper()
		expectOutput(t, 0, want, first.cmd.Env, append([]string{binary}, args...)...)
	}
	inPod("ok", "check", "--live") // the health check of the image
	expectOutput(t, 1, "does not serve", first.cmd.Env, binary, "check", "--member")
	k.runSection(t, "Members")
	inPod("", "upgrade")
	k.runSection(t, "Accounts")

	prometheus := clientConfig(k.issue(scrape.TLS.KeySecret.Name))
	prometheus.ServerName = scrape.TLS.ServerName
	for _, p := range c.members[:set.Replicas] {
		url := scrape.Scheme + "://" + p.http + scrape.Path
		pollUntil(t, "the rule at "+p.name, func() bool { return statusOf(httpsClient(clientConfig(ca)), url) == 401 })
		if code := statusOf(httpsClient(prometheus), url); code != 200 {
			t.Errorf("scrape of %s: status %d", p.name, code)
		}
		pollUntil(t, "the probes of "+p.name, func() bool { return p.passes(pod.Readiness) && p.passes(pod.Liveness) })
	}

	asShop := func(want string, args ...string) {
		t.Helper()
		env := []string{"COORD_ENDPOINTS=https://" + c.members[2].http, "COORD_CACERT=" + ca + "/ca.crt", "COORD_TOKEN=" + strings.TrimSpace(string(k.files["shop.token"]))}
		expectOutput(t, 0, want, env, append([]string{binary}, args...)...)
	}
	asShop("", "set", "/shop", "saved")
	k.runSection(t, "Backups")
	asShop("", "set", "/shop", "later")
	k.runSection(t, "From three to five")
	inPod("5 voters", "members", "ls")
	k.runSection(t, "From five to three")
	inPod("3 voters", "members", "ls")
	asShop("later", "get", "/shop")
	old := scheduledBackup(t, first)
	if left := orPanic(filepath.Glob(c.members[4].dir + "/*")); len(left) > 0 {
		t.Errorf("volumes are left: %s", left)
	}

	whole := k.files["coord.backup"]
	k.files["coord.backup"], k.applied = whole[:len(whole)/2], map[string]bool{"access.yaml": true}
	for _, line := range commandsOf(t, "Restore") {
		if line != rollout { // would wait for ever
			k.run(t, line, strings.Contains(line, "/coord restore"))
		}
	}
	pollUntil(t, "the refusal to create a cluster after a failed restore", func() bool {
		_, text, _ := c.members[1].do(t.Context(), "GET", "/readyz", "", nil)
		return strings.Contains(text, "create-cluster")
	})
	k.files["coord.backup"] = whole
	k.runSection(t, "Restore")
	inPod("3 voters", "members", "ls")
	asShop("saved", "get", "/shop")
	inPod("ok: ", "backup", "verify", old)
	k.runSection(t, "From a scheduled backup")

	if code := first.terminate(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}
