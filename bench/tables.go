package main

import (
	"cmp"
	"fmt"
	"io"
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
)

// sameLoad is the only fair p99: each system gets the same number of writes a second.
const sameLoad = million + commonHalf

var (
	withPeers     = []string{"coord", "zookeeper", "etcd"}
	withZooKeeper = []string{"coord", "zookeeper"}
)

var (
	headline = selection{"", withPeers, []namedRow{
		{"reads a second", "read 64x1"},
		{"writes a second", "set 64x1"},
		{"pipelined writes a second", "set 64x16"},
		{"pause after the leader's process is killed", medianGap},
		{"pause after the leader's machine freezes", medianFrozenGap},
		{"a million nodes: memory at rest", million + "memory at rest"},
		{"a million nodes: p99 of writes at the same load", sameLoad},
		{"ten million nodes: memory at a light load", tenMillion + leastMemory},
		{"ten million nodes: restart", tenMillion + restarted},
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
		{"three members: writes", "3 members: set 64x1"},
		{"three members: linearizable reads", "3 members: linearizable 64x1"},
	}}
	pauseTable = selection{"pause of writes", withPeers, []namedRow{
		{"the leader's process is killed", medianGap},
		{"the leader's machine freezes", medianFrozenGap},
		{"the same, with 80 ms between members", "leader frozen, 80 ms between members: median gap"},
		{"the leader is stopped with SIGTERM", "leader stopped: median gap"},
	}}
	sizeTable = selection{"", withPeers, []namedRow{
		{"memory of an idle session", "idle session: memory"},
		{"memory of a member with 1,000 nodes, at 2,000 writes a second", "1,000 nodes: peak memory at 2,000 sets a second"},
		{"an event reaches 1,000 connections", "event to 1000 connections"},
		{"a million nodes: memory at rest", million + "memory at rest"},
		{"a million nodes: restart after kill -9", million + restarted},
		{"a million nodes: pipelined writes a second", million + "sets"},
		{"p99 of these, at half of ZooKeeper's rate", sameLoad},
		{"p99 of these, each system at half of its own rate", million + ownHalf},
	}}
	limitTable = selection{"on the ZooKeeper port", []string{portSystem, "zookeeper", "echo"}, []namedRow{
		{"writes a second, 64 clients", "set 64x1"},
		{"a write: syncs", "set 64x1: syncs of each"},
		{"a write: system calls that read or write", "set 64x1: reads and writes of each"},
		{"a write: wake-ups of threads", "set 64x1: wake-ups of each"},
		{"handovers a second, 32 contenders", "one lock, 32 contenders"},
		{"a handover: syncs", "one lock, 32 contenders: syncs of each"},
		{"a handover: system calls that read or write", "one lock, 32 contenders: reads and writes of each"},
		{"a handover: wake-ups of threads", "one lock, 32 contenders: wake-ups of each"},
	}}
	collectorTable = selection{"a million nodes", []string{"coord"}, []namedRow{
		{"a collection visits", million + heapObjects},
		{"its CPU time", million + collectionTime},
		{"garbage of a write, at half of ZooKeeper's rate", million + setGarbage},
	}}
)

// largeTable returns the table of a large tree. tree is the beginning of its rows.
func largeTable(title, tree string) selection {
	return selection{title, withZooKeeper, []namedRow{
		{"memory, ZooKeeper with its smallest heap", tree + leastMemory},
		{"restart after kill -9", tree + restarted},
		{"a new member catches up", tree + caughtUp},
		{"backup", tree + "backup"},
		{"pipelined writes a second", tree + "sets"},
		{"p99 of these, at half of ZooKeeper's rate", tree + commonHalf},
		{"p99 of these, each system at half of its own rate", tree + ownHalf},
	}}
}

// writeMove writes the pauses of a move from ZooKeeper.
func (r *report) writeMove(out io.Writer) {
	t := newTable(true, "nodes", "standby: the port is closed for", "sessions of 6 s that end", "plain import, on one member")
	t.out = out
	for _, nodes := range []string{"100,000", "1,000,000"} {
		standby := nodes + " nodes through a standby: "
		t.row(nodes, r.row(standby+"port closed").text("coord"), cmp.Or(cell(r.row(standby+sessionsEnded).values, "coord"), "–"),
			r.row(nodes+" nodes from ZooKeeper: import, restore and start").text("coord"))
	}
	t.flush()
}

// text returns a system's figure with its unit, or a dash if it wasn't measured.
func (x *row) text(system string) string {
	text := cell(x.values, system)
	if text == "" || x.unit == perSecond || x.part == countsID { // the names of these rows have the unit
		return cmp.Or(text, "–")
	}
	return text + " " + x.unit
}

// writer returns a function that writes the table.
func (r *report) writer(s selection) func(io.Writer) {
	return func(out io.Writer) {
		t := newTable(true, s.title)
		t.out = out
		for _, system := range s.systems {
			t.columns = append(t.columns, title(strings.Replace(system, portSystem, "coord", 1)))
		}
		for _, named := range s.rows {
			cells := []string{named.name}
			for _, system := range s.systems {
				cells = append(cells, r.row(named.what).text(system))
			}
			t.row(cells...)
		}
		t.flush()
		if len(r.failures) > 0 {
			fmt.Fprintln(out, "\nParts of this run failed, so these figures are incomplete.")
		}
	}
}
