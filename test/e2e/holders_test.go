package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/url"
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
// "begins", "told" and "stopped". SIGTERM cancels it, and SIGUSR1 ends its work. Its work always
// fails, so that the successor gets the same run or item.
type holderRow struct {
	name  string
	start func([]*holderCell) // sets their holders
}

// holderTable has rows that share their clusters.
type holderTable struct {
	rows    []holderRow
	own     map[string]holderFault // the columns that these rows bring about in their own way
	without map[string]string      // the columns that don't apply, with the reason
}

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

// TestHolders plays the row of the commands in the table of package holders. Each column has its
// own cluster, in which the holders of all kinds suffer the same fault.
func TestHolders(t *testing.T) {
	if testenv.Sample(t) { // the whole table needs the machine for itself
		t.Parallel()
	}

	commandTable.play(t)
}

func (table holderTable) play(t *testing.T) {
	// The columns mostly wait, so -parallel shouldn't limit them. Only their starts take turns.
	var columns sync.WaitGroup
	starting := make(chan struct{}, 8/len(table.rows))
	for _, ending := range holders.Endings {
		columns.Go(func() {
			t.Run(ending.Name, func(t *testing.T) { table.playColumn(t, ending, starting) })
		})
	}
	columns.Wait()
}

func (table holderTable) playColumn(t *testing.T, ending holders.Ending, starting chan struct{}) {
	fault, own := table.own[ending.Name]
	if !own {
		fault = holderFaults[ending.Name]
	}
	switch {
	case table.without[ending.Name] != "":
		t.Skip("the column doesn't apply:", table.without[ending.Name])
	case fault.strike == nil:
		t.Fatal("the column has neither a case nor a reason why it doesn't apply")
	case testenv.Sample(t) && ending.Name != "program is cancelled":
		t.Skip("the column isn't in the sample")
	}

	kinds := []grantKind{lockGrant, termGrant, runGrant, itemGrant}
	if ending.TermsOnly {
		kinds = []grantKind{termGrant}
	}
	if ending.ItemsOnly {
		kinds = []grantKind{itemGrant}
	}
	col := &holderColumn{cluster: &cluster{t: t}}
	func() {
		starting <- struct{}{}
		defer func() { <-starting }()
		col.begin(table.rows, fault, kinds)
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

// holderColumn is a cluster with one cell for each row and kind of grant.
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
func (col *holderColumn) begin(rows []holderRow, fault holderFault, kinds []grantKind) {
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

	for _, row := range rows {
		for _, kind := range kinds {
			col.addCell(row.name, kind)
		}
	}
	if fault.prepare != nil {
		fault.prepare(col)
	}
	pushItems(col)

	for i, row := range rows {
		row.start(col.cells[i*len(kinds):][:len(kinds)])
	}
	for _, cell := range col.cells {
		select {
		case <-cell.begun:
			cell.startSuccessor()
		case <-time.After(slowest):
			col.t.Fatalf("the holder of the %s hasn't begun:\n%s", cell, &cell.log)
		}
	}
}

func pushItems(col *holderColumn) {
	for _, cell := range col.cells {
		if cell.kind == itemGrant.kind {
			col.operate("POST", "/v1/queues/"+cell.name+"/items", "work")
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
	row    string
	col    *holderColumn
	holder *os.Process

	pipe  *os.File
	begun chan struct{}
	times atomic.Pointer[holders.Cell]
	log   liveLog
}

func (cell *holderCell) String() string { return cell.kind + " of " + cell.row }

func (col *holderColumn) addCell(row string, kind grantKind) {
	r, w, err := os.Pipe()
	if err != nil {
		col.t.Fatal(err)
	}
	col.t.Cleanup(func() { w.Close() })

	kind.name += "-" + row
	cell := &holderCell{grantKind: kind, row: row, col: col, pipe: w, begun: make(chan struct{}, 1)}
	cell.times.Store(new(holders.Cell))
	col.cells = append(col.cells, cell)
	go cell.record(r)
}

func (cell *holderCell) record(pipe *os.File) {
	defer pipe.Close()

	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		now, times := time.Now(), *cell.times.Load()
		fmt.Fprintln(&cell.log, now.Format(time.StampMilli), lines.Text())

		switch lines.Text() {
		case "begins":
			cell.begun <- struct{}{}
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

func (cell *holderCell) command(addr, token string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(cell.col.t.Context(), args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+addr, "COORD_TOKEN="+token, "COORD_TIMEOUT="+slowest.String())
	cmd.Stdout, cmd.Stderr = cell.pipe, &cell.log
	return cmd
}

func (col *holderColumn) spawn(cmd *exec.Cmd) *os.Process {
	t := col.t
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { cmd.Wait() })
	return cmd.Process
}

// startSuccessor is the same for all rows. The successor's session outlasts every fault.
func (cell *holderCell) startSuccessor() {
	col := cell.col
	if cell.kind == runGrant.kind {
		go cell.pollRun(col.t.Context())
		return
	}

	name := cell.successorName()
	line := cell.commandLine(name, "--ttl", "2m", "--", "echo", "successor")
	col.spawn(cell.command(col.desk.http, col.ops, line...))
	pollUntil(col.t, name, func() bool {
		if cell.kind == termGrant.kind { // a transfer needs the candidate
			return strings.Contains(cell.show(), name)
		}
		return strings.Contains(col.operate("GET", "/v1/sessions", ""), name)
	})
}

func (cell *holderCell) successorName() string { return "next-" + cell.kind + "-" + cell.row }

// show returns the state of the recipe, in which the holder comes first.
func (cell *holderCell) show() string {
	routes := map[string]string{"lock": "locks/%s", "term": "elections/%s", "run": "once/%s", "item": "queues/%s/items"}
	return cell.col.operate("GET", "/v1/"+fmt.Sprintf(routes[cell.kind], url.PathEscape(cell.name)), "")
}

// pollRun is the successor of a run. coord once doesn't wait, and costs too much to start it
// several times in each StopTime.
func (cell *holderCell) pollRun(ctx context.Context) {
	target := "/v1/once/" + cell.name + "?every=24h&ttl=4s"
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
		t.Errorf("%s: %v\n%s", cell, err, &cell.log)
	case mustStop && c.Told.IsZero():
		t.Errorf("%s: the holder wasn't told to stop within %v\n%s", cell, holderWatch, &cell.log)
	default:
		t.Logf("%s: told %t, idle for %.1f s", cell, !c.Told.IsZero(), c.Successor.Sub(c.Stopped).Seconds())
	}
}
