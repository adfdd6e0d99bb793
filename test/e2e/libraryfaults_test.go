package e2e

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// TestLanguagesTogether lets clients in Python, Node and Go share a lock, an election, a queue and
// a counter. Each client must make progress in each role during each fault of a member.
func TestLanguagesTogether(t *testing.T) {
	needLanguages(t)
	m := &mixedRun{
		stage:    startClosedCluster(t).newStage(t, language{}, "shared"),
		progress: map[clientRole]int{},
		finished: map[string]bool{},
	}
	m.operate("PUT", "/v1/queues/shared?max_attempts=1000&retry_delay=0s", "")

	ctx, stop := context.WithCancel(t.Context())
	defer m.running.Wait()
	defer stop()
	m.startGo(ctx)
	for _, l := range allLanguages {
		m.startLibrary(ctx, l)
	}
	m.awaitProgress("at first")

	m.failMembers()
	m.pauseClients()
	m.awaitProgress("after all faults")

	m.draining.Store(true)
	m.producing.Wait()
	m.awaitList("/v1/queues/shared/items", "items", 0)
	stop()
	m.running.Wait()
	m.judge()
}

// clientRole is a language and a verb: lock, elect, work, push or add.
type clientRole struct{ client, verb string }

// mixedRun runs the clients, and records their responses.
type mixedRun struct {
	*stage
	running, producing sync.WaitGroup
	draining           atomic.Bool
	victim             atomic.Pointer[clientRole] // pauses with its next grant, and then resets this

	mu       sync.Mutex
	contract check.Contract
	history  check.History
	progress map[clientRole]int
	finished map[string]bool // paths of the items whose job has returned
}

// failMembers hits every member once, so each client has to leave the member that it uses.
func (m *mixedRun) failMembers() {
	frozen := m.members[0]
	frozen.cmd.Process.Signal(syscall.SIGSTOP)
	m.awaitProgress("while a member is frozen")
	frozen.cmd.Process.Signal(syscall.SIGCONT)
	m.waitReady(frozen)

	m.members[1].kill()
	m.awaitProgress("after a member was killed")
	m.start(m.members[1])
	m.waitReady(m.members[1])

	m.members[2].terminate()
	m.awaitProgress("while a member restarts")
	m.start(m.members[2])
	m.waitReady(m.members[2])
}

func (m *mixedRun) pauseClients() {
	for _, verb := range []string{"lock", "elect", "work"} {
		for _, l := range allLanguages {
			m.victim.Store(&clientRole{l.name, verb})
			m.await(l.name+" is paused in "+verb+", and has a successor", func() bool { return m.victim.Load() == nil })
		}
	}
}

func (m *mixedRun) awaitProgress(when string) {
	m.record(func() { clear(m.progress) })

	for _, client := range []string{"python", "node", "go"} {
		for _, verb := range []string{"lock", "elect", "work", "push", "add"} {
			m.await(client+" succeeds with "+verb+" "+when, func() (done bool) {
				// The first success may have begun before the fault.
				m.record(func() { done = m.progress[clientRole{client, verb}] >= 2 })
				return done
			})
		}
	}
}

func (m *mixedRun) record(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

// mixedGrant is a lock, a term or an item in any language.
type mixedGrant struct {
	role  clientRole
	token op.Zxid
	item  string

	valid func() bool
	write func() (zxid op.Zxid) // with the grant as its fence; 0 after an error
	pause func(*check.Hold)     // nil in Go
}

// use is the body of all blocks. A recorded hold begins after the client was told of the grant, and
// ends before its last successful check. So delays only shorten it, and the real clock will do.
func (m *mixedRun) use(g mixedGrant) {
	things := map[string]string{"lock": "/locks/shared", "elect": "/elections/shared", "work": mixedItems + g.item}
	hold := &check.Hold{Client: g.role.client, Thing: things[g.role.verb], Token: g.token, Limit: 1, From: time.Now()}
	confirm := func() bool {
		before := time.Now()
		valid := g.valid()
		if valid {
			hold.Until = before
		}
		return valid
	}

	valid := confirm()
	if victim := m.victim.Load(); valid && victim != nil && *victim == g.role {
		g.pause(hold)
		m.victim.Store(nil)
	}
	time.Sleep(mixedPace / 4) // the work

	// The write is sent even after a loss, because its fence must stop it then.
	var written op.Zxid
	if g.item == "" {
		written = g.write()
	}
	valid = confirm()

	m.record(func() {
		m.contract.Holds = append(m.contract.Holds, hold)
		switch {
		case g.item != "":
			m.finished[hold.Thing] = true
			m.history.Small.Receipts = append(m.history.Small.Receipts, &check.Receipt{Item: hold.Thing, Claim: g.token})
		case written != 0:
			turn := &check.Turn{Dir: hold.Thing, Leads: g.role.verb == "elect", Token: g.token, Granted: written, Told: check.Moment{Order: 1}}
			m.history.Turns = append(m.history.Turns, turn)
		default:
			return
		}
		if valid {
			m.progress[g.role]++
		}
	})
}

const (
	mixedItems = "/queues/shared/items/"
	mixedPace  = 400 * time.Millisecond // limits the load
)

// produce pushes items and adds to the counter. Both functions return zero after an error.
func (m *mixedRun) produce(ctx context.Context, client string, push func() string, add func() int64) {
	m.producing.Add(1)
	m.running.Go(func() {
		defer m.producing.Done()

		for ; ctx.Err() == nil && !m.draining.Load(); time.Sleep(mixedPace) {
			id, sum := push(), add()
			m.record(func() {
				small := &m.history.Small
				small.Additions = append(small.Additions, &check.Addition{Counter: "/counters/shared", Delta: 1, Result: sum, Known: sum != 0})
				if sum != 0 {
					m.progress[clientRole{client, "add"}]++
				}
				if id != "" {
					small.Pushed = append(small.Pushed, mixedItems+id)
					m.progress[clientRole{client, "push"}]++
				}
			})
		}
	})
}

// lossyRelays returns endpoints that lose every third response to an addition, because a fault
// rarely falls between a write and its response.
func (m *mixedRun) lossyRelays() (urls []string) {
	var additions atomic.Int64
	for _, p := range m.members {
		urls = append(urls, m.startRelay(p, func(r *http.Response) bool {
			return !strings.HasPrefix(r.Request.URL.Path, "/v1/counters/") || additions.Add(1)%3 != 0
		}).url)
	}
	return urls
}
