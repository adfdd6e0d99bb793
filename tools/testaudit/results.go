package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The path of each module is this prefix and its directory.
const modulePrefix = "github.com/coord-kv/coord/"

// test names a test or a subtest.
type test struct{ dir, name string }

// results has the reason why each test hasn't run in full, or complete if it has.
type results map[test]string

const complete = ""

func readRecords(dir string) (results, error) {
	all := results{}
	err := filepath.WalkDir(dir, func(name string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".json" {
			return err
		}
		return all.read(name)
	})
	if err != nil {
		return nil, err
	}

	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no record of a test; run the other checks in the same call "+
			"of .ci/run, or with the same directory in TEST_RECORDS", dir)
	}
	return all, nil
}

// logLine matches the first line that t.Log or t.Skip prints.
var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// read adds the record of one command.
func (r results) read(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()

	lastLog, sampled := map[test]string{}, map[test]bool{}
	for events := json.NewDecoder(file); ; {
		var e struct{ Action, Package, Test, Output, Key, Value string }
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("couldn't read %s: %w", name, err)
		}

		t := test{strings.TrimPrefix(e.Package, modulePrefix), e.Test}
		switch {
		case e.Test == "":
		case e.Action == "output":
			if match := logLine.FindStringSubmatch(e.Output); match != nil {
				lastLog[t] = match[1]
			}
		case e.Action == "attr" && e.Key == "size" && e.Value == "sample": // from testenv.Sample
			sampled[t] = true
		case e.Action == "skip":
			r.miss(t, cmp.Or(lastLog[t], "it was skipped"))
		case e.Action == "fail":
			r.miss(t, "it failed")
		case e.Action == "pass" && sampled[t]:
			r.miss(t, "only a sample ran")
		case e.Action == "pass":
			r[t] = complete
		}
	}
}

// miss keeps the reasons of all runs, because the records have no order: a test may be too long
// for one check, and lack a program in another.
func (r results) miss(t test, reason string) {
	switch known, seen := r[t]; {
	case !seen:
		r[t] = reason
	case known != complete && !strings.Contains(known, reason):
		r[t] = known + " | " + reason
	}
}

var testFunction = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// declare adds the tests of a source file. No record has a test that a build tag, a pattern for
// -run or a forgotten module leaves out.
func (r results) declare(file string) error {
	source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if errors.Is(err, os.ErrNotExist) { // git lists a deleted file until the change is staged
		return nil
	} else if err != nil {
		return err
	}

	for _, decl := range source.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil || f.Name.Name == "TestMain" {
			continue
		}

		t := test{path.Dir(file), f.Name.Name}
		if _, seen := r[t]; !seen && testFunction.MatchString(t.name) {
			r[t] = "no check that passed has run this test of " + path.Base(file)
		}
	}
	return nil
}

// pending returns a line for each package, with a pattern of the tests that haven't run in full.
// One pattern for all packages would repeat their tests of the same name. The packages with the
// most such tests come first, so that no slow one runs alone at the end.
func (r results) pending() []string {
	names := map[string][]string{}
	for t, reason := range r {
		if reason != complete {
			top, _, _ := strings.Cut(t.name, "/")
			if !slices.Contains(names[t.dir], top) {
				names[t.dir] = append(names[t.dir], top)
			}
		}
	}

	dirs := slices.SortedFunc(maps.Keys(names), func(a, b string) int {
		return cmp.Or(len(names[b])-len(names[a]), strings.Compare(a, b))
	})

	var lines []string
	for _, dir := range dirs {
		slices.Sort(names[dir])
		pattern := strings.Join(names[dir], "|")
		lines = append(lines, fmt.Sprintf("./%s -run=^(%s)$", dir, pattern))
	}
	return lines
}
