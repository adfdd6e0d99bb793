package layers_test

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const architecture = "../../docs/images/packages.svg"

// diagram is the picture of the packages in docs/internals/architecture.md. Its source is
// docs/images/packages.dot.
type diagram struct {
	boxes  map[string][]string // packages of each box, which contains those below them too
	arrows map[string][]string // boxes that an arrow leads to from each box
	depth  map[string]float64  // how far down each box stands
}

// readDiagram reads the picture itself, so that the test also fails if it wasn't drawn again after a change of its source.
func readDiagram(t *testing.T) diagram {
	t.Helper()
	text, err := os.ReadFile(architecture)
	if err != nil {
		t.Fatal(err)
	}
	var picture struct {
		Shapes []struct {
			Title string `xml:"title"`
			Lines []struct {
				Text string  `xml:",chardata"`
				Y    float64 `xml:"y,attr"`
			} `xml:"text"`
		} `xml:"g>g"`
	}
	if err := xml.Unmarshal(text, &picture); err != nil {
		t.Fatal(err)
	}
	d := diagram{map[string][]string{}, map[string][]string{}, map[string]float64{}}
	for _, shape := range picture.Shapes {
		if from, to, ok := strings.Cut(shape.Title, "->"); ok {
			d.arrows[from] = append(d.arrows[from], to)
		}
		for _, line := range shape.Lines {
			d.boxes[shape.Title] = append(d.boxes[shape.Title], line.Text)
			d.depth[shape.Title] = line.Y
		}
	}
	return d
}

// box returns the box that contains a package, or "". A folder may have another box than its parent.
func (d diagram) box(path string) string {
	for ; path != "."; path = filepath.Dir(path) {
		for id, names := range d.boxes {
			if slices.Contains(names, path) {
				return id
			}
		}
	}
	return ""
}

// reaches reports whether a path of arrows leads from one box to another.
func (d diagram) reaches(from, to string) bool {
	return from == to || slices.ContainsFunc(d.arrows[from], func(next string) bool {
		return d.depth[next] > d.depth[from] && d.reaches(next, to) // a cycle has an arrow upwards
	})
}

// TestArrowsPointDown also rules out cycles between the boxes.
func TestArrowsPointDown(t *testing.T) {
	d := readDiagram(t)
	for from, targets := range d.arrows {
		for _, to := range targets {
			if d.depth[to] <= d.depth[from] {
				t.Errorf("%s: the arrow from %s to %s doesn't point down", architecture, from, to)
			}
		}
	}

	for _, frontEnd := range []string{"internal/zk", "internal/dns"} {
		if d.depth[d.box(frontEnd)] != d.depth[d.box("api")] {
			t.Errorf("%s: %s isn't on the floor of api", architecture, frontEnd)
		}
	}
}

// TestDiagram: in the packages that the command consists of, every import follows the arrows of the diagram, and every
// arrow stands for an import.
func TestDiagram(t *testing.T) {
	d, all := readDiagram(t), packages(t)
	imported := map[[2]string]bool{}
	for _, dep := range append(all["cmd/coord"].Deps, module+"cmd/coord") {
		if !strings.HasPrefix(dep, module) {
			continue
		}
		from := name(dep)
		for _, other := range all[from].Imports {
			if !strings.HasPrefix(other, module) {
				continue
			}
			a, b := d.box(from), d.box(name(other))
			imported[[2]string{a, b}] = true
			if a == "" || b == "" || !d.reaches(a, b) {
				t.Errorf("%s imports %s, but no path of arrows in %s allows it", from, name(other), architecture)
			}
		}
	}
	for from, targets := range d.arrows {
		for _, to := range targets {
			if d.boxes[from] == nil || d.boxes[to] == nil {
				t.Errorf("%s: an arrow from %s to %s, which have no boxes", architecture, from, to)
			} else if !imported[[2]string{from, to}] {
				t.Errorf("%s: an arrow from %s to %s, but no import", architecture, from, to)
			}
		}
	}
}

// TestGroups: api, session and each folder of internal have a doc.go that names the folders below.
func TestGroups(t *testing.T) {
	groups, err := filepath.Glob("../../internal/*")
	if err != nil || len(groups) == 0 {
		t.Fatal("there are no groups: ", err)
	}
	for _, group := range append(groups, "../../api", "../../session") {
		comment := parse(t, filepath.Join(group, "doc.go")).Doc.Text()
		entries, err := os.ReadDir(group)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if e.IsDir() && e.Name() != "testdata" && !regexp.MustCompile(`\b`+e.Name()+`\b`).MatchString(comment) {
				t.Errorf("%s/doc.go doesn't describe the folder %s", group, e.Name())
			}
		}
	}
}

// TestNamedFiles: the files and folders that the pages and maps for contributors name exist.
func TestNamedFiles(t *testing.T) {
	pages, _ := filepath.Glob("../../docs/internals/*.md")
	adrs, _ := filepath.Glob("../../docs/internals/decisions/*.md")
	maps, _ := filepath.Glob("../../internal/*/doc.go")
	others := []string{"../../CONTRIBUTING.md", "../check/README.md", "../../api/doc.go", "../../session/doc.go"}
	path := regexp.MustCompile("[` (](?:\\./)?((?:api|cmd|coord|fsm|internal|op|session|test|watch)(?:/[a-z0-9_-]+)+(?:\\.go)?)[` ,;)\n]")
	for _, page := range slices.Concat(pages, adrs, maps, others) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range path.FindAllStringSubmatch(string(text), -1) {
			if _, err := os.Stat("../../" + m[1]); err != nil {
				t.Errorf("%s names %s, which doesn't exist", page, m[1])
			}
		}
	}
}
