package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// selection is a table for users: some rows of the report, under plain names.
type selection struct {
	title   string
	systems []string
	rows    []namedRow
}

type namedRow struct{ name, what string }

const (
	million    = "1,000,000 nodes: "
	tenMillion = "10,000,000 nodes like ClickHouse's: "
	children   = "1,000,000 children: "
	values     = "100,000 values of 4 KiB: "

	idleSessionCPU  = "idle session: CPU each second"
	throughStandby  = " nodes through a standby: "
	withHugePages   = " nodes through a standby, with huge pages: "
	portClosed      = "port closed"
	stoppedMemory   = "memory of a server of ZooKeeper"
	plainImport     = " nodes from ZooKeeper: import, restore and start"
	backToZooKeeper = " nodes back to ZooKeeper: "
	wayBack         = "backup, export and start"
)

// moves are the rows of the table of the move. Its cells are in moveCells.
var moves = []struct{ name, nodes, standby string }{
	{"100,000", "100,000", throughStandby},
	{"1,000,000", "1,000,000", throughStandby},
	{"10,000,000, one server", "10,000,000", throughStandby},
	{"the same, ZooKeeper with huge pages", "10,000,000", withHugePages},
}

// moveCells returns the measurements in a row of moves.
func moveCells(nodes, standby string) []string {
	cells := []string{nodes + standby + portClosed, nodes + standby + sessionsEnded, nodes + standby + stoppedMemory}
	if standby == withHugePages {
		return append(cells, "", "")
	}
	return append(cells, nodes+plainImport, nodes+backToZooKeeper+wayBack)
}

var withPeers = []string{"coord", "zookeeper", "etcd"}

var (
	headline = selection{"three members", []string{"coord", "coord-tls", "zookeeper", "etcd"}, []namedRow{
		{"writes a second, 64 clients", "3 members: set 64x1"},
		{"cheapest reads a second, 64 clients", "3 members: read 64x1"},
		{"linearizable reads a second, 64 clients", "3 members: linearizable 64x1"},
		{"grants a second of one lock, 32 contenders", clusterLock.id},
		{"grants a second over HTTP, 12 contenders", httpLock.id},
		{"a change of a service's instance reaches 1,000 watchers", "3 members: event to 1000 connections"},
		{"pause after the leader's process is killed", medianGap},
		{"pause after the leader's machine freezes", medianFrozenGap},
	}}
	rateTable = selection{"each second", withPeers, []namedRow{
		{"reads", "read 64x1"},
		{"pipelined reads", "read 64x16"},
		{"writes", "set 64x1"},
		{"pipelined writes", "set 64x16"},
		{"reads over HTTP", "HTTP get 64x1"},
		{"writes over HTTP", "HTTP put 64x1"},
		{"creates of a single client", "create 1x1"},
		{"grants of one lock with 32 contenders", "one lock, 32 contenders"},
	}}
	commandTable = selection{"from start to end", []string{"coord", "etcd"}, []namedRow{
		{"`get`", commandID + ": get"},
		{"`lock NAME -- true`", commandID + ": lock -- true"},
		{"one job of `queues pop --keep`", commandID + ": a job of queues pop --keep"},
	}}
	pauseTable = selection{"pause of writes", withPeers, []namedRow{
		{"the leader's machine freezes, with 80 ms between members", "leader frozen, 80 ms between members: median gap"},
		{"the leader is stopped with SIGTERM", "leader stopped: median gap"},
	}}
	sizeTable = selection{"", withPeers, []namedRow{
		{"memory of an idle session", "idle session: memory"},
		{"memory of a member with 1,000 nodes, at 2,000 writes a second", "1,000 nodes: peak memory at 2,000 sets a second"},
		{"its peak under all the pipelined writes that it can take, with the journal", "1,000 nodes: peak memory under pipelined sets"},
		{"an event reaches 1,000 connections", "event to 1000 connections"},
		{"a million nodes: memory at rest", million + "memory at rest"},
		{"a million nodes: restart after kill -9, at rest", million + restarted},
		{"a million nodes: restart after kill -9, just after heavy writing", million + restartedAfter},
		{"a million nodes: pipelined writes a second", million + "sets"},
	}}
	collectorTable = selection{"a million nodes", []string{"coord"}, []namedRow{
		{"a collection visits", million + heapObjects},
		{"its CPU time", million + collectionTime},
		{"garbage of a write, at half of ZooKeeper's rate", million + setGarbage},
	}}
)

var (
	largeTrees = []namedRow{{"ten million nodes", tenMillion}, {"a million in one directory", children}, {"100,000 values of 4 KiB", values}}
	largeRows  = []namedRow{
		{"memory, ZooKeeper with its smallest heap", leastMemory},
		{"restart after kill -9", restarted},
		{"a new member catches up", caughtUp},
		{"backup", "backup"},
		{"pipelined writes a second", "sets"},
		{"p99 of these, at half of ZooKeeper's rate", commonHalf},
		{"p99 of these, each system at half of its own rate", ownHalf},
	}
)

// shownElsewhere reports whether a table other than that of the remaining figures has a row.
func shownElsewhere(what string) bool {
	all := slices.Concat(headline.rows, rateTable.rows, commandTable.rows, pauseTable.rows, sizeTable.rows, collectorTable.rows)
	all = append(all, namedRow{what: idleSessionCPU})
	for _, m := range moves {
		for _, figure := range moveCells(m.nodes, m.standby) {
			all = append(all, namedRow{what: figure})
		}
	}
	for _, tree := range largeTrees {
		for _, named := range largeRows {
			all = append(all, namedRow{what: tree.what + named.what})
		}
	}
	return slices.ContainsFunc(all, func(named namedRow) bool { return named.what == what })
}

// writeLarge writes a column for each large tree. The figures in which coord is clearly behind are bold.
func (r *report) writeLarge(out io.Writer) {
	t := newTable(true, "coord / ZooKeeper")
	t.out = out
	for _, tree := range largeTrees {
		t.columns = append(t.columns, tree.name)
	}
	var from origins
	for _, named := range largeRows {
		cells := []string{named.name}
		for _, tree := range largeTrees {
			x := r.row(tree.what + named.what)
			text := cmp.Or(cell(x.values, "coord"), "–") + " / " + x.text("zookeeper")
			if peer, factor := x.lead(); peer != "" && factor < 1/clearLead {
				text = "**" + text + "**"
			}
			cells = append(cells, text+from.mark(x))
		}
		t.row(cells...)
	}
	t.flush()
	from.write(out)
}

// writeMove writes the pauses of a move from ZooKeeper.
func (r *report) writeMove(out io.Writer) {
	t := newTable(true, "nodes", "standby: the port is closed for", "sessions of 6 s that end", "ZooKeeper's memory then",
		"plain import, on one member", "way back, to one server")
	t.out = out
	var from origins
	for _, m := range moves {
		cells := []string{m.name}
		for _, what := range moveCells(m.nodes, m.standby) {
			x := r.row(what)
			if x.unit == "sessions" {
				cells = append(cells, cell(x.values, "coord"))
			} else {
				cells = append(cells, x.text("coord")+from.mark(x))
			}
		}
		t.row(cells...)
	}
	t.flush()
	from.write(out)
}

// text returns a system's figure with its unit, or a dash if it wasn't measured.
func (x *row) text(system string) string {
	text := cell(x.values, system)
	if text == "" || x.unit == perSecond { // the names of these rows have the unit
		return cmp.Or(text, "–")
	}
	return text + " " + x.unit
}

var columnNames = strings.NewReplacer("coord-tls", "coord with TLS")

// writer returns a function that writes the table, without the rows and systems that weren't measured.
func (r *report) writer(s selection) func(io.Writer) {
	return func(out io.Writer) {
		t := newTable(true, s.title)
		t.out = out
		rows := slices.DeleteFunc(slices.Clone(s.rows), func(named namedRow) bool { return r.row(named.what).what == "" })
		systems := slices.DeleteFunc(slices.Clone(s.systems), func(system string) bool {
			return !slices.ContainsFunc(rows, func(named namedRow) bool { return cell(r.row(named.what).values, system) != "" })
		})
		for _, system := range systems {
			t.columns = append(t.columns, title(columnNames.Replace(system)))
		}
		var from origins
		for _, named := range rows {
			x := r.row(named.what)
			cells := []string{named.name + from.mark(x)}
			for _, system := range systems {
				cells = append(cells, x.text(system))
			}
			t.row(cells...)
		}
		t.flush()
		from.write(out)
		if len(r.failures) > 0 {
			fmt.Fprintln(out, "\nParts of this run failed, so these figures are incomplete.")
		}
	}
}
