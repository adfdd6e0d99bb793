package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
)

// teamProgram holds a lock and an item, with a timeout of 15 s, until the test calls finish. If its
// role is "busy", it also has a worker, and keeps starting clients that each push a job under a
// lock. It prints these events:
//
//	held          it has got the lock, or the item
//	kept          it still has one of them after finish
//	released      it has released the lock
//	job           the worker has got a job
//	disconnected  only kazoo: the state SUSPENDED, or ConnectionLoss
type teamProgram struct {
	client, name, role string
	events             liveLog
	errors             liveLog // with the warnings of the libraries
	finish             func()
}

const debianPython = "/usr/bin/python3" // another one in PATH wouldn't find python3-kazoo

var teamCommands = map[string][]string{
	"python": {"python3", "testdata/team/client.py"},
	"node":   {"node", "testdata/team/client.mjs"},
	"kazoo":  {debianPython, "-Wignore", "testdata/team/zookeeper.py"},
}

func (p *teamProgram) count(event string) int { return strings.Count(p.events.String(), event+"\n") }

// addTeam returns the stage of a new team, which has the limits and quotas of coord teams add.
func (c *closedCluster) addTeam(t *testing.T, name string) *stage {
	s := &stage{closedCluster: c, t: t, name: name, dir: "/" + name, desk: c.members[2]}
	s.token = s.desk.admin(t, "teams", "add", name)
	s.settle()
	return s
}

// startTeam starts a program for each client. They try the members in the cluster's order.
func startTeam(s *stage, role string) (all []*teamProgram) {
	for _, client := range []string{"go", "python", "node", "kazoo"} {
		p := &teamProgram{client: client, name: s.name + "-" + client, role: role}
		all = append(all, p)
		if client != "kazoo" { // it has its own kind of queue
			s.write("POST", "/v1/queues/"+p.name+"/items", "long")
		}

		if client == "go" {
			p.startGo(s)
		} else {
			p.startProcess(s)
		}
	}
	return all
}

func (p *teamProgram) startProcess(s *stage) {
	var hosts []string
	for _, m := range s.members {
		hosts = append(hosts, m.zkTLS())
	}

	args := teamCommands[p.client]
	cmd := exec.CommandContext(s.t.Context(), args[0], args[1:]...)
	cmd.Args = append(cmd.Args, p.name, p.role)
	cmd.Env = append(os.Environ(), s.variables(pythonLibrary, "ZK_HOSTS="+strings.Join(hosts, ","))...)
	cmd.Env = append(cmd.Env, "SSL_CERT_FILE="+s.caFile()) // or kazoo parses all public CAs for each connection
	cmd.Stdout, cmd.Stderr = &p.events, &p.errors
	input := orPanic(cmd.StdinPipe())
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}

	s.t.Cleanup(func() { cmd.Wait() })
	p.finish = func() { fmt.Fprintln(input) }
}

// goProgram runs in the test's process, which saves a build.
type goProgram struct {
	*teamProgram
	options  []coord.Option
	finished context.Context
}

func (p *teamProgram) startGo(s *stage) {
	ctx := s.t.Context()
	g := &goProgram{teamProgram: p, options: []coord.Option{
		coord.WithEndpoints(urlsOf(s.members...)...), coord.WithTLS(s.anonymousTLS()), coord.WithToken(s.token),
		coord.WithDialer(p.dialFirst(s.members[0])),
	}}
	g.finished, p.finish = context.WithCancel(ctx)

	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		g.withLock(ctx, p.name, func(ctx context.Context, _ *coord.Session) error { return g.keep(ctx) })
		g.say("released")
	})
	running.Go(func() { g.work(ctx, p.name, g.keep) })

	if p.role == "busy" {
		running.Go(func() { g.produce(ctx) })
		running.Go(func() { g.work(ctx, p.name+"-jobs", func(context.Context) error { g.say("job"); return nil }) })
	}
}

// dialFirst reaches only one member until the program has its grants. The client would choose any.
func (p *teamProgram) dialFirst(first *process) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != first.http && p.count("held") < 2 {
			return nil, syscall.ECONNREFUSED
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
}

func (g *goProgram) say(event string) { fmt.Fprintln(&g.events, event) }

func (g *goProgram) report(err error) {
	if err != nil {
		fmt.Fprintln(&g.errors, err)
	}
}

func (g *goProgram) keep(grant context.Context) error {
	g.say("held")
	select {
	case <-grant.Done():
		g.report(context.Cause(grant))
	case <-g.finished.Done():
		g.say("kept")
	}
	return grant.Err()
}

func (g *goProgram) withLock(ctx context.Context, name string, use func(context.Context, *coord.Session) error) {
	client := orPanic(coord.New(g.options...))
	defer client.Close()

	session, err := client.Session(ctx, coord.TTL(teamTTL))
	if err == nil {
		err = lock.New(session, name).Do(ctx, func(ctx context.Context, _ coord.Token) error { return use(ctx, session) })
	}
	g.report(err)
}

func (g *goProgram) work(ctx context.Context, name string, job func(context.Context) error) {
	client := orPanic(coord.New(g.options...))
	defer client.Close()

	keeper := client.Keeper(g.report, coord.TTL(teamTTL))
	g.report(queue.Keep(ctx, keeper, name, func(ctx context.Context, _ *queue.Item) error { return job(ctx) }))
}

func (g *goProgram) produce(ctx context.Context) {
	for pace := time.Tick(300 * time.Millisecond); g.finished.Err() == nil; <-pace {
		g.withLock(ctx, g.name+"-jobs", func(ctx context.Context, s *coord.Session) error {
			_, err := queue.New(s, g.name+"-jobs").Push(ctx, []byte("job"))
			return err
		})
	}
}
