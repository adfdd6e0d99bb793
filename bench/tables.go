package main

import (
	"fmt"
	"io"
)

// selection is a table for users: some rows of the report, under plain names.
type selection struct {
	title string
	rows  []namedRow
}

type namedRow struct{ name, what string }

const million = "1,000,000 nodes: "

// sameLoad is the only fair p99: each system gets the same number of writes a second.
const sameLoad = million + "p99 at half of ZooKeeper's rate"

var (
	headline = selection{"", []namedRow{
		{"reads a second", "read 64x1"},
		{"writes a second", "set 64x1"},
		{"pipelined writes a second", "set 64x16"},
		{"pause after the leader's process is killed", medianGap},
		{"pause after the leader's machine freezes", medianFrozenGap},
		{"a million nodes: memory", million + "memory at rest"},
		{"a million nodes: p99 of writes at the same load", sameLoad},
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
		{"a million nodes: memory", million + "memory at rest"},
		{"a million nodes: restart after kill -9", million + "restart after kill -9"},
		{"a million nodes: pipelined writes a second", million + "sets"},
		{"p99 of these, at half of ZooKeeper's rate", sameLoad},
		{"p99 of these, each system at half of its own rate", million + ownHalf},
	}}
)

// writer returns a function that writes the table. A system that wasn't measured has a dash.
func (r *report) writer(s selection) func(io.Writer) {
	return func(out io.Writer) {
		t := newTable(true, s.title, "coord", "ZooKeeper", "etcd")
		t.out = out
		for _, named := range s.rows {
			x, cells := r.row(named.what), []string{named.name}
			for _, system := range []string{"coord", "zookeeper", "etcd"} {
				switch text := cell(x.values, system); {
				case text == "":
					cells = append(cells, "–")
				case x.unit == perSecond || x.unit == "":
					cells = append(cells, text)
				default:
					cells = append(cells, text+" "+x.unit)
				}
			}
			t.row(cells...)
		}
		t.flush()
		if len(r.failures) > 0 {
			fmt.Fprintln(out, "\nParts of this run failed, so these figures are incomplete.")
		}
	}
}
