package whole

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/test/holders"
	"github.com/coord-kv/coord/test/testenv"
)

// TestHolders plays the table of package holders. All cells of a column share a cluster. With an
// odd seed, the holders use a follower, and with an even one the leader.
func TestHolders(t *testing.T) {
	counts, first := map[string]int{}, chooseFirstSeed()
	sample := []string{"token is removed", "program shuts its client down"}

	for _, e := range holders.Endings {
		c, known := causes[e.Name]
		if !known {
			t.Fatalf("the column %q has no entry in causes", e.Name)
		}
		if c.strike == nil || (testenv.Sample(t) && !slices.Contains(sample, e.Name)) {
			continue
		}

		times := *seeds
		if strings.Contains(e.Name, "member") {
			times *= 2
		}
		for seed := first; seed < first+uint64(times); seed++ {
			t.Run(fmt.Sprint(e.Name, "/", seed), func(t *testing.T) {
				s := &succession{Ending: e, t: t, tokenFile: filepath.Join(t.TempDir(), "token")}
				s.atLeader = seed%2 == 0
				run(t, scenario{e.Name, withJournal, s.play}, seed, counts)
			})
		}
	}
	logCounts(t, counts)
}

func withJournal(w *world) {
	w.options, w.trustsLog = []string{"--journal-size=16MiB"}, true
}

// succession is a run of one column.
type succession struct {
	*contract
	holders.Ending
	t        *testing.T
	atLeader bool

	member           *machine // of the holders
	spare            *machine // of the successors and the operator
	token, tokenFile string   // of the holders
	beginning        string   // a zxid before the grants
	workers          []*worker
}

// worker is the holder in a cell.
type worker struct {
	*succession
	thing   *thing
	row     string
	process *program

	ctx    context.Context // of the program
	cancel func()
	done   chan struct{} // closed when the work is finished

	// The lock of the contract guards the rest.
	cell holders.Cell
	*controls
}

// controls are what a program can do with its client while it works.
type controls struct {
	session          string
	shutDown         func() // nil without a library
	release          func() // nil if only the end of the work releases
	upload, download func(path string)
	callers          int // of upload or download, that fill the link
}

// watchTime is how long holders that aren't told to stop go on after the strike.
const watchTime = 2 * holders.TTL

func (s *succession) play(w *world) {
	s.contract = &contract{world: w, ttl: holders.TTL}
	s.observer = s.newHTTPClient(w.newHost())
	s.member = w.leader()
	if !s.atLeader {
		s.member = w.others(s.member)[0]
	}
	s.spare = w.others(s.member)[1]

	cause := causes[s.Name]
	for _, r := range rows {
		for _, k := range r.kinds {
			applies := (k == term || !s.TermsOnly) && (k == item || !s.ItemsOnly)
			if applies && (cause.rows == nil || slices.Contains(cause.rows, r.name)) {
				s.addWorker(r.name, k)
			}
		}
	}
	s.beginning = fmt.Sprint(s.operator("PUT", "/v1/nodes/shop/setting?parents", "right").zxid)
	successors := s.closeCluster()

	var programs sync.WaitGroup
	waiting, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	s.start(&programs)
	for _, h := range s.workers {
		programs.Go(func() { h.succeed(waiting, successors) })
	}

	w.wait(w.between(2*time.Second, 7*time.Second)) // anywhere between two keep-alives
	cause.strike(s)
	s.finish()
	s.judge()

	giveUp()
	w.heal()
	programs.Wait()
	w.Settle()
	s.administer("DELETE", "/v1/rules/", "")
	for _, client := range s.clients {
		client.CloseIdleConnections()
	}
}

func (s *succession) addWorker(row string, k kind) {
	h := &worker{
		succession: s, row: row, thing: s.newThing(k, len(s.workers)),
		process: &program{host: s.newHost(), n: s.net}, done: make(chan struct{}),
	}
	if row == shardRow {
		h.thing.asOnlyShard()
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	s.workers = append(s.workers, h)
}

// start lets each holder acquire its thing at the same member.
func (s *succession) start(programs *sync.WaitGroup) {
	s.onlyMember.Store(s.member)
	defer s.onlyMember.Store(nil)

	for _, h := range s.workers {
		r := rows[slices.IndexFunc(rows, func(r row) bool { return r.name == h.row })]
		programs.Go(func() { r.hold(h) })
	}
	s.within(holders.TTL, "all holders work", func() bool {
		return s.all(func(h *worker) bool { return h.controls != nil })
	})
}

// finish waits for the successors, and ends the work of holders that have kept their grants.
func (s *succession) finish() {
	await := func(limit time.Duration) {
		over := func(h *worker) bool { return !h.cell.Successor.IsZero() && !h.cell.Stopped.IsZero() }
		for end := time.Now().Add(limit); !passed(end) && !s.all(over); {
			s.wait(time.Second)
		}
	}

	await(watchTime)
	for _, h := range s.workers {
		close(h.done)
	}
	await(s.Within + holders.TTL)
}

func (s *succession) judge() {
	for _, h := range s.workers {
		var cell holders.Cell
		s.record(func() { cell = h.cell })
		s.count("cells")

		if err := s.Ending.Judge(cell, 0); err != nil {
			s.t.Errorf("%s, %s: %v", h.row, h.thing.kind, err)
		} else if s.Exception != "" && !cell.Successor.Before(cell.Stopped) {
			s.t.Errorf("%s, %s: the holders didn't overlap, so this is no exception", h.row, h.thing.kind)
		}
	}
}

func (s *succession) all(holds func(*worker) bool) (all bool) {
	s.record(func() { all = !slices.ContainsFunc(s.workers, func(h *worker) bool { return !holds(h) }) })
	return all
}

// closeCluster gives the holders an account, and returns a client with another one.
func (s *succession) closeCluster() *coord.Client {
	newToken := func(account string) string {
		var issued struct{ Token string }
		s.administer("PUT", "/v1/accounts/"+account, "")
		s.must("get a token", json.Unmarshal(s.administer("PUT", "/v1/accounts/"+account+"/tokens/first", ""), &issued))
		return issued.Token
	}

	s.token = newToken("app")
	s.must("store its token", os.WriteFile(s.tokenFile, []byte(s.token), 0o600))
	other := newToken("ops")
	s.permit(true)

	at := slices.Index(s.members, s.spare)
	return s.client(s.Machines[at:at+1], coord.WithToken(other))
}

// permit gives the holders their permissions, or takes them away.
func (s *succession) permit(allowed bool) {
	acl := `{"scheme":"user","id":"ops","perms":"cdrwa"}`
	if allowed {
		acl += `,{"scheme":"user","id":"app","perms":"cdrw"}`
	}
	s.administer("PUT", "/v1/rules/", `{"acl":[`+acl+`]}`)
}

func (s *succession) administer(method, path, body string) []byte {
	answer, ok := s.spare.Request(method, path, body)
	if !ok {
		s.must(method+" "+path, fmt.Errorf("%s", answer))
	}
	return answer
}

// work returns when the holder has stopped. held ends when its client tells it to stop.
func (h *worker) work(held context.Context, c controls) {
	h.record(func() { h.controls = &c })
	select {
	case <-h.done:
	case <-held.Done():
		h.net.until(context.Background(), func() bool { return h.process.paused == 0 })
		h.mark(&h.cell.Told)
		time.Sleep(holders.StopTime)
	}
	h.mark(&h.cell.Stopped)
}

// mark records the first time of an event.
func (h *worker) mark(event *time.Time) {
	h.record(func() {
		if event.IsZero() {
			*event = time.Now()
		}
	})
}

// succeed is the successor.
func (h *worker) succeed(ctx context.Context, client *coord.Client) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	client.Keeper(nil).Run(ctx, func(ctx context.Context, s *coord.Session, _ func()) error {
		for sleep(ctx, 250*time.Millisecond) { // nobody can wait for a run
			h.thing.do(ctx, s, "next", func(context.Context) error {
				h.mark(&h.cell.Successor)
				cancel()
				return nil
			})
		}
		return nil
	})
}
