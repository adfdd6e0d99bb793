package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const commandID = "the command"

// callsPerWindow is the number of runs of a command, or of jobs, for each of -repeats.
const callsPerWindow = 20

// tool is the command of a system, with a member of its own.
type tool struct {
	system, binary string
	server         *server
	endpoint       string
}

func (t tool) command(args ...string) *exec.Cmd {
	cmd := exec.Command(t.binary, append([]string{"--endpoints", t.endpoint}, args...)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "COORD_") || strings.HasPrefix(v, "ETCDCTL_")
	})
	return cmd
}

// commands measures what a script pays for each call of coord or etcdctl, from its start to its
// end.
func (b *bench) commands() error {
	var tools []tool
	for _, name := range b.among("etcd") {
		if !slices.Contains([]string{"coord", "coord-old", "etcd"}, name) {
			continue
		}
		s, err := b.start(name, 1)
		if err != nil {
			return err
		}
		defer b.stop(s)

		t := tool{system: name, binary: b.binaries[name], server: s}
		if peer, ok := s.system.(*etcd); ok {
			if err := b.installEtcdctl(); err != nil {
				return err
			}
			t.binary, t.endpoint = b.binaries["etcdctl"], peer.addr
		} else {
			t.endpoint = "http://" + s.service().addr
		}
		tools = append(tools, t)
	}

	return errors.Join(
		b.timeCalls("the command: get", tools, "get", key(0)),
		b.timeCalls("the command: lock -- true", tools, "lock", "job", "--", "true"),
		b.timeJobs("the command: a job of queues pop --keep", tools))
}

func (b *bench) installEtcdctl() error {
	const module = "go.etcd.io/etcd/etcdctl/v3"
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.dir, "etcdctl")
	if err != nil {
		return err
	}

	return b.provide("etcdctl", filepath.Join(cache, "coord-bench", "etcdctl-"+etcdVersion), dir,
		"go mod init build",
		"env GOWORK=off go get "+module+"@"+etcdVersion,
		"env GOWORK=off CGO_ENABLED=0 go build -o FILE "+module) // as in its releases
}

// timeCalls runs the tools in turn, which cancels the changes of the machine's speed.
func (b *bench) timeCalls(what string, tools []tool, args ...string) error {
	times := make([][]time.Duration, len(tools))
	for range b.repeats * callsPerWindow {
		for i, t := range tools {
			cmd, began := t.command(args...), time.Now()
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w: %s", cmd, err, out)
			}
			times[i] = append(times[i], time.Since(began))
		}
	}

	for i, t := range tools {
		b.addMedian(what, t.system, times[i])
	}
	return nil
}

// timeJobs leaves out etcdctl, which has no queues.
func (b *bench) timeJobs(what string, tools []tool) error {
	tools = slices.DeleteFunc(slices.Clone(tools), func(t tool) bool { return t.system == "etcd" })
	times := make([][]time.Duration, len(tools))
	for round := range b.repeats {
		for i, t := range tools {
			each, err := t.timeJob(fmt.Sprint("jobs-", round))
			if err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			times[i] = append(times[i], each)
		}
	}

	for i, t := range tools {
		b.addMedian(what, t.system, times[i])
	}
	return nil
}

// timeJob returns the mean time from one job of a worker to the next.
func (t tool) timeJob(queue string) (time.Duration, error) {
	c := t.server.service().httpClient(0)
	defer c.close()
	for range 1 + callsPerWindow {
		if err := c.post("/v1/queues/"+queue+"/items", `{"data":"job"}`, &struct{}{}); err != nil {
			return 0, err
		}
	}

	worker, err := startScript(t.command("queues", "pop", queue, "--keep", "--", "echo"), 1)
	if err != nil {
		return 0, err
	}
	defer worker.stop()
	defer worker.cmd.Process.Signal(os.Interrupt)

	_, err = worker.line()
	began := time.Now()
	for n := 0; n < callsPerWindow && err == nil; n++ {
		_, err = worker.line()
	}
	return time.Since(began) / callsPerWindow, err
}

func (b *bench) addMedian(what, system string, times []time.Duration) {
	slices.Sort(times)
	b.report.add(what, "ms", system, 1000*times[len(times)/2].Seconds())
}
