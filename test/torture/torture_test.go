//go:build linux

package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/workload"
)

// story returns a record in which one client creates a node and sets it. It loses the response to a second change, which happens too.
// Then another client reads the node.
func story() *workload.Record {
	r := &workload.Record{Number: 1, Protocols: []workload.Protocol{workload.HTTP, workload.ZooKeeper}}
	ns := check.NewNamespace()
	order := int64(0)
	h := &r.History
	now := func() check.Moment {
		order++
		return check.Moment{Order: order, At: time.Duration(order) * time.Second}
	}
	for i, o := range []op.Op{
		&op.Create{Path: "/a", Data: []byte("<b>")}, &op.Set{Path: "/a", Data: []byte("1"), If: op.Always}, &op.Set{Path: "/a", Data: []byte("2"), If: op.Always},
	} {
		logged := &op.Request{Tag: op.Tag{Call: uint64(i + 1)}, Op: o}
		h.Log = append(h.Log, check.Entry{Index: uint64(i + 1), Data: (&op.Batch{Requests: []*op.Request{logged}}).Append(nil)})
		res, _ := ns.Do(logged)
		h.Calls = append(h.Calls, &check.Call{Start: now(), End: now(), Request: &op.Request{Op: o}, Result: &res})
	}
	h.Calls[2].End, h.Calls[2].Result = check.Moment{}, nil
	get := &op.Get{Path: "/a"}
	h.Calls = append(h.Calls, &check.Call{
		Client: 1, Start: now(), End: now(), Request: &op.Request{Op: get}, Read: new(op.ReadOptions), Result: new(ns.Read(get)), Info: op.ReadInfo{Zxid: 3, Staleness: -1},
	})
	h.Recovery.End = now()
	return r
}

// A saved record is judged like the original one, and the report shows the calls of a violation.
func TestJudgeSaved(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*workload.Record)
		code    int
		checker string
		page    string
	}{
		"correct":    {func(*workload.Record) {}, 0, "", "PASSED"},
		"skipped":    {func(r *workload.Record) { r.Skipped = []string{"power: no FUSE"} }, exitSkipped, "", "Skipped power: no FUSE"},
		"unfinished": {func(r *workload.Record) { r.More = true }, exitSkipped, "", "the run hasn&#39;t finished"},
		"stuck":      {func(r *workload.Record) { r.Broken = "waited in vain" }, exitViolation, "run", "waited in vain"},
		"lost":       {func(r *workload.Record) { r.History.Log = r.History.Log[:1] }, exitViolation, "durable", "<td>zxid 2, version 1"},
		"refused, but done": {func(r *workload.Record) {
			r.History.Calls[2].Result, r.History.Calls[2].End = &op.Result{Err: op.Errorf(op.NoLeader, "")}, check.Moment{Order: 6}
		}, exitViolation, "once", "no_leader (refused)"},
		"stale": {func(r *workload.Record) {
			read := r.History.Calls[3]
			read.Result, read.Info.Zxid = &op.Result{Zxid: 1, Data: []byte("<b>"), Stat: r.History.Calls[0].Result.Stat}, 1
		}, exitViolation, "zxids", "<td>zxid 1, version 0, data &#34;&lt;b&gt;&#34;"},
	} {
		t.Run(name, func(t *testing.T) {
			*out = t.TempDir()
			r, dir := story(), *out+"/round-001"
			c.change(r)
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := r.Save(dir); err != nil {
				t.Fatal(err)
			}
			found, _ := r.Judge()
			if c.checker != "" && !slices.ContainsFunc(found, func(v workload.Violation) bool { return v.Checker == c.checker }) {
				t.Errorf("%s hasn't found it: %+v", c.checker, found)
			}
			code, err := judgeSaved()
			page, _ := os.ReadFile(reportFile())
			if code != c.code || err != nil || !strings.Contains(string(page), c.page) {
				t.Errorf("exit code %d, %v, and the page lacks %q:\n%s", code, err, c.page, page)
			}
		})
	}
}

// The search for a linearization shows the calls at which it fails, and large values don't flood the page.
func TestEvidenceOfLinearizable(t *testing.T) {
	r := story()
	read := r.History.Calls[3]
	read.Result.Data = slices.Repeat([]byte{'x'}, 1000)
	found, _ := r.Judge()
	i := slices.IndexFunc(found, func(v workload.Violation) bool { return v.Checker == "linearizable" })
	if i < 0 {
		t.Fatalf("linearizable hasn't found it: %+v", found)
	}
	if calls := found[i].Calls; len(calls) != 4 || calls[3].Outcome != `zxid 3, version 2, data "x…(1000 bytes)"` {
		t.Errorf("the evidence is %+v", calls)
	}
}

// A narrow link spaces packets, and loses those for which its buffer has no room.
func TestWire(t *testing.T) {
	q, now := &quality{delay: time.Hour, mtu: 1000, rate: 1000, buffer: time.Second}, time.Now()
	var w wire
	var got []time.Duration
	for _, size := range []int{1001, 1000, 500, 1} {
		if due, ok := w.admit(q, size, now); ok {
			got = append(got, due.Sub(now)-q.delay)
		}
	}
	if want := []time.Duration{time.Second, 1500 * time.Millisecond}; !slices.Equal(got, want) {
		t.Errorf("packets leave after %v, want %v", got, want)
	}
}

func TestJudgesExist(t *testing.T) {
	for _, name := range workload.Judges {
		if !slices.ContainsFunc(check.Checkers(), func(c check.Checker) bool { return c.Name == name }) {
			t.Errorf("there is no checker %s", name)
		}
	}
}

// A power failure keeps what was flushed, and loses some of the rest.
func TestCachingDisk(t *testing.T) {
	const pages = 1000
	d, ctx := &cachingDisk{pages: map[int64]*page{}, durable: map[int64]*page{}}, t.Context()
	d.Write(ctx, nil, slices.Repeat([]byte{'a'}, pages*pageBytes), 1)
	d.Fsync(ctx, nil, 0)
	d.Write(ctx, nil, slices.Repeat([]byte{'b'}, pages*pageBytes), 1)
	d.obey("off")
	if d.Fsync(ctx, nil, 0) == 0 {
		t.Error("a flush succeeds without power")
	}
	d.obey("on")
	content := make([]byte, pages*pageBytes)
	d.Read(ctx, nil, content, 1)
	if !slices.Contains(content, 'a') || slices.Contains(content, 0) {
		t.Errorf("nothing is lost, or flushed data is: %t", slices.Contains(content, 0))
	}
}
