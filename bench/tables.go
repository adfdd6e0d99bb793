package main

import (
	"cmp"
	"fmt"
	"io"
)

// selection is a table for users: some rows of the report, under plain names.
type selection struct {
	title string
	rows  []namedRow
}

type namedRow struct{ name, what string }

const (
	million    = "1,000,000 nodes: "
	tenMillion = "10,000,000 nodes like ClickHouse's: "
)

// sameLoad is the only fair p99: each system gets the same number of writes a second.
const sameLoad = million + commonHalf

var (
	headline = selection{"", []namedRow{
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
	rateTable = selection{"each second", []namedRow{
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
	pauseTable = selection{"pause of writes", []namedRow{
		{"the leader's process is killed", medianGap},
		{"the leader's machine freezes", medianFrozenGap},
		{"the same, with 80 ms between members", "leader frozen, 80 ms between members: median gap"},
		{"the leader is stopped with SIGTERM", "leader stopped: median gap"},
	}}
	sizeTable = selection{"", []namedRow{
		{"memory of an idle session", "idle session: memory"},
		{"an event reaches 1,000 connections", "event to 1000 connections"},
		{"a million nodes: memory at rest", million + "memory at rest"},
		{"a million nodes: restart after kill -9", million + restarted},
		{"a million nodes: pipelined writes a second", million + "sets"},
		{"p99 of these, at half of ZooKeeper's rate", sameLoad},
		{"p99 of these, each system at half of its own rate", million + ownHalf},
	}}
	largeTable = selection{"ten million nodes", []namedRow{
		{"memory, ZooKeeper with its smallest heap", tenMillion + leastMemory},
		{"restart after kill -9", tenMillion + restarted},
		{"a new member catches up", tenMillion + caughtUp},
		{"backup", tenMillion + "backup"},
		{"pipelined writes a second", tenMillion + "sets"},
		{"p99 of these, at half of ZooKeeper's rate", tenMillion + commonHalf},
		{"p99 of these, each system at half of its own rate", tenMillion + ownHalf},
	}}
)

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
	if text == "" || x.unit == perSecond {
		return cmp.Or(text, "–")
	}
	return text + " " + x.unit
}

// writer returns a function that writes the table.
func (r *report) writer(s selection) func(io.Writer) {
	return func(out io.Writer) {
		columns := 4
		if s.title == largeTable.title {
			columns-- // etcd takes no part
		}
		t := newTable(true, []string{s.title, "coord", "ZooKeeper", "etcd"}[:columns]...)
		t.out = out
		for _, named := range s.rows {
			x := r.row(named.what)
			t.row([]string{named.name, x.text("coord"), x.text("zookeeper"), x.text("etcd")}[:columns]...)
		}
		t.flush()
		if len(r.failures) > 0 {
			fmt.Fprintln(out, "\nParts of this run failed, so these figures are incomplete.")
		}
	}
}
