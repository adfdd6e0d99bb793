package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"time"

	"github.com/google/pprof/profile"
)

const profileTime = 6 * time.Second

func (b *bench) wantsProfile(s *server) bool {
	return (s.name() == "coord" || s.name() == portSystem) && b.profiles != ""
}

// profile adds a profile of coord's leader under load to the report.
func (b *bench) profile(s *server, name string, load func(time.Duration)) {
	if !b.wantsProfile(s) {
		return
	}
	const connecting = time.Second
	var loading sync.WaitGroup
	defer loading.Wait()
	loading.Go(func() { load(connecting + profileTime) })
	time.Sleep(connecting)
	if err := b.takeProfile(s, name, profileTime); err != nil {
		b.report.fail(fmt.Errorf("the profile of %s: %w", name, err))
	}
}

// profileRestart starts as soon as the member listens, which is after it has read the log.
func (b *bench) profileRestart(s *server) error {
	if !b.wantsProfile(s) {
		return nil
	}
	s.kill(0)
	if err := s.restart(0); err != nil {
		return err
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if err := b.takeProfile(s, "large tree: restart", 3*time.Second); err == nil || time.Now().After(end) {
			return err
		}
	}
}

func (b *bench) takeProfile(s *server, name string, d time.Duration) error {
	x := s.service()
	if s.name() == portSystem {
		name += ", ZooKeeper port"
	}
	own := ownCPU()
	idle := idleCPU()
	start := time.Now()
	cpu, err := x.download(fmt.Sprint("profile?seconds=", d.Seconds()))
	if err != nil {
		return err
	}
	own = ownCPU() - own
	idle = idleCPU() - idle
	d = time.Since(start)
	p, err := profile.ParseData(cpu)
	if err != nil {
		return err
	}
	c := costOf(name, p)
	c.load, c.idle = own.Seconds()/d.Seconds(), idle.Seconds()/d.Seconds()
	b.report.costs = append(b.report.costs, c)
	file := filepath.Join(b.profiles, regexp.MustCompile(`\W+`).ReplaceAllString(name, "-"))
	heap, err := x.download("heap?gc=1")
	return errors.Join(err, os.WriteFile(file+".cpu", cpu, 0o644), os.WriteFile(file+".heap", heap, 0o644))
}

// ownCPU returns the processor time of this program.
func ownCPU() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// idleCPU returns the time in which the processors had nothing to do, or waited for the disk.
func idleCPU() time.Duration {
	text, _ := os.ReadFile("/proc/stat")
	var busy, idle, disk time.Duration
	fmt.Sscanf(string(text), "cpu %d %d %d %d %d", &busy, &busy, &busy, &idle, &disk)
	return (idle + disk) * 10 * time.Millisecond
}

func (s *service) socket() string { return filepath.Join(s.dir, "admin.sock") }

func (s *service) download(profile string) ([]byte, error) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", s.socket())
	}}}
	resp, err := client.Get("http://localhost/debug/pprof/" + profile)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, body)
	}
	return body, err
}
