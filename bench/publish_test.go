package main

import (
	"encoding/xml"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newRoot returns a directory with documents whose blocks are outdated or empty.
func newRoot(t *testing.T) string {
	root := t.TempDir()
	if err := errors.Join(os.MkdirAll(filepath.Join(root, "docs/images"), 0o700),
		os.Mkdir(filepath.Join(root, "docs/reference"), 0o700), os.Mkdir(filepath.Join(root, "docs/operate"), 0o700),
		os.WriteFile(filepath.Join(root, "README.md"), []byte("before\n"+beginMark+"\n"+endMark+"\nafter\n"), 0o600),
		os.WriteFile(filepath.Join(root, "docs/reference/performance.md"), []byte(strings.Repeat(beginMark+"outdated"+endMark+" kept", 8)), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Mkdir(filepath.Join(root, "bench"), 0o700),
		os.WriteFile(filepath.Join(root, "bench/README.md"), []byte(strings.Repeat(beginMark+"outdated"+endMark+" kept", 7)), 0o600),
		os.WriteFile(filepath.Join(root, "docs/operate/sizing.md"), []byte(beginMark+"outdated"+endMark), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return root
}

func contains(t *testing.T, root, name string, wanted ...string) []byte {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, name))
	for _, want := range wanted {
		if err != nil || !strings.Contains(string(page), want) || strings.Contains(string(page), "outdated") {
			t.Errorf("%s: %v\n%s\nwant\n%s", name, err, page, want)
		}
	}
	return page
}

// The best peer has the highest rate, or the lowest cost. Limits such as the echo server aren't peers.
func TestPublish(t *testing.T) {
	r := report{machine: "One machine with 5 syncs a second.", versions: []string{"etcd 3"}}
	for system, v := range map[string]float64{"coord": 30_049, "coord-tls": 15_000, portSystem: 25_000, "etcd": 10_000, "zookeeper": 20_000, "echo": 90_000} {
		r.add("set 64x1", perSecond, system, v).micros[system] = 300_000 / v
	}
	r.part = "leader killed"
	for system, v := range map[string]float64{"coord": 30, "etcd": 10, "zookeeper": 20} {
		r.add(medianGap, "ms", system, v)
	}
	r.part = greedyID
	r.add("this & that", "ms", "coord", 10)
	r.add("this & that", "ms", "etcd", 11)
	r.add("no peer", "ms", "coord", 1)
	root := newRoot(t)
	if err := r.publish(root); err != nil {
		t.Fatal(err)
	}
	const end = "\n\nOne run on one machine.\n\n" + endMark
	contains(t, root, "bench/README.md",
		`---|
| this & that | ms | 10 | 11 | etcd | 1.10 × |
| no peer | ms | 1 |  |  |  |`+end+" kept",
		"---|\n| set 64x1 | 1/s | 25,000 | 1.25 × |"+end,
		"---|\n| set 64x1 | 1/s | 0.50 × |  |"+end,
		"---|\n| set 64x1 | 1/s | 90,000 | 0.33 × |"+end)
	contains(t, root, "docs/reference/performance.md", "Measured on one machine.\nVersions: etcd 3.", "| writes | 30,000 | 20,000 | 10,000 |\n\nOne run.\n",
		"| a write | 9.98 | 15 | 30 |")
	contains(t, root, "README.md", "before\n"+beginMark, "| three members | coord | ZooKeeper | etcd |",
		"---|\n| pause after the leader's process is killed | 30 ms | 20 ms | 10 ms |"+end+"\nafter\n")
	var plot struct {
		Texts []string `xml:"text"`
	}
	svg := contains(t, root, "docs/images/performance.svg")
	const want = "set 64x1|1.5 × ZooKeeper|leader killed: median gap|0.33 × etcd|this & that|1.10 × etcd"
	if err := xml.Unmarshal(svg, &plot); err != nil || !strings.HasSuffix(strings.Join(plot.Texts, "|"), want) {
		t.Errorf("%v in\n%s", err, svg)
	}
}

// A later run replaces its measurements as a whole, and keeps the others in their order. Those of other hardware get a mark.
func TestPublishInParts(t *testing.T) {
	root := newRoot(t)
	run := func(machine, part string, rows map[string]float64) string {
		r := report{machine: machine, part: part}
		for what, v := range rows {
			r.add(what, "MiB", "coord", v)
		}
		if err := r.publish(root); err != nil {
			t.Fatal(err)
		}
		return string(contains(t, root, "bench/README.md"))
	}
	const memory = "1,000,000 nodes: memory under sets"
	run("A with 1 sync", "a million nodes", map[string]float64{memory: 1, "given up": 2})
	run("A with 2 syncs", "a million nodes", map[string]float64{memory: 300})
	page := run("A with 3 syncs", "", map[string]float64{"create 64x1": 4})
	if !strings.Contains(page, "| create 64x1 | MiB | 4 |  |  |\n| "+memory+" | MiB | 300 |") || strings.Contains(page, "given up") {
		t.Error(page)
	}
	contains(t, root, "docs/operate/sizing.md", "| a million with values of 100 bytes | 315 |")
	run("B with 3 syncs", "", map[string]float64{"create 64x1": 5})
	contains(t, root, "bench/README.md", "| create 64x1 | MiB | 5 |  |  |\n| "+memory+" † | MiB | 300 |", "One run on B.\n† One run on A.")
}

func TestEachFigureHasOnePlace(t *testing.T) {
	rows, err := published("..")
	if err != nil || len(rows) == 0 {
		t.Fatalf("%s has %d rows: %v", figuresFile, len(rows), err)
	}

	// These values are too large for any other number on a page to look like one.
	r := report{machine: "A"}
	names := map[string]string{}
	for _, f := range rows {
		r.part = f.Part
		for system := range f.Values {
			value := float64(100+len(names)) * 1e9
			r.add(f.What, f.Unit, system, value)
			names[number(value)] = f.What + ", " + system
		}
	}
	root := newRoot(t)
	if err := r.publish(root); err != nil {
		t.Fatal(err)
	}

	var pages []byte
	for _, name := range []string{"README.md", "docs/reference/performance.md", "bench/README.md"} {
		pages = append(pages, contains(t, root, name)...)
	}
	for text, name := range names {
		if n := strings.Count(string(pages), text); n > 1 {
			t.Errorf("the figure of %s is in %d places", name, n)
		}
	}
}

func TestMediansOfRuns(t *testing.T) {
	r := report{machine: "A"}
	for _, rate := range []float64{900, 100, 200} {
		r.add(clusterLock.id, perSecond, "coord", rate)
		r.add(clusterLock.id, perSecond, "coord-tls", rate/2)
	}
	root := newRoot(t)
	if err := r.publish(root); err != nil {
		t.Fatal(err)
	}
	contains(t, root, "README.md", "| coord | coord with TLS |", "32 contenders | 200 | 100 |", "Medians of 3 runs on A.")
}

func TestLibrariesHaveTheirOwnTable(t *testing.T) {
	r := report{machine: "A", part: librariesID}
	r.add("idle writes", "writes", "Python", 0)
	r.add("idle writes", "writes", "asyncio", 1)
	r.add("idle writes", "writes", "Node.js", 2)
	root := newRoot(t)
	if err := r.publish(root); err != nil {
		t.Fatal(err)
	}

	page := contains(t, root, "bench/README.md", "| Python | asyncio | Node.js |", "| idle writes | writes | 0 | 1 | 2 |")
	if n := strings.Count(string(page), "idle writes"); n != 1 {
		t.Errorf("the row is in %d tables, want 1:\n%s", n, page)
	}
}

func TestNeighboursHaveTheirOwnTable(t *testing.T) {
	r := report{machine: "A", part: neighboursID}
	r.add("DNS: A", "µs", emptyMember, 20)
	r.add("DNS: A", "µs", crowdedMember, 30)
	root := newRoot(t)
	if err := r.publish(root); err != nil {
		t.Fatal(err)
	}

	contains(t, root, "bench/README.md", "| DNS: A | 20 | 30 | 1.50 × |")
}

func TestLossesAreBold(t *testing.T) {
	r := report{machine: "A", part: childrenID}
	for what, seconds := range map[string]float64{caughtUp: 3, restarted: 2.2} {
		r.add(children+what, "s", "coord", seconds)
		r.add(children+what, "s", "zookeeper", 2)
	}
	root := newRoot(t)
	if err := r.publish(root); err != nil {
		t.Fatal(err)
	}
	contains(t, root, "docs/reference/performance.md", "| – / – | **3 / 2 s** | – / – |", "| – / – | 2.2 / 2 s | – / – |")
}

func TestFailureKeepsOtherResults(t *testing.T) {
	measure := func(what string) func(*bench) error {
		return func(b *bench) error { b.report.add(what, "ms", "coord", 1); return nil }
	}
	broken := func(*bench) error { return errors.New("broken") }
	b := bench{write: true, root: newRoot(t)}
	if err := b.measure([]func(*bench) error{measure("first"), broken, measure("second"), broken}); err == nil {
		t.Error("the run didn't fail")
	}
	contains(t, b.root, "bench/README.md", "| first |", "| second |", "Failed: broken")
	contains(t, b.root, "README.md", "Parts of this run failed")
}

func TestUnknownSystemIsRefusedAtOnce(t *testing.T) {
	b := bench{systems: "coord,zk"}
	if err := b.run(); err == nil || !strings.Contains(err.Error(), `there is no system "zk"`) {
		t.Errorf("a run with -systems %s returned %v, want an error that names zk", b.systems, err)
	}
}
