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
)

// kubectl runs the commands of docs/kubernetes.md without Kubernetes: a pod is a process, and a volume a directory.
type kubectl struct {
	*cluster // with a process for each pod that the page ever has
	all      map[string]*manifest
	tls      string            // the volume of the certificate
	lists    map[string]string // COORD_CLUSTER of the running pods
	restore  bool              // the pod coord-restore exists
	files    map[string][]byte // in the working directory
}

func (k *kubectl) set() *manifest { return k.all["StatefulSet/coord"] }

// list returns COORD_CLUSTER of a container.
func (c container) list() *string {
	for i := range c.Env {
		if c.Env[i].Name == "COORD_CLUSTER" {
			return &c.Env[i].Value
		}
	}
	return nil
}

// runSection runs the commands below a heading of the page, up to the next heading.
func (k *kubectl) runSection(t *testing.T, heading string) {
	t.Helper()
	_, text, _ := strings.Cut(string(orPanic(os.ReadFile("../../docs/kubernetes.md"))), "# "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	lines := regexp.MustCompile(`(?m)^kubectl -n coord (.*?) *(# .*)?$`).FindAllStringSubmatch(text, -1)
	if len(lines) == 0 {
		t.Fatalf("the section %s has no commands", heading)
	}
	for _, m := range lines {
		k.run(t, m[1], strings.HasPrefix(m[2], "# fails"))
	}
}

func (k *kubectl) run(t *testing.T, line string, fails bool) {
	t.Helper()
	after := func(prefix string) (ok bool) {
		line, ok = strings.CutPrefix(line, prefix)
		return ok
	}
	switch {
	case after("exec "):
		k.exec(t, strings.Fields(line), fails)
	case line == "apply -f network.yaml -f members.yaml":
		k.scale(k.set().Replicas)
	case line == "apply -f restore.yaml", line == "delete pod coord-restore":
		k.restore = line[0] == 'a'
	case after("scale statefulset/coord --replicas="):
		k.scale(orPanic(strconv.Atoi(line)))
	case after("set env statefulset/coord COORD_CLUSTER="):
		*k.set().Template.Spec.Containers[0].list() = line
	case line == "rollout status statefulset/coord":
		k.rollOut(t)
	case after("delete pvc "):
		for claim := range strings.FieldsSeq(line) {
			volume, pod, _ := strings.Cut(claim, "-")
			if k.lists[pod] != "" {
				t.Fatalf("%s is in use", claim)
			}
			orPanic(0, os.RemoveAll(filepath.Join(k.pod(pod).dir, volume)))
		}
	case !after("wait "):
		t.Fatalf("this test doesn't know kubectl %s", line)
	}
}

func (k *kubectl) pod(name string) *process {
	return k.members[slices.IndexFunc(k.members, func(p *process) bool { return p.name == name })]
}

func (k *kubectl) startMember(p *process) {
	k.lists[p.name] = *k.set().Template.Spec.Containers[0].list()
	k.startPod(p, k.set(), k.tls)
}

// scale starts and stops pods as the policy Parallel does.
func (k *kubectl) scale(replicas int) {
	for i, p := range k.members {
		if running := k.lists[p.name] != ""; i < replicas && !running {
			k.startMember(p)
		} else if i >= replicas && running {
			p.cmd.Process.Signal(syscall.SIGTERM)
			defer p.cmd.Wait()
			delete(k.lists, p.name)
		}
	}
}

// rollOut replaces the pods of an older template, the last one first, and waits until all are ready.
func (k *kubectl) rollOut(t *testing.T) {
	pod := k.set().Template.Spec.Containers[0]
	for _, p := range slices.Backward(k.members[:len(k.lists)]) {
		if k.lists[p.name] != *pod.list() {
			p.terminate()
			k.startMember(p)
		}
		pollUntil(t, "the readiness of "+p.name, func() bool { return p.passes(pod.Readiness) })
	}
}

// exec runs "[-i] POD -- /coord ARG... [< FILE | > FILE]". FILE in a path stands for the last scheduled backup.
func (k *kubectl) exec(t *testing.T, words []string, fails bool) {
	t.Helper()
	at := slices.Index(words, "--")
	name, args, p := words[at-1], words[at+2:], k.members[0]
	pod := k.all["Pod/coord-restore"].Containers[0]
	if name != "coord-restore" {
		p, pod = k.pod(name), k.set().Template.Spec.Containers[0]
	}
	if k.lists[name] == "" && !(name == "coord-restore" && k.restore) {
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
	for i, arg := range args {
		if strings.HasPrefix(arg, "/backups/") {
			args[i] = strings.Replace(p.dir+arg, "FILE", filepath.Base(scheduledBackup(t, p)), 1)
		}
	}
	var err error
	pollUntil(t, "a majority that is up", func() bool { // on a slow machine, members can seem down
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Env = append(k.podEnv(p, pod, k.set().ServiceName, k.tls), "COORD_TIMEOUT="+slowest.String())
		cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(in), &out, &messages
		err = cmd.Run()
		return args[0] != "members" || cmd.ProcessState.ExitCode() != 4
	})
	if (err != nil) != fails || fails && !strings.Contains(messages.String(), filepath.Base(scheduledBackup(t, p))) {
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
