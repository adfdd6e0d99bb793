//go:build linux

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/workload"
)

// round is the life of one cluster.
type round struct {
	*workload.Round
	dir      string
	rng      *rand.Rand // for the faults
	machines []*machine
	members  []*machine // the machines without the spare one
	logs     *collector
	backup   *check.Call // the backup to restore at the end, as a read without its result; may be nil
}

const roundDir = "round-%03d"

func newRound(number int, seed uint64) *round {
	r := &round{rng: rand.New(rand.NewPCG(seed, 1)), dir: filepath.Join(*out, fmt.Sprintf(roundDir, number))}
	r.logs = &collector{r: r, disks: map[*machine]*position{}, buffer: make([]byte, 4*segmentBytes)}
	for n := 1; n <= *voters+1; n++ {
		m := newMachine(n)
		r.machines, r.logs.disks[m] = append(r.machines, m), new(position)
	}
	r.members = slices.Clone(r.machines[:*voters])
	r.Round = workload.NewRound(workload.Cluster{
		Machines: forClients(r.machines), Members: func() []*workload.Machine { return forClients(r.members) },
		NewDialer:   func() workload.Dialer { return new(net.Dialer).DialContext },
		BeforeWrite: r.logs.pace, Collect: r.logs.collect, Patience: *patience,
	}, seed)
	r.Number = number
	return r
}

func forClients(machines []*machine) (all []*workload.Machine) {
	for _, m := range machines {
		all = append(all, m.Machine)
	}
	return all
}

// must ends the round if the test itself has failed.
func must(err error) { workload.Must(err) }

// play runs the round. It leaves out the remaining faults once enough returns true for the number of operations so far.
func (r *round) play(hand []fault, enough func(int) bool) error {
	defer func() {
		kill(r.machines...)
		for _, m := range r.machines {
			m.destroy()
			if m.stderr != nil {
				m.stderr.close()
			}
			for text, meaning := range workload.Alarms {
				if r.logged(m, text) > 0 {
					r.Violate("%s %s; see %s", m.Name, meaning, r.logOf(m))
				}
			}
		}
	}()
	err := workload.Attempt(func() {
		r.found(hand)
		r.StartClients()
		for _, f := range hand {
			r.inject(f)
			if enough(r.Decided()) {
				break
			}
		}
		r.Recover()
		r.Finish()
	})
	if r.Violated() {
		err = errors.Join(err, workload.Attempt(r.heal)) // or the clients would wait long for their last answers
	}
	r.StopClients()
	if r.Violated() {
		time.Sleep(2 * time.Second) // an idle member writes its commit index
		r.logs.collect()
	}
	r.TakeLog()
	clear(r.logs.disks)
	if err == nil && r.backup != nil {
		err = workload.Attempt(r.restore)
	}
	r.History.Recovery.End = r.Now()
	return err
}

const certsDir = scratch + "/certs"

// found starts a cluster that has what the faults need. It moves an upgrade to the front.
func (r *round) found(hand []fault) {
	with := func(n need) int { return slices.IndexFunc(hand, func(f fault) bool { return f.needs == n }) }
	must(os.MkdirAll(r.dir, 0o755))
	r.Setup = fmt.Sprint(len(r.members), " members")
	if i := with(oldRelease); i >= 0 {
		hand[0], hand[i] = hand[i], hand[0]
		for _, m := range r.members {
			m.program = oldProgram()
		}
	}
	if r.rng.IntN(3) == 0 || with(certificates) >= 0 {
		must(os.RemoveAll(certsDir))
		args := []string{"tls", "init", certsDir}
		for _, m := range r.machines {
			args = append(args, "--member="+m.Name+"="+m.IP)
		}
		must(coordCommand(args...))
		var err error
		r.TLS, err = certs.ClientFiles{Dir: certsDir}.Config()
		must(err)
		r.Setup += ", TLS"
	}
	caching := with(cachingDisks) >= 0
	for _, m := range r.machines {
		must(m.create(caching))
		var err error
		m.stderr, err = newLogPipe(r.logOf(m))
		must(err)
	}
	r.heal()
	r.Settle()
	r.CreateNodes()
	r.Settle()
	if !caching {
		return
	}
	r.Setup += ", disks with a volatile cache"
	if *lying {
		r.Setup += " that ignore flushes"
		for _, m := range r.machines {
			must(m.tell("lie"))
		}
	}
}

// heal ends all partitions and pauses, and starts the members that don't run.
func (r *round) heal() {
	for _, m := range r.machines {
		m.configure("neigh", "flush", "dev", "eth0", "nud", "permanent")
		m.signal(syscall.SIGCONT)
	}
	for _, m := range r.members {
		if m.process == nil {
			r.start(m)
		}
	}
}
