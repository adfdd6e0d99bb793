package kube

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

const (
	chartPage   = "operate/kubernetes.md"
	plainPage   = "operate/kubernetes-manifests.md"
	upgradePage = "reference/compatibility.md" // its commands for Kubernetes are for the plain manifests

	upgrade = "helm -n coord upgrade coord deploy/chart --reset-then-reuse-values --set "
	inPod   = "kubectl -n coord exec coord-0 -- /coord "
)

// operator follows the manual in a copy of deploy, whose pods count as available after 3 seconds instead of 30.
type operator struct {
	*cluster
	t    *testing.T // may be a subtest of the cluster's
	home string
}

func newOperator(t *testing.T) *operator {
	o := &operator{startCluster(t), t, t.TempDir()}
	for _, dir := range []string{"deploy", "docs/prometheus"} {
		must(0, os.CopyFS(filepath.Join(o.home, dir), os.DirFS(filepath.Join(root, dir))))
	}
	for _, file := range []string{"deploy/chart/templates/members.yaml", "deploy/kubernetes/members.yaml"} {
		o.write(file, hurry(must(os.ReadFile(filepath.Join(root, file)))))
	}
	t.Cleanup(func() {
		for _, w := range o.find(func(metadata) bool { return t.Failed() }) {
			t.Logf("log of %s:\n%s", w.pod.Metadata.Name, tail(w.log))
		}
	})
	return o
}

func hurry(manifest []byte) string {
	return strings.Replace(string(manifest), "minReadySeconds: 30", "minReadySeconds: 3", 1)
}

func (o *operator) write(file, text string) {
	must(0, os.WriteFile(filepath.Join(o.home, file), []byte(text), 0o600))
}

// try runs a script, and returns its output.
func (o *operator) try(script string) (string, error) {
	began := time.Now()
	cmd := exec.CommandContext(o.ctx, "timeout", fmt.Sprint(patience.Seconds()), "sh", "-ec", script)
	cmd.Dir = o.home
	cmd.Env = []string{"PATH=" + filepath.Dir(o.program("VERSION")) + ":" + os.Getenv("PATH"), "HOME=" + o.home, "KUBECONFIG=" + o.dir + "/kubeconfig"}
	out, err := cmd.CombinedOutput()
	o.t.Logf("$ %s\n%s(%s)", script, out, time.Since(began).Round(time.Second))
	return string(out), err
}

// expect runs a script that must succeed, and print want.
func (o *operator) expect(script, want string) {
	o.t.Helper()
	if out, err := o.try(script); err != nil || !strings.Contains(out, want) {
		o.t.Fatalf("%s: error %v, and the output above; want success and %q", script, err, want)
	}
}

func (o *operator) run(script string) {
	o.t.Helper()
	o.expect(script, "")
}

// steps returns the commands below a heading, up to the next heading.
func (o *operator) steps(page, heading string) string {
	o.t.Helper()
	_, text, _ := strings.Cut(string(must(os.ReadFile(root+"/docs/"+page))), "# "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	script := ""
	for _, block := range regexp.MustCompile("(?s)```sh[^\n]*\n(.*?)```").FindAllStringSubmatch(text, -1) {
		script += block[1]
	}
	if script == "" {
		o.t.Fatalf("%s has no commands below %q", page, heading)
	}
	if page != chartPage {
		return "cd deploy/kubernetes\n" + script
	}
	return strings.NewReplacer("kubectl -n coord port-forward", "#", "localhost:7070", o.addr("coord", service)).Replace(script)
}

func (o *operator) follow(page, heading string) {
	o.t.Helper()
	o.run(o.steps(page, heading))
}

// rolls runs steps, which must stop this many members that serve, each while all the others do.
func (o *operator) rolls(what string, want int32, steps func()) {
	o.t.Helper()
	o.t.Log("== ", what)
	var stopped atomic.Int32
	o.onStop(func(w *worker) {
		if w.pod.Metadata.Labels["app"] != "coord" || !w.ready.Load() {
			return
		}
		stopped.Add(1)
		ready := 0
		for _, other := range o.members("coord") {
			if other != w && other.pod.Metadata.Name <= "coord-2" && other.probe() { // further pods may have left the cluster
				ready++
			}
		}
		if ready < 2 {
			o.t.Errorf("%s: %s is stopped while only %d of the first three other pods are ready", what, w.pod.Metadata.Name, ready)
		}
	})
	defer o.onStop(nil)
	steps()
	if stopped.Load() != want {
		o.t.Fatalf("%s has stopped %d members, want %d", what, stopped.Load(), want)
	}
}

func (o *operator) onStop(f func(*worker)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stopping = f
}

// put sends a write without a token through the Service, and returns the status; 0 without a response.
func (o *operator) put() int {
	resp, err := prober.Do(must(http.NewRequest("PUT", "https://"+o.addr("coord", service)+"/v1/nodes/stranger", nil)))
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

func (o *operator) untilLogged(pod, text string) {
	o.t.Helper()
	o.until(pod+" logs "+text, func() bool {
		found := o.find(func(m metadata) bool { return m.Name == pod })
		return len(found) == 1 && strings.Contains(string(tail(found[0].log)), text)
	})
}

func (o *operator) expectOption(name, value string) {
	o.t.Helper()
	o.expect("kubectl -n coord exec coord-0 -- /coord debug - --cpu 0s -q | tar -xzO --wildcards '*config.json' | tr -d '[:space:]' | grep -o '\""+name+"\"[^}]*'", `"value":"`+value+`"`)
}

// TestChart follows docs/operate/kubernetes.md.
func TestChart(t *testing.T) {
	o := newOperator(t)
	const settled = "kubectl -n coord rollout status statefulset/coord"
	const asShop = "COORD_CACERT=ca.crt COORD_TOKEN_FILE=shop.token coord -e https://"
	shop := asShop + o.addr("coord", service)
	o.run("kubectl create namespace shop; kubectl create namespace monitoring")
	o.follow(chartPage, "Install")
	if status := o.put(); status != http.StatusUnauthorized {
		t.Fatalf("a write without a token got the status %d, want 401", status)
	}
	o.expect("kubectl -n coord get configmap coord-no-new-cluster -o yaml", "false")
	o.expectOption("journal-size", "256MiB")
	o.follow(chartPage, "Accounts")
	o.rolls("monitoring", 0, func() { o.follow(chartPage, "Monitoring") })
	o.expect("kubectl -n coord get prometheusrule coord -o yaml | grep CoordMemberDown", "CoordMemberDown")

	o.rolls("a wrong image, and going back to the first revision", 1, func() {
		o.run(upgrade + "image=registry.example.com/coord:wrong")
		o.run("until kubectl -n coord get pod coord-2 2>&1 | grep ImagePullBackOff; do sleep 1; done")
		o.run(shop + " set /shop wrong-image")
		o.follow(chartPage, "Going back")
		o.run("helm -n coord rollback coord 1 --wait")
	})

	o.run("kubectl -n coord create configmap coord-journal --from-literal=COORD_JOURNAL_SIZE=64MiB") // as release 0.11 left it
	o.rolls("an upgrade", 3, func() { o.follow(chartPage, "Upgrades") })
	o.expectOption("journal-size", "64MiB")
	o.run("kubectl -n coord delete configmap coord-journal") // the volumes now have the size
	o.run("kubectl -n coord get secret coord-admin -o 'jsonpath={.data.token}' | base64 -d | cmp - admin.token")

	o.rolls("an upgrade while coord-0 is down", 4, func() { // its new pod is older than the upgrade
		o.run("kubectl drain node-0")
		o.run(upgrade + "options.log-format=json")
		o.untilLogged("coord-2", "coord-0 is down")
		o.pause(30 * time.Second) // longer than anything for which the hook waits before it gives up
		o.run(shop + " set /shop pod-down")
		o.run("kubectl uncordon node-0; " + settled)
	})

	t.Log("== a pod that waits, and must stop now")
	o.run("kubectl drain node-0; kubectl -n coord delete pod coord-2 --wait=false")
	o.untilLogged("coord-2", "coord-0 is down")
	o.follow(chartPage, "Ending a pod that waits")
	o.run("until [ -z \"$(kubectl -n coord get pod coord-2 -o 'jsonpath={.metadata.deletionTimestamp}')\" ]; do sleep 1; done")
	o.run("kubectl uncordon node-0; " + settled)

	o.rolls("values that would stop a majority", 0, func() {
		o.expect("! "+upgrade+"members=1", "members rm coord-1")
		o.expect("! "+upgrade+"restore=true", "set members=0 first")
	})
	o.rolls("two pods that are deleted together", 2, func() { o.run("kubectl -n coord delete pod coord-0 coord-1; " + settled) })
	o.rolls("from three to five", 0, func() { o.follow(chartPage, "From three to five") })
	o.expect(inPod+"members ls", "5 voters, 5 up")
	o.expect("! "+upgrade+"members=3", "members rm coord-3")
	o.rolls("from five to three", 3, func() { o.follow(chartPage, "From five to three") })
	o.expect(inPod+"members ls", "3 voters, 3 up")

	o.run(shop + " set /shop saved")
	o.follow(chartPage, "Backups")
	o.run(shop + " set /shop later")
	t.Log("== a restore that fails")
	o.run("mv coord.backup whole; head -c 300 whole > coord.backup")
	o.run(strings.NewReplacer("kubectl -n coord exec", "! kubectl -n coord exec", "restore=false --wait", "restore=false").Replace(o.steps(chartPage, "Restore")))
	o.untilLogged("coord-1", "create-cluster is false")
	o.run("mv whole coord.backup")
	o.follow(chartPage, "Restore")
	o.expect(shop+" get /shop", "saved")

	t.Log("== the loss of the majority")
	o.run(shop + " set /shop newer; " + asShop + o.addr("coord", "coord-2:7070") + " get /shop")
	o.follow(chartPage, "When the majority is lost")
	o.expect(shop+" get /shop", "newer")
	o.run(shop + " set /shop saved")

	t.Log("== another installation on the same volumes")
	o.run("helm -n coord uninstall coord; kubectl -n coord wait --for=delete pod -l app=coord --timeout=90s")
	o.run("mv admin.token earlier.token") // the page refuses to overwrite it
	o.follow(chartPage, "Install")
	o.expect(shop+" get /shop", "saved")
	o.expect("coord -e https://"+o.addr("coord", service)+" --cacert ca.crt --token-file admin.token whoami", "user:admin")
	o.expectOption("journal-size", "64MiB")
}

// TestSingleMember installs one member at the second attempt, upgrades it, and grows it to three.
func TestSingleMember(t *testing.T) {
	o := newOperator(t)
	o.run("! helm -n coord install coord deploy/chart --create-namespace --set image=coord:wrong,members=1 --timeout 10s")
	o.run("helm -n coord uninstall coord")
	o.run(strings.Replace(o.steps(chartPage, "Install"), "--wait", "--set members=1", 1)) // so only the Job waits for the member
	o.expect(inPod+"check --member", "ok")
	o.expectOption("journal-size", "256MiB")
	o.follow(chartPage, "Upgrades")
	o.expect(upgrade+"members=3; kubectl -n coord delete pod coord-0", "members add coord-2")
	o.run("until " + inPod + "check --member; do sleep 1; done")
	o.expect(inPod+"members add coord-1; "+inPod+"members add coord-2", "3 voters, 3 up")

	o.run("helm -n coord uninstall coord; kubectl -n coord delete pvc --all")
	o.expect("! helm -n coord install coord deploy/chart --set image="+image, "delete configmap coord-no-new-cluster")
}

// TestPlainPage follows docs/operate/kubernetes-manifests.md.
func TestPlainPage(t *testing.T) {
	o := newOperator(t)
	o.follow(plainPage, "Certificates")
	o.follow(plainPage, "Members")
	if status := o.put(); status != http.StatusUnauthorized {
		t.Fatalf("a write without a token got the status %d, want 401", status)
	}
	o.rolls("an upgrade that repairs a pod", 3, func() {
		o.run("kubectl -n coord set image statefulset/coord coord=coord:wrong")
		o.run("until kubectl -n coord get pod coord-2 2>&1 | grep ImagePullBackOff; do sleep 1; done")
		o.run("kubectl -n coord set image statefulset/coord coord=coord:NEW; deploy/kubernetes/rollout")
	})
	o.rolls("from three to five", 0, func() { o.follow(plainPage, "From three to five") })
	o.rolls("from five to three", 3, func() { o.follow(plainPage, "From five to three") })
	o.run(inPod + "set /state saved; cd deploy/kubernetes; " + o.steps(chartPage, "Backups"))
	o.follow(plainPage, "Restore")
	o.expect(inPod+"get /state", "saved")
	o.run(inPod + "set /state newer; kubectl -n coord exec coord-2 -- /coord get /state")
	o.follow(plainPage, "When the majority is lost")
	o.expect(inPod+"get /state", "newer")
}

// TestOlderManifests runs the last release with the manifests of earlier ones, and upgrades it by
// the documented steps.
func TestOlderManifests(t *testing.T) {
	const outage = "Stopping all members in Kubernetes"
	o := newOperator(t)
	for _, from := range []struct{ release, page, section string }{
		{testenv.LastRelease, plainPage, "Upgrades"},
		{testenv.LastRelease, chartPage, "From the plain manifests"},
		{"0.4", upgradePage, outage},
		{"0.2", upgradePage, outage}, // it has no volume for backups
	} {
		t.Run(from.release+" "+from.section, func(t *testing.T) {
			o := &operator{o.cluster, t, o.home}
			defer o.run("kubectl -n coord delete statefulset/coord; kubectl -n coord delete pod --all --force; kubectl delete namespace coord")
			o.follow(plainPage, "Certificates")
			old := hurry(releasedFile(t, from.release, "deploy/kubernetes/members.yaml"))
			if network, err := testenv.ReleaseFile(root, from.release, "deploy/kubernetes/network.yaml"); err == nil { // the oldest has none
				old += "---\n" + string(network)
			}
			o.write("old.yaml", strings.Replace(old, ":VERSION", ":"+testenv.LastRelease, 1))
			o.run("kubectl -n coord apply -f old.yaml; deploy/kubernetes/rollout; " + inPod + "set /state kept")
			if from.section == outage {
				o.follow(from.page, from.section)
			} else {
				o.rolls("the upgrade", 3, func() { o.follow(from.page, from.section) })
			}
			o.expect(inPod+"get /state", "kept")
			o.expectOption("journal-size", "0B")
			if status := o.put(); status != http.StatusCreated {
				t.Errorf("a write without a token got the status %d; want 201, because the cluster was open", status)
			}
		})
	}
}
