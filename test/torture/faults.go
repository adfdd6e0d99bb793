//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/workload"
)

// fault is a kind of trouble. inject waits until it has seen the effect, so a fault that doesn't happen fails the run. The round
// heals what is left.
type fault struct {
	name   string
	needs  need
	inject func(r *round, victim *machine)
}

type need int

const (
	nothing need = iota
	cachingDisks
	badLinks
	certificates
	oldRelease
)

var faults = append([]fault{
	{"kill", nothing, outage(func(_ *round, m *machine) { kill(m) })},
	{"restart", nothing, outage((*round).stop)},
	{"pause", nothing, outage(func(_ *round, m *machine) { m.signal(syscall.SIGSTOP) })},
	{"isolate", nothing, outage((*round).isolate)},
	{"unplug", nothing, outage(func(r *round, m *machine) { r.isolate(m); m.mute(clientsIP) })},
	{"one-way", nothing, (*round).oneWay},
	{"split", nothing, (*round).split},
	{"power", cachingDisks, outage(func(r *round, m *machine) { r.cutPower(m) })},
	{"power-all", cachingDisks, func(r *round, _ *machine) { r.cutPower(r.all()...) }},
	{"kill-all", nothing, func(r *round, _ *machine) { kill(r.all()...) }},
	{"storm", nothing, (*round).storm},
	{"full-disk", nothing, (*round).fullDisk},
	{"snapshot", nothing, (*round).snapshot},
	{"replace", nothing, (*round).replace},
	{"move", nothing, (*round).move},
	{"upgrade", oldRelease, (*round).upgrade},
	{"backup", nothing, (*round).takeBackup},
	{"renew", certificates, (*round).renew},
}, slowFaults...)

func faultsOf(names string) (chosen []fault, err error) {
	var known []string
	for _, f := range faults {
		known = append(known, f.name)
	}
	for _, name := range strings.FieldsFunc(strings.ToLower(names), func(c rune) bool { return c == ',' || c == ' ' }) {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no fault %q; use: %s", name, strings.Join(known, ", "))
		}
		if !slices.ContainsFunc(chosen, func(f fault) bool { return f.name == name }) {
			chosen = append(chosen, faults[slices.Index(known, name)])
		}
	}
	if chosen == nil {
		return slices.Clone(faults), nil
	}
	return chosen, nil
}

// possible returns why this machine can't have the fault, or nil.
func (f fault) possible() error {
	if _, err := os.Stat(oldProgram()); f.needs == oldRelease && err != nil {
		return skip("git can't find the last release in this checkout")
	}
	if f.needs == cachingDisks {
		return tryDisks()
	}
	if f.needs == badLinks {
		_, err := theRelay()
		return err
	}
	return nil
}

var tryDisks = sync.OnceValue(func() (err error) {
	for n := 1; n <= *voters+1 && err == nil; n++ { // each needs a loop device
		m := newMachine(n)
		defer m.destroy()
		err = m.create(true)
	}
	return err
})

// inject injects a fault until it leaves no doubt. Two of three victims are the leader.
func (r *round) inject(f fault) {
	leads := (r.rng.IntN(3) > 0 && *victims != "follower") || *victims == "leader"
	for range maxDoubts {
		r.injectOnce(f, leads)
		if r.current().Doubt == "" {
			return
		}
	}
	r.Violate("%d times in a row with the fault %s, %s", maxDoubts, f.name, r.current().Doubt)
}

// injectOnce injects a fault, heals it, and waits for the recovery.
func (r *round) injectOnce(f fault, leads bool) {
	r.linger(time.Second)
	victim, role := r.awaitLeader(), ", the leader"
	if !leads {
		victim, role = r.another(victim), ""
	}
	r.Faults = append(r.Faults, workload.Injection{Name: f.name, Victims: victim.Name + role})
	r.begin()
	f.inject(r, victim)
	r.heal()
	r.current().Healed = r.Now().At
	r.Settle()
	r.current().Recovered = r.Now().At
	r.AwaitLeft()
}

// begin notes that the current fault begins now. A fault that needs preparation calls it again.
func (r *round) begin() time.Time {
	r.current().From = r.Now().At
	r.ForgetPauses()
	return time.Now()
}

func (r *round) current() *workload.Injection { return &r.Faults[len(r.Faults)-1] }

// all returns the members, as the victims of the current fault.
func (r *round) all() []*machine {
	r.current().Victims = "all members"
	return r.members
}

func (r *round) linger(most time.Duration) { time.Sleep(time.Duration(r.rng.Int64N(int64(most)))) }

func (r *round) others(m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(r.members), func(o *machine) bool { return o == m })
}

func (r *round) another(m *machine) *machine { return r.others(m)[r.rng.IntN(len(r.members)-1)] }

// endure calls begin for a fault that leaves a healthy majority. The fault lasts until each client has written again, and a holder
// of a lock has kept it.
func (r *round) endure(begin func()) {
	r.PrepareKeeper()
	r.begin()
	begin()
	began := time.Now()
	r.AwaitWriters()
	r.checkKeeper(began)
}

// outage returns a fault that takes one member out of the cluster.
func outage(begin func(*round, *machine)) func(*round, *machine) {
	return func(r *round, m *machine) {
		r.endure(func() {
			begin(r, m)
			r.awaitSilence(m, r.another(m))
		})
	}
}

func (r *round) awaitSilence(m, observer *machine) {
	r.Await(observer.Name+" reports "+m.Name+" as down", func() bool {
		for _, x := range observer.Plan().Members {
			if x.Name == m.Name && !x.Up {
				return true
			}
		}
		return false
	})
}

// isolate cuts a member off from the others. Clients still reach it.
func (r *round) isolate(m *machine) {
	for _, o := range r.others(m) {
		m.mute(o.IP)
		o.mute(m.IP)
	}
}

// oneWay drops either what a member sends to the others, or what they send to it.
func (r *round) oneWay(m *machine) {
	r.endure(func() {
		var from, to *machine
		outgoing := r.rng.IntN(2) == 0
		for _, o := range r.others(m) {
			from, to = o, m
			if outgoing {
				from, to = m, o
			}
			from.mute(to.IP)
		}
		r.awaitSilence(from, to)
	})
}

// split cuts only the link between two members.
func (r *round) split(m *machine) {
	o := r.another(m)
	r.current().Victims += ", and " + o.Name
	r.endure(func() {
		m.mute(o.IP)
		o.mute(m.IP)
		r.awaitSilence(m, o)
	})
}

// cutPower switches off the disks before it kills the members, so that no flush in progress is completed.
func (r *round) cutPower(machines ...*machine) {
	r.logs.without(func() {
		for _, m := range machines {
			if m.process != nil {
				m.process.mayEnd.Store(true)
			}
			must(m.tell("off"))
		}
		kill(machines...)
		for _, m := range machines {
			must(m.powerOn())
		}
	}, machines...)
}

// storm overlaps short faults, without regard for the majority.
func (r *round) storm(*machine) {
	for range 12 {
		switch m := r.all()[r.rng.IntN(len(r.members))]; r.rng.IntN(6) {
		case 0:
			kill(m)
		case 1:
			if m.server != nil {
				r.cutPower(m)
			}
		case 2, 3:
			r.heal()
		default:
			r.disturb(m)
		}
		r.linger(600 * time.Millisecond)
	}
}

// disturb pauses a member, or cuts some of its links. It doesn't kill: that can truncate a log, and such a member needs to hear from
// all voters, which a change of the members may prevent.
func (r *round) disturb(m *machine) {
	switch r.rng.IntN(3) {
	case 0:
		m.signal(syscall.SIGSTOP)
	case 1:
		r.isolate(m)
	default:
		m.mute(r.another(m).IP)
	}
}

// fullDisk takes all space, also the reserve that the member frees.
func (r *round) fullDisk(m *machine) {
	r.Filled.Store(true)
	f, err := os.Create(m.dir + "/ballast")
	must(err)
	done := make(chan struct{})
	var filler sync.WaitGroup
	defer func() {
		close(done)
		filler.Wait()
		f.Close()
		os.Remove(f.Name())
	}()
	r.endure(func() {
		filler.Go(func() {
			for {
				fill(f)
				select {
				case <-done:
					return
				case <-time.After(workload.PollTime):
				}
			}
		})
		r.Await(m.Name+" reports its full disk", func() bool {
			return slices.ContainsFunc(m.Status().Conditions, func(c workload.Condition) bool { return c.Name == "disk-space" })
		})
		r.writeBallast(r.another(m), 3*segmentBytes) // more than its log has room for
	})
}

func (r *round) writeBallast(at *machine, bytes int) {
	value := strings.Repeat("x", 900<<10)
	for ; bytes > 0; bytes -= len(value) {
		r.Await("a large write succeeds", func() bool {
			r.logs.pace(len(value))
			_, ok := at.Request("PUT", "/v1/nodes/ballast", value)
			return ok
		})
	}
}

func (r *round) snapshot(m *machine) { r.leaveBehind(m, func() {}) }

// leaveBehind keeps a member down until the others have deleted the log that it needs. It calls beforeStart, starts the member, and
// waits until that has a snapshot.
func (r *round) leaveBehind(m *machine, beforeStart func()) {
	const received, kept = "received a snapshot", 32 << 20
	before := r.logged(m, received)
	kill(m)
	others := r.others(m)
	r.writeBallast(others[0], kept+segmentBytes)
	var beyond uint64
	r.Await(others[0].Name+" answers", func() bool { beyond = others[0].Status().Applied; return beyond > 0 })
	for _, o := range others {
		for written := 0; written < 4*kept && o.Status().CheckpointIndex < beyond; written += segmentBytes {
			r.writeBallast(o, segmentBytes)
		}
	}
	beforeStart()
	r.start(m)
	r.Await(m.Name+" has "+received, func() bool { return r.logged(m, received) > before })
}

// change asks a member for a change of the members, and disturbs one of them while that is in progress.
func (r *round) change(at *machine, method, name, body string) {
	key := fmt.Sprint("change-", r.Now().Order)
	r.Await(fmt.Sprintf("%s of member %s is accepted", method, name), func() bool {
		_, ok := at.Request(method, "/v1/cluster/members/"+name, body, "Idempotency-Key", key)
		return ok
	})
	r.linger(200 * time.Millisecond)
	r.disturb(r.members[r.rng.IntN(len(r.members))])
	r.linger(2 * time.Second)
	r.heal()
}

// replace takes the disk of a member, and replaces the member.
func (r *round) replace(m *machine) {
	r.wipe(m)
	r.start(m)
	r.change(r.another(m), "PUT", m.Name, `{"replace":true}`)
}

// move adds the spare machine, and removes a member.
func (r *round) move(m *machine) {
	const exitRemoved = 65
	spare := r.machines[slices.IndexFunc(r.machines, func(o *machine) bool { return !slices.Contains(r.members, o) })]
	r.current().Victims += ", to " + spare.Name
	r.members = append(r.members, spare)
	r.start(spare)
	r.change(m, "PUT", spare.Name, "{}")
	r.Settle()
	r.members = r.others(m)
	m.process.mayEnd.Store(true)
	r.change(spare, "DELETE", m.Name, "")
	r.awaitExit(m, exitRemoved)
	r.wipe(m)
}

// upgrade restarts each member with the current release, and then raises the state version. The ZooKeeper port needs that.
func (r *round) upgrade(*machine) {
	for _, m := range r.all() {
		r.AwaitWriters(workload.ZooKeeper)
		r.stop(m)
		m.program = currentProgram()
		r.start(m)
		r.Settle()
	}
	for _, m := range r.members {
		r.Await("coord upgrade has raised the state version", func() bool {
			return coordCommand("upgrade", "-e", "unix:"+m.socket()) == nil && m.Status().StateLevel == fsm.MaxLevel
		})
	}
}

// renew replaces the keys and certificates of all members while they run.
func (r *round) renew(*machine) {
	for _, m := range r.all() {
		must(os.Remove(filepath.Join(certsDir, m.Name, "tls.key")))
	}
	must(coordCommand("tls", "init", certsDir))
	r.endure(func() {
		for _, m := range r.members {
			want, err := tls.LoadX509KeyPair(filepath.Join(certsDir, m.Name, "tls.crt"), filepath.Join(certsDir, m.Name, "tls.key"))
			must(err)
			m.signal(syscall.SIGHUP)
			r.Await(m.Name+" presents its new certificate", func() bool {
				conn, err := tls.DialWithDialer(&net.Dialer{Timeout: workload.CallTime}, "tcp", m.IP+workload.HTTPPort, r.TLS)
				if err != nil {
					return false
				}
				defer conn.Close()
				return conn.ConnectionState().PeerCertificates[0].Equal(want.Leaf)
			})
		}
	})
}

const backupFile = scratch + "/backup"

// takeBackup takes a backup under load. The round restores it at its end.
func (r *round) takeBackup(m *machine) {
	c := &check.Call{Client: r.NewCaller(workload.Go), Request: &op.Request{Op: &op.Subtree{Path: workload.RegistersDir}}, Read: new(op.ReadOptions)}
	r.Await(m.Name+" sends a backup", func() bool {
		c.Start = r.Now()
		return coordCommand("backup", backupFile, "-e", "unix:"+m.socket()) == nil
	})
	c.End = r.Now()
	f, err := os.Open(backupFile)
	must(err)
	defer f.Close()
	info, err := backup.Check(f, backupFile)
	must(err)
	c.Info, r.backup = op.ReadInfo{Zxid: info.Zxid, Staleness: -1}, c
}

// restore replaces the cluster by one from the backup. What that has in its registers is the result of a linearizable read that
// lasted as long as taking the backup.
func (r *round) restore() {
	if r.Violated() {
		return
	}
	r.Faults = append(r.Faults, workload.Injection{Name: "restore", From: r.Now().At})
	kill(r.all()...)
	for _, m := range r.members {
		must(os.RemoveAll(m.dataDir()))
	}
	first := r.members[r.rng.IntN(len(r.members))]
	if err := coordCommand("restore", backupFile, "--name", first.Name, "--data-dir", first.dataDir(), "--cluster", r.list()); err != nil {
		r.Violate("%v", err)
		return
	}
	r.heal()
	r.current().Healed = r.Now().At
	r.Settle()
	r.current().Recovered = r.Now().At
	client := r.NewClient(r.Machines)
	defer client.Close()
	var read, wrote *op.Result
	r.Await("the restored cluster serves a client", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), workload.CallTime)
		defer cancel()
		var errRead, errWrite error
		read, errRead = client.Conn().Read(ctx, r.backup.Request.Op, *r.backup.Read)
		wrote, errWrite = client.Conn().Do(ctx, &op.Create{Path: "/restored", Replace: true})
		return r.Worked(errRead) && r.Worked(errWrite)
	})
	if wrote.Zxid <= r.Newest() {
		r.Violate("the restored cluster has used zxid %d, but the old one had reached %d", wrote.Zxid, r.Newest())
	}
	read.Zxid, r.backup.Result = r.backup.Info.Zxid, read
	r.History.Calls = append(r.History.Calls, r.backup)
}
