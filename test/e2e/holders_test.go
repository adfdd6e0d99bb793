package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/holders"
	"github.com/coord-kv/coord/test/testenv"
)

// holderRow is a kind of client whose holders are processes.
//
// A holder finds its member and token in COORD_ENDPOINTS and COORD_TOKEN. It prints the lines
// "begins SESSION", "told" and "stopped". SIGTERM cancels it, and SIGUSR1 ends its work. Its work
// always fails, so that the successor gets the same run or item.
type holderRow struct {
	name    string
	command func(grantKind) []string

	own     map[string]func(*holderCell) // the columns that only the row can bring about
	without map[string]string            // the columns that don't apply, with the reason
}

var holderRows = []holderRow{commandRow}

// grantKind is something that can be held.
type grantKind struct{ kind, name, dir string }

// The lock and the election lie among plain nodes, where an undo or import can't tell them by their
// paths.
var (
	lockGrant = grantKind{"lock", "/shop/lock", "/shop"}
	termGrant = grantKind{"term", "/shop/leader", "/shop"}
	runGrant  = grantKind{"run", "report", "/once"}
	itemGrant = grantKind{"item", "jobs", "/queues"}

	grantDirs = []string{"/shop", "/once", "/queues"}
)

const (
	// holderSlack is as long as it can be while an expiry doesn't pass for a prompt release.
	holderSlack = 8 * time.Second
	// holderWatch outlasts a session, and the grace period of a transfer.
	holderWatch = 2 * holders.TTL
)

// TestHolders plays the rows of the table in package holders that need processes. Each column has
// its own cluster, in which the holders of all kinds suffer the same fault.
func TestHolders(t *testing.T) {
	if testenv.Sample() { // the whole table needs the machine for itself
		t.Parallel()
	}

	for _, row := range holderRows {
		t.Run(row.name, func(t *testing.T) {
			// The columns mostly wait, so -parallel shouldn't limit them. Only their starts take turns.
			var columns sync.WaitGroup
			starting := make(chan struct{}, 8)
			for _, ending := range holders.Endings {
				columns.Go(func() {
					t.Run(ending.Name, func(t *testing.T) { row.play(t, ending, starting) })
				})
			}
			columns.Wait()
		})
	}
}

func (row holderRow) play(t *testing.T, ending holders.Ending, starting chan struct{}) {
	fault := holderFaults[ending.Name]
	if own := row.own[ending.Name]; own != nil {
		fault = holderFault{strike: eachCell(own), stops: true}
	}
	switch {
	case row.without[ending.Name] != "":
		t.Skip(row.without[ending.Name])
	case fault.strike == nil:
		t.Fatal("the column has neither a case nor a reason why it doesn't apply")
	case testenv.Sample() && ending.Name != "program is cancelled":
		t.Skip("the column isn't in the sample")
	}

	kinds := []grantKind{lockGrant, termGrant, runGrant, itemGrant}
	if ending.TermsOnly {
		kinds = []grantKind{termGrant}
	}
	col := &holderColumn{cluster: &cluster{t: t}}
	func() {
		starting <- struct{}{}
		defer func() { <-starting }()
		col.begin(row, fault, kinds)
	}()

	watchEnd := time.Now().Add(holderWatch)
	fault.strike(col)
	col.awaitCells(watchEnd, func(c holders.Cell) bool { return !c.Stopped.IsZero() })

	finishWork(col)
	col.awaitCells(time.Now().Add(holders.StopTime+ending.Within+holderSlack), func(c holders.Cell) bool {
		return !c.Stopped.IsZero() && !c.Successor.IsZero()
	})

	for _, cell := range col.cells {
		cell.judge(ending, fault.stops)
	}
}

// holderColumn is a cluster with one cell for each kind of grant.
type holderColumn struct {
	*cluster
	cells []*holderCell

	member   *process // of the holders; the leader at first
	desk     *process // of the operator and the successors
	app, ops string   // the tokens of the holders, and of the others

	link      *link // between the holders and their member
	unplugged atomic.Bool
	isolated  *atomic.Pointer[process]

	pastZxid string        // from before the holders began
	exports  []subtreeFile // from before the holders began
}

// begin returns when all holders work, and all successors wait.
func (col *holderColumn) begin(row holderRow, fault holderFault, kinds []grantKind) {
	// Slow ticks and one thread each save CPU time.
	col.env = []string{
		"COORD_TICK=100ms", "COORD_ELECTION_TIMEOUT=1s", "GOMAXPROCS=1",
		"COORD_SEGMENT_SIZE=1MiB", "COORD_JOURNAL_SIZE=16MiB", "COORD_AUDIT=off",
	}
	if fault.replicated {
		col.isolated = col.startLinked()
		col.member = col.leader()
		col.desk = col.others(col.member)[0]
	} else {
		col.member = col.startMembers(col.t, 1).members[0]
		col.desk = col.member
	}
	col.link = startLink(col.t, col.member.http, col.unplugged.Load)

	col.ops = col.desk.admin(col.t, "accounts", "add", "ops")
	col.app = col.desk.admin(col.t, "accounts", "add", "app")
	col.desk.admin(col.t, "rules", "set", "/", "ops=admin")
	permitHolders(col)
	if fault.prepare != nil {
		fault.prepare(col)
	}
	col.desk.admin(col.t, "queues", "push", itemGrant.name, "work")

	for _, kind := range kinds {
		cell := col.addCell(kind)
		cell.holder = cell.spawn(col.link.addr, col.app, row.command(kind)...)
	}
	for _, cell := range col.cells {
		select {
		case cell.session = <-cell.begun:
			cell.startSuccessor()
		case <-time.After(slowest):
			col.t.Fatalf("the holder of the %s hasn't begun:\n%s", cell.kind, &cell.log)
		}
	}
}

// operate sends a request as the administrator.
func (col *holderColumn) operate(method, path, body string) string {
	col.t.Helper()
	text, _ := col.desk.must(col.t, method, path, body, bearer(col.ops))
	return text
}

// awaitCells waits until all cells have reached a state, or the time is over.
func (col *holderColumn) awaitCells(end time.Time, reached func(holders.Cell) bool) {
	behind := func(cell *holderCell) bool { return !reached(*cell.times.Load()) }
	for slices.ContainsFunc(col.cells, behind) && time.Now().Before(end) {
		time.Sleep(100 * time.Millisecond) // polls other processes
	}
}

// holderCell is a holder and its successor. Both print into one pipe, so their times are in the
// true order, however late the test reads them.
type holderCell struct {
	grantKind
	col     *holderColumn
	holder  *os.Process
	session string // of the holder

	pipe  *os.File
	begun chan string
	times atomic.Pointer[holders.Cell]
	log   liveLog
}

func (col *holderColumn) addCell(kind grantKind) *holderCell {
	r, w, err := os.Pipe()
	if err != nil {
		col.t.Fatal(err)
	}
	col.t.Cleanup(func() { w.Close() })

	cell := &holderCell{grantKind: kind, col: col, pipe: w, begun: make(chan string, 1)}
	cell.times.Store(new(holders.Cell))
	col.cells = append(col.cells, cell)
	go cell.record(r)
	return cell
}

func (cell *holderCell) record(pipe *os.File) {
	defer pipe.Close()

	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		now, times := time.Now(), *cell.times.Load()
		fmt.Fprintln(&cell.log, now.Format(time.StampMilli), lines.Text())

		switch event, session, _ := strings.Cut(lines.Text(), " "); event {
		case "begins":
			cell.begun <- session
		case "told":
			times.Told = now
		case "stopped":
			times.Stopped = now
		case "successor":
			times.Successor = now
		}
		cell.times.Store(&times)
	}
}

func (cell *holderCell) spawn(addr, token string, args ...string) *os.Process {
	t := cell.col.t
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+addr, "COORD_TOKEN="+token, "COORD_TIMEOUT="+slowest.String())
	cmd.Stdout, cmd.Stderr = cell.pipe, &cell.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { cmd.Wait() })
	return cmd.Process
}

// startSuccessor is the same for all rows. The successor's session outlasts every fault.
func (cell *holderCell) startSuccessor() {
	col := cell.col
	if cell.grantKind == runGrant {
		go cell.pollRun(col.t.Context())
		return
	}

	name := "next-" + cell.kind
	cell.spawn(col.desk.http, col.ops, cell.commandLine(name, "--ttl", "2m", "--", "echo", "successor")...)
	pollUntil(col.t, name, func() bool {
		if cell.grantKind == termGrant { // a transfer needs the candidate
			return strings.Contains(col.desk.admin(col.t, "elections", "show", cell.name), name)
		}
		return strings.Contains(col.operate("GET", "/v1/sessions", ""), name)
	})
}

// pollRun is the successor of a run. coord once doesn't wait, and costs too much to start it
// several times in each StopTime.
func (cell *holderCell) pollRun(ctx context.Context) {
	target := "/v1/once/" + cell.name + "?every=23h&ttl=4s"
	for ; ctx.Err() == nil; time.Sleep(holders.StopTime / 4) {
		if status, _, _ := cell.col.desk.do(ctx, "POST", target, "", bearer(cell.col.ops)); status == http.StatusCreated {
			fmt.Fprintln(cell.pipe, "successor")
			return
		}
	}
}

// finishWork ends the work of the holders that nothing has stopped.
func finishWork(col *holderColumn) {
	for _, cell := range col.cells {
		if c := cell.times.Load(); c.Told.IsZero() && c.Stopped.IsZero() {
			cell.holder.Signal(syscall.SIGUSR1)
		}
	}
}

func (cell *holderCell) judge(ending holders.Ending, mustStop bool) {
	t, c := cell.col.t, *cell.times.Load()
	switch err := ending.Judge(c, holderSlack); {
	case err != nil:
		t.Errorf("%s: %v\n%s", cell.kind, err, &cell.log)
	case mustStop && c.Told.IsZero():
		t.Errorf("%s: the holder wasn't told to stop within %v\n%s", cell.kind, holderWatch, &cell.log)
	default:
		t.Logf("%s: told %t, idle for %.1f s", cell.kind, !c.Told.IsZero(), c.Successor.Sub(c.Stopped).Seconds())
	}
}
