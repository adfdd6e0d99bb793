package e2e

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/test/testenv"
)

var withKubernetes = flag.Bool("kubernetes", false, "run TestKubernetesControllers, with the programs of Kubernetes in PATH")

// minReady takes the place of the manifest's minReadySeconds.
const minReady = 4 * time.Second

// TestKubernetesControllers follows docs/kubernetes.md with the real kubectl, API server and controllers. The test is the
// scheduler and the kubelet: it runs a member for each pod, and reports the result of its readiness probe.
func TestKubernetesControllers(t *testing.T) {
	if !*withKubernetes {
		t.Skip("needs -kubernetes")
	}
	testenv.NeedPrograms(t, "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "git")
	c := startControlPlane(t)
	do := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			c.run(t, line, false)
		}
	}
	const write, change = "exec coord-2 -- /coord set /written yes", "set env statefulset/coord COORD_LOG_LEVEL="
	replaces := func(what string, want int, steps func()) {
		t.Helper()
		t.Log("== ", what)
		c.stopped = 0
		steps()
		if c.stopped != want {
			t.Fatalf("%s stopped %d members, want %d", what, c.stopped, want)
		}
	}
	c.runSection(t, "Members")
	c.guarded = true
	replaces("a rollout", 3, func() { do(change+"debug", rollout) })

	// With coord-0 down, Kubernetes' own rolling update would stop coord-2. With coord-1 down, the script's first choice is up.
	for pod, level := range map[string]string{"coord-0": "warn", "coord-1": "error"} {
		replaces("a rollout while "+pod+" is down", 3, func() {
			c.unschedulable = pod
			do("delete pod "+pod, change+level)
			out, done := c.launch(rollout)
			c.until("the script's refusal", func() bool { return strings.Contains(out(), "waiting for "+pod) })
			do(write)
			c.unschedulable = ""
			c.until("the rollout", done)
			t.Log(out())
		})
	}

	replaces("a template that doesn't start, and going back", 1, func() {
		do("set image statefulset/coord coord=missing")
		out, done := c.launch(rollout)
		c.until("the broken pod", func() bool { return c.running["coord-0"] == "" && strings.Contains(out(), "waiting for coord-0") })
		do(write, "rollout undo statefulset/coord")
		c.until("the rollout", done)
	})

	replaces("from three to five", 3, func() { c.runSection(t, "From three to five") })
	expectOutput(t, 0, "5 voters, 5 up", c.members[0].cmd.Env, binary, "members", "ls")
	replaces("from five to three", 5, func() { c.runSection(t, "From five to three") })
	expectOutput(t, 0, "3 voters, 3 up", c.members[0].cmd.Env, binary, "members", "ls")
	if claims := c.request("GET", "/api/v1/namespaces/coord/persistentvolumeclaims", ""); strings.Contains(claims, "coord-4") {
		t.Errorf("a volume of coord-4 is left: %s", claims)
	}

	c.guarded = false
	c.runSection(t, "Backups")
	replaces("a restore", 3, func() { c.runSection(t, "Restore") })

	for _, from := range []struct{ release, section string }{{"0.3", "Upgrades"}, {"0.3", "With server-side apply"}, {"0.2", "Without the volume for backups"}} {
		c.guarded = false
		old := orPanic(testenv.ReleaseFile("../..", from.release, "deploy/kubernetes/members.yaml"))
		orPanic(0, os.WriteFile(filepath.Join(c.dir, "old.yaml"), old, 0o600))
		do("delete statefulset/coord --cascade=foreground", "apply -f old.yaml", "wait --for=condition=Ready pod -l app=coord --timeout=2m")
		c.guarded = true
		replaces("from the manifests of "+from.release+": "+from.section, 3, func() { c.runSection(t, from.section) })
	}
	expectOutput(t, 0, "yes", c.members[0].cmd.Env, binary, "get", "/written")
}

// controlPlane is Kubernetes on loopback, without nodes. Only the test's goroutine uses it.
type controlPlane struct {
	*kubectl
	dir        string // has a copy of deploy/kubernetes
	url, token string
	running    map[string]string // the UID of each pod whose member runs

	unschedulable string // this pod stays pending, as if its node were drained
	guarded       bool   // fail if a member is stopped before all others are available
	stopped       int    // members
}

func startControlPlane(t *testing.T) *controlPlane {
	address, etcd := testenv.FreeAddr(t), "http://"+testenv.FreeAddr(t)
	c := &controlPlane{kubectl: newKubectl(t), dir: t.TempDir(), url: "https://" + address, token: rand.Text(), running: map[string]string{}}
	c.control = c.command
	orPanic(0, os.CopyFS(c.dir, os.DirFS("../../deploy/kubernetes")))
	members := string(orPanic(os.ReadFile(filepath.Join(c.dir, "members.yaml"))))
	for name, text := range map[string]string{
		"members.yaml": strings.Replace(members, "minReadySeconds: 30", fmt.Sprint("minReadySeconds: ", minReady.Seconds()), 1),
		"tokens":       c.token + ",admin,admin,system:masters\n",
		"kubeconfig": fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: u, user: {token: %q}}]`, c.url, c.ca+"/ca.crt", c.token),
	} {
		orPanic(0, os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600))
	}
	_, port, _ := net.SplitHostPort(address)
	cert, key := c.tls+"/tls.crt", c.tls+"/tls.key"
	c.spawn("etcd", "--data-dir=etcd", "--unsafe-no-fsync", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd, "--listen-peer-urls=http://"+testenv.FreeAddr(t))
	log, _ := c.spawn("kube-apiserver", "--etcd-servers="+etcd, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--tls-cert-file="+cert, "--tls-private-key-file="+key, "--token-auth-file=tokens",
		"--service-account-key-file="+cert, "--service-account-signing-key-file="+key, "--service-account-issuer="+c.url,
		"--service-cluster-ip-range=10.96.0.0/24", "--disable-admission-plugins=ServiceAccount")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("kube-apiserver: ", tail(log(), 1000))
		}
	})
	pollUntil(t, "the API server", func() bool {
		time.Sleep(200 * time.Millisecond)
		return c.request("GET", "/readyz", "") == "ok"
	})
	c.spawn("kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,disruption,garbagecollector,pvc-protection")
	c.command(t, "version")
	c.command(t, "create namespace coord")
	return c
}

// spawn starts a program that ends with the test. It returns functions for its output so far, and for whether it has succeeded.
func (c *controlPlane) spawn(args ...string) (output func() string, done func() bool) {
	log := orPanic(os.CreateTemp(c.dir, "log"))
	defer log.Close()
	cmd := exec.CommandContext(c.t.Context(), args[0], args[1:]...)
	cmd.Dir = c.dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "KUBECONFIG=" + c.dir + "/kubeconfig"}
	orPanic(0, cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		cmd.Wait()
	}()
	c.t.Cleanup(func() { <-ended })
	output = func() string { return string(orPanic(os.ReadFile(log.Name()))) }
	return output, func() bool {
		select {
		case <-ended:
		default:
			return false
		}
		if !cmd.ProcessState.Success() {
			c.t.Fatalf("%s: %s\n%s", args, cmd.ProcessState, output())
		}
		return true
	}
}

// launch starts a command of the page.
func (c *controlPlane) launch(line string) (output func() string, done func() bool) {
	if line != rollout {
		line = "kubectl -n coord " + line
	}
	return c.spawn("sh", "-c", "exec "+line)
}

// command runs a command of the page, and acts as the kubelet meanwhile.
func (c *controlPlane) command(t *testing.T, line string) {
	output, done := c.launch(line)
	defer func() { t.Logf("$ %s\n%s", line, output()) }()
	c.until(line, done)
	if _, replicas, ok := strings.Cut(line, "--replicas="); ok && replicas != "0" { // the kubelet stands still during a following exec
		c.until("the pods", func() bool { return fmt.Sprint(len(c.running)) == replicas })
	}
}

func (c *controlPlane) until(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(3 * slowest); !done(); time.Sleep(200 * time.Millisecond) {
		if c.t.Failed() || time.Now().After(end) {
			c.t.Fatalf("gave up waiting for %s", what)
		}
		c.syncPods()
	}
}

// request returns the body of the response, or "" after an error: the next syncPods tries again.
func (c *controlPlane) request(method, path, body string) string {
	req := orPanic(http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body)))
	req.Header.Set("Authorization", "Bearer "+c.token)
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.members[0].https.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

type podObject struct {
	Metadata struct {
		Name, UID string
		Deleted   string `yaml:"deletionTimestamp"`
	}
	Spec struct {
		Node       string `yaml:"nodeName"`
		Containers []container
	}
	Status struct {
		Conditions []struct {
			Type, Status string
			Since        time.Time `yaml:"lastTransitionTime"`
		}
	}
}

// readySince returns the zero time if the pod isn't ready.
func (p *podObject) readySince() time.Time {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" && c.Status == "True" {
			return c.Since
		}
	}
	return time.Time{}
}

// syncPods does one round of the scheduler and the kubelet.
func (c *controlPlane) syncPods() {
	const path = "/api/v1/namespaces/coord/pods"
	var list struct{ Items []*podObject }
	orPanic(0, yaml.Unmarshal([]byte(c.request("GET", path, "")), &list))
	for _, pod := range list.Items {
		name := pod.Metadata.Name
		uid := pod.Metadata.UID
		spec := pod.Spec.Containers[0]
		switch {
		case pod.Metadata.Deleted != "":
			if c.running[name] == uid {
				c.stopMember(name, list.Items)
			}
			c.request("DELETE", path+"/"+name, fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, uid))
		case name == c.unschedulable, spec.Image == "missing":
		case pod.Spec.Node == "":
			c.request("POST", path+"/"+name+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": "node"}}`, name))
		case spec.Args[0] == "serve" && c.running[name] != uid:
			c.running[name] = uid
			c.startPod(c.pod(name), spec)
		default:
			status, wasReady := "False", !pod.readySince().IsZero()
			if spec.Args[0] != "serve" || c.pod(name).passes(spec.Readiness) {
				status = "True"
			}
			if wasReady != (status == "True") {
				c.request("PATCH", path+"/"+name+"/status", fmt.Sprintf(
					`{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
					status, time.Now().Format(time.RFC3339)))
			}
		}
	}
}

func (c *controlPlane) stopMember(name string, pods []*podObject) {
	c.stopped++
	first := []string{"coord-0", "coord-1", "coord-2"} // the others are removed from the cluster before they stop
	if c.guarded && name != c.unschedulable && slices.Contains(first, name) {
		for _, other := range first {
			available := slices.ContainsFunc(pods, func(p *podObject) bool {
				since := p.readySince()
				return p.Metadata.Name == other && p.Metadata.Deleted == "" && !since.IsZero() && time.Since(since) >= minReady
			})
			if other != name && !available {
				c.t.Errorf("%s is stopped, although %s isn't available", name, other)
			}
		}
	}
	c.pod(name).terminate()
	delete(c.running, name)
	delete(c.lists, name)
}
