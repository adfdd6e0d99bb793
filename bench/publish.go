package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const beginMark, endMark = "<!-- written by: go run -C bench . -write -->", "<!-- end -->"

const performancePage = "docs/reference/performance.md"

// files returns the new content of the documents under root, by path.
func (r *report) files(root string) (map[string][]byte, error) {
	all := map[string][]byte{filepath.Join(root, "docs/images/performance.svg"): r.plot()}
	for name, blocks := range map[string][]func(io.Writer){
		"docs/operate/sizing.md": {r.writeNodeMemory},
		"README.md":              {r.writer(headline)},
		performancePage: {
			r.writeSoftware, r.writer(rateTable), r.writer(commandTable), r.writer(pauseTable), r.writer(sizeTable),
			r.writeLarge, r.writeMove, r.writeCPU,
		},
		"bench/README.md": {r.writeOthers, r.writeSecurity, r.writeLibraries, r.writePort, r.writeLimits, r.writer(collectorTable), r.writeNeighbours},
	} {
		file := filepath.Join(root, name)
		page, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		rest := string(page)
		for _, write := range blocks {
			before, old, _ := strings.Cut(rest, beginMark)
			_, after, ok := strings.Cut(old, endMark)
			if !ok {
				return nil, fmt.Errorf("%s needs %d blocks from %s to %s", file, len(blocks), beginMark, endMark)
			}
			var block strings.Builder
			write(&block)
			text := strings.TrimSpace(block.String())
			if name == performancePage && len(all[file]) > 0 { // its first block has named the machine
				text = strings.ReplaceAll(text, " on "+r.mainMachine()+".", ".")
			}
			all[file] = fmt.Appendf(all[file], "%s%s\n\n%s\n\n%s", before, beginMark, text, endMark)
			rest = after
		}
		all[file] = append(all[file], rest...)
	}
	return all, nil
}

// publish writes the figures into the documents under root.
func (r *report) publish(root string) error {
	merged, err := r.merge(root)
	if err != nil {
		return err
	}
	files, err := merged.files(root)
	if err != nil {
		return err
	}
	for file, content := range files {
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (r *report) writeSoftware(out io.Writer) {
	fmt.Fprintf(out, "Measured on %s.\nVersions: %s\n", r.mainMachine(), r.software())
}

// writeOthers writes the rows that no other table has. Each figure has one place, so the tables
// that compare a variant with one of these figures give a ratio instead of repeating it.
func (r *report) writeOthers(out io.Writer) {
	others := *r
	others.rows = slices.DeleteFunc(slices.Clone(r.rows), func(x *row) bool { return shownElsewhere(x.what) })
	others.print(out, true, "coord,"+peers)
}

// writeLimits compares coord with the servers without state.
func (r *report) writeLimits(out io.Writer) {
	t := newTable(true, "measurement", "unit", "without state", "coord has")
	t.out = out

	var from origins
	for _, x := range r.rows {
		if limit := max(x.values["echo"], x.values["net/http"]); limit > 0 {
			t.row(x.what+from.mark(x), x.unit, number(limit), fmt.Sprintf("%.2f ×", x.values["coord"]/limit))
		}
	}

	t.flush()
	from.write(out)
}

// writeNodeMemory writes the resident memory of coord's large trees for each node.
func (r *report) writeNodeMemory(out io.Writer) {
	t := newTable(true, "bytes for each node", "memory under writes")
	t.out = out
	for _, tree := range []struct {
		name, row string
		nodes     float64
	}{
		{"a million with values of 100 bytes", million + "memory under sets", 1e6},
		{"a million like ClickHouse's, in one directory", children + busyMemory, 1e6},
		{"ten million like ClickHouse's", tenMillion + busyMemory, 1e7},
	} {
		if mib, ok := r.row(tree.row).values["coord"]; ok {
			t.row(tree.name, number(mib*(1<<20)/tree.nodes))
		}
	}
	t.flush()
}

// writeCPU writes the CPU time that a server takes for an operation.
func (r *report) writeCPU(out io.Writer) {
	t := newTable(true, "µs of CPU for", "coord", "ZooKeeper", "etcd", "to measure yours")
	t.out = out
	var from origins
	for _, c := range []struct{ name, what, command string }{
		{"a write", "set 64x1", "`coord bench write --connections 64 --in-flight 1`"},
		{"a pipelined write", "set 64x16", "`coord bench write --connections 64 --in-flight 16`"},
		{"a write over HTTP", "HTTP put 64x1", ""},
		{"an eventual read", "read 64x1", "`coord bench read --consistency eventual --connections 64 --in-flight 1`"},
		{"a read over HTTP", "HTTP get 64x1", ""},
		{"an event, for each connection", "event to 1000 connections", "`coord bench watch --connections 1000 --in-flight 1`"},
		{"an event, for each of 500 watches on a connection", "event to 20x500 watches", "`coord bench watch --connections 20 --in-flight 500`"},
		{"an idle session, each second", idleSessionCPU, "`go run -C bench . -only 'idle sessions'`"},
	} {
		x := r.row(c.what)
		micros := x.micros
		if x.unit == "µs" {
			micros = x.values
		}
		t.row(c.name+from.mark(x), cell(micros, "coord"), cell(micros, "zookeeper"), cell(micros, "etcd"), c.command)
	}
	t.flush()
	from.write(out)
}

// writeSecurity writes the rows in which coord also ran with TLS or rules.
func (r *report) writeSecurity(out io.Writer) {
	t := newTable(true, "measurement", "unit", "with TLS", "with "+number(benchRules)+" rules")
	t.out = out
	var from origins
	for _, x := range r.rows {
		cells := []string{x.what, x.unit}
		for name := range strings.SplitSeq(secured, ",") {
			text := cell(x.values, name)
			if plain := x.values["coord"]; text != "" && plain > 0 {
				text = fmt.Sprintf("%.2f ×", x.values[name]/plain)
			}
			cells = append(cells, text)
		}
		if cells[2]+cells[3] != "" {
			cells[0] += from.mark(x)
			t.row(cells...)
		}
	}
	t.flush()
	from.write(out)
}
