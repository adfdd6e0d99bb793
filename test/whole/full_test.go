package whole

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// The table of full clusters. A cell combines a limit and what fills it (fillers_test.go) with a port, through which work is in
// progress (inprogress_test.go), and an event. In each cell:
//
//  1. Holders and waiters take their places, and the filler writes until it is refused.
//  2. The event happens.
//  3. All work in progress must finish while the cluster is full, and a new worker must work off a backlog.
//  4. The refusal must name the limit, what uses the room, and the next step. After that step, writes must resume.

var allCells = flag.Bool("all-cells", false, "play the whole table of TestFull instead of a sample")

// resumeTime is how soon writes must resume after the step that a refusal names.
const resumeTime = 30 * time.Second

// cell is one run of the table.
type cell struct {
	*world
	limit  limit
	filler filler
	port   port
	event  event

	office      *host         // the address that all clients share
	producer    *coord.Client // of the filler
	operator    *coord.Client
	web         *http.Client
	lockSession *coord.Session // of the filler lockRecords
	steps       int            // that the filler has tried
	refusal     error          // that ended the filling
	faults      []string
}

// event is what happens to the members while the cluster is full. The first member keeps running, because HTTP requests wait there.
type event struct {
	name   string
	happen func(*world)
}

var events = []event{
	{"restart", func(w *world) {
		for _, m := range w.members[1:] {
			w.inflict("restart", terminate, 0, m)
			w.heal()
			w.Settle()
		}
	}},
	{"new-leader", func(w *world) {
		w.Await("there is a leader", func() bool { return w.leader() != nil })
		victim := w.leader()
		if victim == w.members[0] { // the leader of a nearly full disk has handed over
			victim = w.members[1]
		}
		w.inflict("kill", crash(false), 2*time.Second, victim)
		w.heal()
		w.Settle()
	}},
}

func (c *cell) name() string {
	return strings.Join([]string{c.limit.name, c.filler.name, c.port.name, c.event.name}, "/")
}

func cells() (all []*cell) {
	for _, l := range fullLimits() {
		for _, f := range l.fillers {
			for _, p := range ports {
				for _, e := range events {
					all = append(all, &cell{limit: l, filler: f, port: p, event: e})
				}
			}
		}
	}
	return all
}

// sample has each limit and each port at least once.
var sample = []string{
	"max-data/items/go/restart",
	"max-data/responses/zookeeper/new-leader",
	"max-data/sessions/http/new-leader",
	"queue-nodes/items/http/new-leader",
	"queue-bytes/failed/go/new-leader",
	"prefix-nodes/failed/zookeeper/restart",
	"prefix-bytes/items/go/new-leader",
	"root-nodes/nodes/zookeeper/restart",
	"root-bytes/values/go/new-leader",
	"disk/values/http/restart",
	"no-disk/failed/zookeeper/new-leader",
	"inodes/values/go/new-leader",
	"sessions/sessions/zookeeper/new-leader",
	"principal_keys/responses/go/new-leader",
	"all_results/responses/go/restart",
}

// TestFull shows that a cluster can leave each limit. The name of a subtest is LIMIT/FILLER/PORT/EVENT.
func TestFull(t *testing.T) {
	testenv.Long(t)
	for _, c := range cells() {
		if *allCells || slices.Contains(sample, c.name()) {
			t.Run(c.name(), c.run)
		}
	}
}

// run doesn't call the checkers of test/check, whose model has only the quota of a queue.
func (c cell) run(t *testing.T) {
	s := scenario{c.name(), func(w *world) { w.options = c.limit.options }, func(*world) { c.play() }}
	var err error
	inBubble(t, func() {
		c.world = newWorld(s, 1)
		err = c.world.play(s)
	})
	if err != nil {
		t.Fatal(err)
	}
	if c.Broken != "" {
		c.faults = append(c.faults, c.Broken)
	}
	if len(c.faults) == 0 {
		return
	}
	for _, fault := range c.faults {
		t.Errorf("%.600s", fault)
	}
	dir, err := c.save(strings.ReplaceAll(c.name(), "/", "-") + "-")
	if err != nil {
		t.Errorf("couldn't save the history: %v", err)
	}
	t.Logf("the members' logs are in %s\nplay it again: go test ./test/whole -all-cells -run TestFull/%s", dir, c.name())
}

func (c *cell) play() {
	c.mustRequest(c.members[1], "PUT", "/v1/cluster/leader", `{"name":"n2"}`)
	c.office = c.newHost()
	c.web = &http.Client{Transport: &http.Transport{DialContext: c.dialerAt(c.office), DisableKeepAlives: true}}
	c.producer = c.goClient(coord.WithSingleAttempt())
	c.operator = c.goClient()
	c.prepareBacklog()
	var finishes []func(context.Context) error
	for _, a := range c.port.activities {
		finishes = append(finishes, a.begin(c))
	}
	c.wait(time.Second) // the waiters are in line

	c.limit.impose(c)
	c.fill()
	refusal := c.refusal
	c.event.happen(c.world)

	for i, finish := range finishes {
		c.fill() // with what the previous one has freed
		c.expect(c.port.activities[i].name, finish)
	}
	c.fill()
	c.expect("the operator's steps", c.operate)
	c.fill()
	c.expect("a new worker", func(ctx context.Context) error { return c.port.work(ctx, c) })

	c.expectNamed(refusal)
	c.expect("the step that the refusal names", func(ctx context.Context) error {
		if c.limit.remedy != nil {
			return c.limit.remedy(ctx, c)
		}
		return c.filler.remedy(ctx, c)
	})
	c.expect("writes resume", c.resume)
	c.limit.lift(c)
	c.Settle()
}

func (c *cell) goClient(options ...coord.Option) *coord.Client {
	return c.client(c.Machines, append(options, coord.WithDialer(c.dialerAt(c.office)))...)
}

// expect records a fault if a step fails. The cell goes on, so that one run shows all its faults.
func (c *cell) expect(what string, step func(context.Context) error) {
	c.note("%s", what)
	ctx, cancel := context.WithTimeout(c.Context(), resumeTime)
	defer cancel()
	if err := step(ctx); err != nil {
		c.faults = append(c.faults, fmt.Sprintf("%s: %v", what, err))
	}
	c.wait(0)
}

// step lets the filler write once.
func (c *cell) step() error {
	ctx, cancel := context.WithTimeout(c.Context(), attemptTime)
	defer cancel()
	c.steps++
	return c.filler.step(ctx, c)
}

// maxSteps is more than any filler needs to reach a limit.
const maxSteps = 5000

// fill lets the filler write until it is refused.
func (c *cell) fill() {
	for range maxSteps {
		c.refusal = c.step()
		if c.refusal != nil {
			return
		}
	}
	c.must("reach the limit", errors.New("the filler is never refused"))
}

// expectNamed checks the text of a refusal.
func (c *cell) expectNamed(refusal error) {
	e, ok := errors.AsType[*op.Error](refusal)
	if !ok || e.Code != c.limit.code {
		c.faults = append(c.faults, fmt.Sprintf("the refusal: got %v, want %s", refusal, c.limit.code))
		return
	}
	wanted := []string{c.limit.named}
	if c.limit.remedy == nil {
		wanted = append(wanted, c.filler.named)
	}
	for _, pattern := range wanted {
		if !regexp.MustCompile(pattern).MatchString(e.Detail) {
			c.faults = append(c.faults, fmt.Sprintf("the text of the refusal: %q doesn't match %q", e.Detail, pattern))
			return
		}
	}
}

// resume waits until the filler can write again.
func (c *cell) resume(ctx context.Context) error {
	for {
		err := c.step()
		if err == nil || !sleep(ctx, 500*time.Millisecond) {
			return err
		}
	}
}

// operate does what an operator does in a full cluster, besides making room.
func (c *cell) operate(ctx context.Context) error {
	limits := jobLimits
	limits.Items *= 10
	_, err := c.operator.Set(ctx, "/notes", []byte("shorter"))
	var noBackup error
	if answer, ok := c.members[0].Request("GET", "/v1/cluster/backup", ""); !ok {
		noBackup = errors.New(string(answer))
	}
	return errors.Join(
		labelled("sign in", c.signIn(ctx)),
		labelled("shorten a value", err),
		labelled("raise the limits of a queue", queue.New(c.operator, "shop-jobs").Configure(ctx, limits)),
		c.call(ctx, nil, "PUT", "/v1/cluster/limits", `{"session_max":"2h"}`),
		c.call(ctx, nil, "PUT", "/v1/nodes/notes?quota", `{"hard_count":5}`),
		labelled("take a backup", noBackup),
		labelled("repeat a write that has succeeded", c.keyedWrite(ctx)),
	)
}

// signIn is for an operator who has no token yet. The socket of a member gives one.
func (c *cell) signIn(ctx context.Context) error {
	var issued struct{ Token string }
	answer, ok := c.members[0].Request("PUT", "/v1/accounts/ops", "")
	if ok {
		answer, ok = c.members[0].Request("PUT", "/v1/accounts/ops/tokens/laptop", "")
	}
	if !ok || json.Unmarshal(answer, &issued) != nil {
		return errors.New(string(answer))
	}
	var caller struct{ Principal string }
	if err := c.call(ctx, &caller, "GET", "/v1/whoami", "", "Authorization", "Bearer "+issued.Token); err != nil {
		return err
	}
	if caller.Principal != "user:ops" {
		return fmt.Errorf("the caller is %q", caller.Principal)
	}
	return nil
}

func (c *cell) keyedWrite(ctx context.Context) error {
	return c.call(ctx, nil, "PUT", "/v1/nodes/order", "paid", "Idempotency-Key", "order-1")
}

func labelled(what string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// jobLimits are those of the queue "shop-jobs", which has a backlog in every cell.
var jobLimits = queue.Limits{Items: 99_999, Attempts: 2, RetryDelay: 100 * time.Millisecond}

// poison is the data of an item whose jobs fail.
const poison = "poison"

func (c *cell) prepareBacklog() {
	ctx := c.Context()
	q := queue.New(c.operator, "shop-jobs")
	c.must("create a queue", q.Configure(ctx, jobLimits))
	for _, data := range []string{poison, "a", "b", "c"} {
		_, err := q.Push(ctx, []byte(data))
		c.must("push an item", err)
	}
	_, err := c.operator.Create(ctx, "/notes", []byte("a longer value"))
	c.must("create a node", err)
	c.must("write with a key", c.keyedWrite(ctx))
}
