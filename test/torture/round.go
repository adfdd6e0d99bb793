//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// round is the life of one cluster.
type round struct {
	dir      string
	rng      *rand.Rand // for the faults
	began    time.Time
	order    atomic.Int64
	machines []*machine
	members  []*machine  // the machines without the spare one
	tls      *tls.Config // of the clients; nil without TLS
	logs     *collector
	keeper   keeper
	backup   *check.Call // the backup to restore at the end, as a read without its result; may be nil

	ctx     context.Context // ends with the clients, and at a violation
	end     context.CancelFunc
	calm    atomic.Bool  // there will be no more faults
	old     atomic.Bool  // members run the last release, or its state version
	filled  atomic.Bool  // a disk has been full
	ended   atomic.Int64 // number of members' processes that have ended
	token   string       // of the clients' account
	tasks   []*task
	clients sync.WaitGroup
	backlog atomic.Int64 // about the length of the queue

	mu sync.Mutex // guards the record and what follows
	*record
	newest     op.Zxid                   // that a client has seen
	decided    int                       // number of calls
	leaving    map[op.SessionID]protocol // waiters that have given up, and may still be in the wait queue
	lastWrite  time.Duration
	longestGap time.Duration // between two acknowledged writes
}

func newRound(number int, seed uint64) *round {
	r := &round{record: &record{Number: number}, rng: rand.New(rand.NewPCG(seed, 1)), began: time.Now()}
	r.Longest, r.leaving = map[string]time.Duration{}, map[op.SessionID]protocol{}
	r.dir = filepath.Join(*out, fmt.Sprintf(roundDir, number))
	r.ctx, r.end = context.WithCancel(context.Background())
	r.logs = &collector{r: r, disks: map[*machine]*position{}, buffer: make([]byte, 4*segmentBytes)}
	for n := 1; n <= *voters+1; n++ {
		m := newMachine(n)
		r.machines, r.logs.disks[m] = append(r.machines, m), new(position)
	}
	r.members = slices.Clone(r.machines[:*voters])
	return r
}

func (r *round) now() check.Moment {
	return check.Moment{Order: r.order.Add(1), At: time.Since(r.began)}
}

// note calls f to change the record.
func (r *round) note(f func(h *check.History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.History)
}

// violate ends the round. Only the first violation counts, because it may cause others.
func (r *round) violate(format string, args ...any) {
	r.note(func(*check.History) {
		if r.Broken == "" {
			r.Broken = fmt.Sprintf("at %v: ", time.Since(r.began).Round(time.Millisecond)) + fmt.Sprintf(format, args...)
		}
	})
	r.end()
}

// abort is the panic that ends a round early, like t.Fatal. After a violation, err is nil.
type abort struct{ err error }

// must ends the round if the test itself has failed.
func must(err error) {
	if err != nil {
		panic(abort{err})
	}
}

func attempt(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case abort:
			err = p.err
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

const pollTime = 50 * time.Millisecond

// await waits for something that liveness promises.
func (r *round) await(what string, holds func() bool) {
	r.awaitSuccess(what, func() error {
		if holds() {
			return nil
		}
		return errNotYet
	})
}

var errNotYet = errors.New("not yet")

// awaitSuccess is like await. The violation has the last error.
func (r *round) awaitSuccess(what string, try func() error) {
	for limit := time.Now().Add(*patience); ; time.Sleep(pollTime) {
		late := time.Now().After(limit)
		if r.violated() {
			panic(abort{})
		}
		switch err := try(); {
		case err == nil:
			return
		case late && err == errNotYet:
			r.violate("waited %v in vain until %s", *patience, what)
		case late:
			r.violate("waited %v in vain until %s: %v", *patience, what, err)
		}
	}
}

func (r *round) violated() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.Broken != ""
}

// play runs the round. It leaves out the remaining faults once enough returns true for the number of operations so far.
func (r *round) play(hand []fault, enough func(int) bool) error {
	defer func() {
		kill(r.machines...)
		for _, m := range r.machines {
			m.destroy()
			if m.stderr != nil {
				m.stderr.close()
			}
			for text, meaning := range alarms {
				if r.logged(m, text) > 0 {
					r.violate("%s %s; see %s", m.name, meaning, r.logOf(m))
				}
			}
		}
	}()
	err := attempt(func() {
		r.found(hand)
		r.startClients()
		for _, f := range hand {
			r.inject(f)
			if enough(r.count()) {
				break
			}
		}
		r.recover()
		r.finish()
	})
	if r.violated() {
		err = errors.Join(err, attempt(r.heal)) // or the clients would wait long for their last answers
	}
	r.stopClients()
	if r.violated() {
		time.Sleep(2 * time.Second) // an idle member writes its commit index
		r.logs.collect()
	}
	r.takeLog()
	if err == nil && r.backup != nil {
		err = attempt(r.restore)
	}
	r.History.Recovery.End = r.now()
	return err
}

// alarms are texts in a member's log that fail the run, although the member has gone on.
var alarms = map[string]string{
	"panic": "has panicked",
	"the state of another member is different": "has found that states differ",
}

func (r *round) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.decided
}

const certsDir = scratch + "/certs"

// found starts a cluster that has what the faults need. It moves an upgrade to the front.
func (r *round) found(hand []fault) {
	with := func(n need) int { return slices.IndexFunc(hand, func(f fault) bool { return f.needs == n }) }
	must(os.MkdirAll(r.dir, 0o755))
	r.Setup = fmt.Sprint(len(r.members), " members")
	if i := with(oldRelease); i >= 0 {
		hand[0], hand[i] = hand[i], hand[0]
		r.old.Store(true)
		for _, m := range r.members {
			m.program = oldProgram()
		}
	}
	if r.rng.IntN(3) == 0 || with(certificates) >= 0 {
		must(os.RemoveAll(certsDir))
		args := []string{"tls", "init", certsDir}
		for _, m := range r.machines {
			args = append(args, "--member="+m.name+"="+m.ip)
		}
		must(coordCommand(args...))
		var err error
		r.tls, err = certs.ClientFiles{Dir: certsDir}.Config()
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
	r.settle()
	r.createNodes()
	r.settle()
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

// settle waits until each member serves, has all that clients have seen, and hears all others.
func (r *round) settle() {
	var newest op.Zxid
	r.note(func(*check.History) { newest = r.newest })
	for _, m := range r.members {
		r.await(m.name+" serves the current state, and reaches all members", func() bool {
			if _, ok := m.request("GET", "/v1/nodes/?consistency=linearizable", ""); !ok {
				return false
			}
			s := m.status()
			p := m.plan()
			up := 0
			for _, x := range p.Members {
				if x.Up && x.Role == "voter" {
					up++
				}
			}
			return s.Ready && s.Zxid >= newest && p.WaitingFor == "" && len(p.Members) == len(r.members) && up == len(r.members)
		})
	}
}

// recover checks liveness after the last fault: each client makes progress again, and abandoned sessions expire.
func (r *round) recover() {
	r.calm.Store(true)
	r.History.Recovery.Healed, r.History.Recovery.Expiry = r.now(), *patience
	r.awaitProgress(func(*task) bool { return true })
	r.await("all abandoned leases have expired", func() bool {
		answer, _ := r.members[0].request("GET", "/v1/nodes"+leasesDir, "")
		return strings.Contains(string(answer), `"num_children":0`)
	})
	r.stopClients()
}

func (r *round) stopClients() {
	r.end()
	r.clients.Wait()
	r.keeper.close()
}

// finish records the final state of each member, and collects the log up to there.
func (r *round) finish() {
	h := &r.History
	for _, m := range r.members {
		f := check.Final{Roles: map[uint64]op.MemberRole{}}
		r.await(m.name+" sends its state", func() bool {
			backup, ok := m.request("GET", "/v1/cluster/backup", "")
			p := m.plan()
			if !ok || len(p.Members) == 0 {
				return false
			}
			for _, x := range p.Members {
				id, err := strconv.ParseUint(strings.TrimPrefix(x.ID, "m-"), 16, 64)
				must(err)
				f.Roles[id] = op.Voter
				if x.Learner {
					f.Roles[id] = op.Learner
				}
				if x.Self {
					f.Member = id
				}
			}
			h.Finals, r.Backups = append(h.Finals, f), append(r.Backups, backup)
			return true
		})
	}
	var applied uint64
	r.await("all members are at the same entry", func() bool {
		h.Digests = nil
		for i, m := range r.members {
			s := m.status()
			d := check.Digest{Member: h.Finals[i].Member, Index: s.Applied}
			digest := d.Value[:]
			if _, err := fmt.Sscanf(s.Digest, "%x", &digest); err != nil || (i > 0 && s.Applied != applied) {
				return false
			}
			copy(d.Value[:], digest)
			applied, h.Digests = s.Applied, append(h.Digests, d)
		}
		return true
	})
	r.await("a disk shows the last entry as committed", func() bool { return r.logs.collect() >= applied })
}

// takeLog moves the collected log into the history.
func (r *round) takeLog() {
	h := &r.History
	for i, e := range r.logs.entries {
		if e == nil {
			r.violate("no disk has shown entry %d as committed, but later ones", i+1)
			break
		}
		entry := check.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Data: e.GetData()}
		if e.GetType() != raftpb.EntryNormal {
			entry.Data, entry.Change = nil, true
			change, _ := core.DecodeChange(e) // the checker rejects the zero value
			h.Roles = append(h.Roles, check.RoleChange{Index: entry.Index, Member: change.ID, Role: change.Role})
		}
		h.Log = append(h.Log, entry)
	}
	clear(r.logs.disks)
}
