package e2e

import (
	"fmt"
	"math"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

// stalled is the pause of an activity that hasn't resumed.
const stalled = time.Duration(math.MaxInt64)

// pauseTable has a row for each client, form of address and state of DNS.
type pauseTable struct {
	rows map[string]*pauseRow
}

type pauseRow struct {
	holders, lost, failedCalls int
	longest                    map[string]longestPause // by activity
}

type longestPause struct {
	length time.Duration
	fault  string
}

func (p longestPause) String() string {
	switch {
	case p.fault == "":
		return "-"
	case p.length == stalled:
		return "stalled (" + p.fault + ")"
	}
	return fmt.Sprintf("%.1f (%s)", p.length.Seconds(), p.fault)
}

func (t *pauseTable) row(client, form, dns string) *pauseRow {
	if t.rows == nil {
		t.rows = map[string]*pauseRow{}
	}
	if t.rows[client+form+dns] == nil {
		t.rows[client+form+dns] = &pauseRow{longest: map[string]longestPause{}}
	}
	return t.rows[client+form+dns]
}

func (t *pauseTable) add(c *addressCell, fault string, began time.Time) {
	row := t.row(c.client, c.form, c.dnsState())
	row.failedCalls += len(slices.DeleteFunc(c.times("failed"), began.After))
	if c.does("hold") {
		row.holders++
	}
	if c.lost {
		row.lost++
	}

	note := func(activity string, pause time.Duration) {
		if pause > row.longest[activity].length {
			row.longest[activity] = longestPause{pause, fault}
		}
	}
	for _, e := range c.due {
		note(e.activity, c.delay(e))
	}
	for _, activity := range []string{"call", "ask"} {
		last := began
		for _, at := range slices.DeleteFunc(c.times(activity), began.After) {
			note(activity, at.Sub(last))
			last = at
		}
	}
}

func (t *pauseTable) print() {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()

	fmt.Fprintln(w, "The longest pauses in seconds: between successful calls, and from a change, push or release to its report.")
	fmt.Fprintln(w, "client\taddress\tDNS\tlost grants\tfailed calls\tcall\tAsk\twatch\tworker\twaiter")
	for _, client := range addressClients {
		for _, form := range addressForms {
			for _, dns := range []string{"works", "silent"} {
				row := t.row(client, form, dns)
				fmt.Fprintf(w, "%s\t%s\t%s\t%d of %d\t%d", client, form, dns, row.lost, row.holders, row.failedCalls)
				for _, activity := range []string{"call", "ask", "watch", "work", "wait"} {
					fmt.Fprint(w, "\t", row.longest[activity])
				}
				fmt.Fprintln(w)
			}
		}
	}
}
