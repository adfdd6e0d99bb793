package kube

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// worker runs the one container of a pod, as the kubelet would. It has no startup or liveness probe, and doesn't update mounted files.
type worker struct {
	c    *cluster
	pod  pod
	spec container
	log  string // file

	deadline  atomic.Pointer[time.Time] // nil until the pod is deleted
	container atomic.Pointer[process]   // nil unless it runs
	ready     atomic.Bool

	// Only run uses these.
	restarts int
	lastExit int // code of the container before the latest restart
	reported string
}

// process is a running container.
type process struct {
	program string
	env     []string
	move    func(string) string // replaces the paths and addresses of the pod with those of this machine
	cmd     *exec.Cmd
	ended   chan struct{}
}

// syncPods schedules the new pods, gives them a worker, and tells the workers of deletions. The pod coord-N belongs on node-N, so it stays
// pending while that node is cordoned.
func (c *cluster) syncPods() {
	text := c.request("GET", "/api/v1/pods", nil)
	if text == "" {
		return
	}
	pods := decode[struct{ Items []pod }](text).Items
	for _, p := range pods {
		if p.Spec.Node != "" {
			continue
		}
		node := fmt.Sprint("node-", nodes-1)
		if p.Metadata.Labels["app"] == "coord" {
			node = strings.Replace(p.Metadata.Name, "coord", "node", 1)
		}
		if !decode[object](c.request("GET", "/api/v1/nodes/"+node, nil)).Spec.Unschedulable {
			c.request("POST", podPath(p.Metadata)+"/binding", fields{"metadata": fields{"name": p.Metadata.Name}, "target": fields{"name": node}})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range pods {
		uid := p.Metadata.UID
		if p.Spec.Node != "" && c.workers[uid] == nil {
			w := &worker{c: c, pod: p, spec: p.Spec.Containers[0], log: filepath.Join(c.dir, uid+".log")}
			c.workers[uid] = w
			c.background.Go(w.run)
		}
		if p.Spec.Node != "" && p.Metadata.deleted() {
			c.workers[uid].deadline.CompareAndSwap(nil, &p.Metadata.Deadline) // a kubelet never shortens a termination that has begun
		}
	}
	maps.DeleteFunc(c.workers, func(uid string, w *worker) bool {
		gone := !slices.ContainsFunc(pods, func(p pod) bool { return p.Metadata.UID == uid })
		if gone {
			w.deadline.Store(new(time.Now()))
		}
		return gone
	})
}

func podPath(m metadata) string { return "/api/v1/namespaces/" + m.Namespace + "/pods/" + m.Name }

// members returns the workers of the StatefulSet's pods in a namespace.
func (c *cluster) members(namespace string) []*worker {
	return c.find(func(m metadata) bool { return m.Namespace == namespace && m.Labels["app"] == "coord" })
}

func (c *cluster) find(match func(metadata) bool) []*worker {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(c.workers)), func(w *worker) bool { return !match(w.pod.Metadata) })
}

func (w *worker) deleted() bool { return w.deadline.Load() != nil }

func (w *worker) run() {
	const backOff = 3 * time.Second
	for !w.deleted() {
		p, obstacle := w.start()
		if p == nil {
			w.report("Pending", "waiting", fields{"reason": obstacle})
			if !w.c.pause(interval) {
				return
			}
			continue
		}
		w.supervise(p)
		if code := p.cmd.ProcessState.ExitCode(); w.pod.Spec.RestartPolicy == "Never" || w.deleted() {
			w.finish(code)
			break
		}
		w.lastExit = p.cmd.ProcessState.ExitCode()
		w.report("Running", "waiting", fields{"reason": "CrashLoopBackOff"})
		w.restarts++
		if !w.c.pause(backOff) {
			return
		}
	}
	for !w.deleted() && w.c.pause(interval) {
	}
	if w.reported != "" && !strings.Contains(w.reported, "terminated") { // a Job keeps its pod until that has ended
		w.finish(1)
	}
	m := w.pod.Metadata
	w.c.request("DELETE", podPath(m), fields{"gracePeriodSeconds": 0, "preconditions": fields{"uid": m.UID}})
}

func (w *worker) finish(code int) {
	if code == 0 {
		w.report("Succeeded", "terminated", fields{"exitCode": code, "reason": "Completed"})
	} else {
		w.report("Failed", "terminated", fields{"exitCode": code, "reason": "Error"})
	}
}

// start starts the container, or returns why it can't yet.
func (w *worker) start() (_ *process, obstacle string) {
	m := w.pod.Metadata
	p := &process{program: w.c.program(w.spec.Image[strings.LastIndex(w.spec.Image, ":")+1:]), ended: make(chan struct{})}
	if p.program == "" {
		return nil, "ImagePullBackOff"
	}
	dirs := map[string]string{}
	for _, mount := range w.spec.Mounts {
		dirs[mount.Path] = w.mount(w.pod.Spec.Volumes[slices.IndexFunc(w.pod.Spec.Volumes, func(v volume) bool { return v.Name == mount.Name })])
		if dirs[mount.Path] == "" {
			return nil, "ContainerCreating"
		}
	}
	p.move = func(text string) string {
		for path, dir := range dirs {
			text = regexp.MustCompile(`(^|=)`+path+`\b`).ReplaceAllString(text, "${1}"+dir)
		}
		return w.c.resolve(m, text)
	}
	env := imageEnv()
	env["KUBERNETES_SERVICE_HOST"] = "127.0.0.1"
	for _, from := range w.spec.EnvFrom {
		maps.Copy(env, w.c.get(m.Namespace, "configmaps", from.ConfigMap.Name).Data)
	}
	w.spec.addEnv(env, m.Name)
	for name, value := range env {
		p.env = append(p.env, p.move(name+"="+value))
	}
	log := must(os.OpenFile(w.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer log.Close()
	p.cmd = p.command(w.c.ctx, w.spec.args())
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if err := p.cmd.Start(); err != nil {
		return nil, "RunContainerError"
	}
	w.c.background.Go(func() {
		defer close(p.ended)
		p.cmd.Wait()
	})
	return p, ""
}

// command returns coord with these arguments, in the container.
func (p *process) command(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.program)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, p.move(arg))
	}
	cmd.Env, cmd.Dir = p.env, filepath.Dir(p.program)
	return cmd
}

// mount returns the directory of a volume, or "" if an object is missing.
func (w *worker) mount(v volume) string {
	m := w.pod.Metadata
	files, uid := map[string][]byte{}, m.UID
	if v.Claim.Name != "" {
		uid = w.c.get(m.Namespace, "persistentvolumeclaims", v.Claim.Name).Metadata.UID
	}
	for _, sources := range v.Projected.Sources {
		for kind, s := range sources {
			o := w.c.get(m.Namespace, strings.ToLower(kind)+"s", s.Name)
			if o.Metadata.Name == "" && !s.Optional {
				return ""
			}
			if s.Items == nil {
				maps.Copy(files, o.files())
			}
			for _, item := range s.Items {
				files[item.Path] = o.files()[item.Key]
			}
		}
	}
	if uid == "" {
		return ""
	}
	dir := filepath.Join(w.c.dir, v.Name+"-"+uid[:8])
	writeFiles(dir, files)
	return dir
}

// supervise probes the container until it has ended, and stops it once the pod is deleted.
func (w *worker) supervise(p *process) {
	w.container.Store(p)
	defer w.container.Store(nil)
	defer w.ready.Store(false)
	hook, endHook := context.WithCancel(w.c.ctx)
	defer endHook()
	for stopping := false; ; {
		w.ready.Store(w.probe())
		w.report("Running", "running", fields{})
		if w.deleted() && !stopping {
			stopping = true
			w.c.background.Go(func() { w.stop(hook, p) })
		}
		if end := w.deadline.Load(); end != nil && time.Now().After(*end) {
			p.cmd.Process.Kill()
		}
		select {
		case <-p.ended:
			return
		case <-time.After(interval):
		}
	}
}

// stop runs the hook, and then sends SIGTERM, whether the hook has failed or not.
func (w *worker) stop(ctx context.Context, p *process) {
	hook := w.spec.Lifecycle.PreStop
	w.c.pause(time.Duration(hook.Sleep.Seconds) * time.Second)
	if hook.Exec.Command != nil {
		out, err := p.command(ctx, hook.Exec.Command[1:]).CombinedOutput()
		w.c.t.Logf("preStop of %s: %q, error: %v", w.pod.Metadata.Name, out, err)
	}
	w.c.mu.Lock()
	stopping := w.c.stopping
	w.c.mu.Unlock()
	if stopping != nil && ctx.Err() == nil {
		stopping(w)
	}
	p.cmd.Process.Signal(syscall.SIGTERM)
}

// prober is like the kubelet, which neither has a certificate nor checks one.
var prober = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, Timeout: 5 * time.Second}

func (w *worker) probe() bool {
	path := w.spec.Readiness.Get.Path
	if path == "" {
		return true
	}
	resp, err := prober.Get("https://" + w.addr() + path)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// addr returns the pod's address for clients.
func (w *worker) addr() string {
	return w.c.addr(w.pod.Metadata.Namespace, w.pod.Metadata.Name+":7070")
}

// report updates the status of the pod, if it has changed.
func (w *worker) report(phase, state string, details fields) {
	ready := w.ready.Load()
	summary := fmt.Sprint(phase, state, details, ready)
	if summary == w.reported {
		return
	}
	states := fields{"waiting": nil, "running": nil, "terminated": nil}
	states[state] = details
	condition := fields{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[ready], "lastTransitionTime": time.Now().Format(time.RFC3339)}
	container := fields{"name": w.spec.Name, "image": w.spec.Image, "ready": ready, "restartCount": w.restarts, "state": states}
	if w.lastExit != 0 {
		container["lastState"] = fields{"terminated": fields{"exitCode": w.lastExit}}
	}
	status := fields{"phase": phase, "conditions": []fields{condition}, "containerStatuses": []fields{container}}
	if w.c.request("PATCH", podPath(w.pod.Metadata)+"/status", fields{"metadata": fields{"uid": w.pod.Metadata.UID}, "status": status}) != "" {
		w.reported = summary
	}
}
