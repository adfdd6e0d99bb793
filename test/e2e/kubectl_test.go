package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/api/spec"
)

// kubectl runs the commands of docs/operate/kubernetes-manifests.md without Kubernetes, which
// test/kube has. A pod is a process, and a volume a directory.
type kubectl struct {
	*cluster // with a process for each pod that the page ever has
	all      map[string]*manifest
	ca       string
	tls      string            // the volume of the certificate
	admin    string            // the volume of the administrator's token
	running  map[string]bool   // by the name of the pod
	applied  map[string]bool   // by the name of the file
	files    map[string][]byte // in the working directory
}

const rollout = "./rollout"

func newKubectl(t *testing.T) *kubectl {
	k := &kubectl{
		cluster: &cluster{t: t}, all: readManifests(t), ca: newCA(t), admin: t.TempDir(),
		running: map[string]bool{}, applied: map[string]bool{}, files: map[string][]byte{},
	}
	k.tls = k.issue("coord-members")
	for i := range 5 {
		p := k.add(t)
		p.name, p.https = "coord-"+strconv.Itoa(i), httpsClient(clientConfig(k.ca))
	}
	return k
}

func (k *kubectl) set() *manifest { return k.all["StatefulSet/coord"] }

// commandsOf returns the commands below a heading of the page, up to the next heading, without "kubectl -n coord". What the page
// of the plain manifests lacks is on that of the chart.
func commandsOf(t *testing.T, heading string) (lines []string) {
	t.Helper()
	pages := string(orPanic(os.ReadFile("../../docs/operate/kubernetes-manifests.md"))) + string(orPanic(os.ReadFile("../../docs/operate/kubernetes.md")))
	_, text, _ := strings.Cut(pages, "# "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")

	// A failed command ends the test, so a chain can run as separate commands.
	text = strings.NewReplacer(" &&\n  kubectl ", "\nkubectl ", " &&\n  mv ", " && mv ").Replace(text)
	for _, line := range regexp.MustCompile(`(?m)^(kubectl -n coord |\./).*`).FindAllString(text, -1) {
		lines = append(lines, strings.TrimPrefix(line, "kubectl -n coord "))
	}
	if len(lines) == 0 {
		t.Fatalf("the section %s has no commands", heading)
	}
	return lines
}

func (k *kubectl) runSection(t *testing.T, heading string) {
	t.Helper()
	for _, line := range commandsOf(t, heading) {
		line, comment, _ := strings.Cut(line, " # ")
		line, move, _ := strings.Cut(line, " && mv ")
		k.run(t, strings.TrimSpace(line), strings.HasPrefix(comment, "fails"))

		if from, to, ok := strings.Cut(move, " "); ok {
			k.files[to] = k.files[from]
		}
	}
}

func (k *kubectl) run(t *testing.T, line string, fails bool) {
	t.Helper()
	words := strings.Fields(line)
	if words[0] == "exec" {
		k.exec(t, words[1:], fails)
		return
	}
	k.imitate(t, line)
	switch {
	case words[0] == "apply":
		for _, file := range words {
			k.applied[file] = true
		}
	case line == "delete pod coord-restore":
		delete(k.applied, "restore.yaml")
	case strings.HasPrefix(line, "delete pvc "):
		for _, claim := range words[2:] {
			volume, pod, _ := strings.Cut(claim, "-")
			if k.running[pod] {
				t.Fatalf("%s is in use", claim)
			}
			orPanic(0, os.RemoveAll(filepath.Join(k.pod(pod).dir, volume)))
		}
	}
}

// imitate does what Kubernetes would do to the pods.
func (k *kubectl) imitate(t *testing.T, line string) {
	t.Helper()
	command, value, _ := strings.Cut(line, "=")
	switch verb, _, _ := strings.Cut(line, " "); {
	case verb == "apply" && strings.Contains(line, "members.yaml"):
		k.scale(k.set().Replicas)
	case command == "scale statefulset/coord --replicas":
		k.scale(orPanic(strconv.Atoi(value)))
	case strings.HasPrefix(line, "patch configmap coord-cluster -p "):
		orPanic(0, yaml.Unmarshal([]byte(strings.Split(line, "'")[1]), k.all["ConfigMap/coord-cluster"]))
	case line == "rollout restart statefulset/coord":
		k.restart(t)
	case command == "create secret generic coord-admin --from-file":
		orPanic(0, os.WriteFile(filepath.Join(k.admin, "token"), []byte(spec.NewToken()), 0o600))
	case line == rollout:
		k.untilReady(t)
	case verb != "apply" && verb != "delete" && verb != "wait":
		t.Fatalf("this test doesn't know kubectl %s", line)
	}
}

func (k *kubectl) pod(name string) *process {
	return k.members[slices.IndexFunc(k.members, func(p *process) bool { return p.name == name })]
}

// scale starts and stops pods as the policy Parallel does.
func (k *kubectl) scale(replicas int) {
	for i, p := range k.members {
		if running := k.running[p.name]; i < replicas && !running {
			k.startPod(p, k.set().Template.Spec.Containers[0])
		} else if i >= replicas && running {
			p.cmd.Process.Signal(syscall.SIGTERM)
			defer p.cmd.Wait()
			delete(k.running, p.name)
		}
	}
}

// restart replaces one pod after the other.
func (k *kubectl) restart(t *testing.T) {
	for _, p := range k.members[:len(k.running)] {
		p.terminate()
		k.startPod(p, k.set().Template.Spec.Containers[0])
		k.untilReady(t)
	}
}

func (k *kubectl) untilReady(t *testing.T) {
	for _, p := range k.members[:len(k.running)] {
		pollUntil(t, "the readiness of "+p.name, func() bool { return p.passes(k.set().Template.Spec.Containers[0].Readiness) })
	}
}

// exec runs "[-i] POD -- /coord ARG... [< FILE | > FILE]". FILE in a path stands for the last scheduled backup.
func (k *kubectl) exec(t *testing.T, words []string, fails bool) {
	t.Helper()
	at := slices.Index(words, "--")
	name := words[at-1]
	args := words[at+2:]
	p := k.members[0]
	pod := k.all["Pod/coord-restore"].Containers[0]
	if name != "coord-restore" {
		p, pod = k.pod(name), k.set().Template.Spec.Containers[0]
	}
	if !k.running[name] && !(name == "coord-restore" && k.applied["restore.yaml"]) {
		t.Fatalf("there is no pod %s", name)
	}
	var in []byte
	var out, messages bytes.Buffer
	if n := len(args) - 2; n > 0 && (args[n] == "<" || args[n] == ">") {
		if file := args[n+1]; args[n] == ">" {
			defer func() { k.files[file] = out.Bytes() }()
		} else if words[0] == "-i" {
			in = k.files[file]
		}
		args = args[:n]
	}
	var backup string // the member may write a newer one while the command runs
	for i, arg := range args {
		if strings.HasPrefix(arg, "/backups/") {
			backup = filepath.Base(scheduledBackup(t, p))
			args[i] = strings.Replace(p.dir+arg, "FILE", backup, 1)
		}
	}
	var err error
	pollUntil(t, "a majority that is up", func() bool { // on a slow machine, members can seem down
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Env = append(k.podEnv(p, pod), "COORD_TIMEOUT="+slowest.String())
		cmd.Stdin = bytes.NewReader(in)
		cmd.Stdout = &out
		cmd.Stderr = &messages
		err = cmd.Run()
		return args[0] != "members" || cmd.ProcessState.ExitCode() != 4
	})
	if (err != nil) != fails || (fails && args[0] == "backup" && !strings.Contains(messages.String(), backup)) {
		t.Fatalf("%q: %v\n%s%s", words, err, &out, &messages)
	}
}

// scheduledBackup waits for a backup on the volume of a pod, and returns its path.
func scheduledBackup(t *testing.T, p *process) string {
	var found []string
	pollUntil(t, "a backup of "+p.name, func() bool {
		found = orPanic(filepath.Glob(p.dir + "/backups/coord/*.backup"))
		return len(found) > 0
	})
	return found[len(found)-1]
}
