// Package mactypes checks that the main module compiles on macOS. It is outside that module, so
// that the plain tests need not compile go/types.
package mactypes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var mac = flag.Bool("mac", false, "check the types of the module and its tests for macOS")

type importerFunc func(path string) *types.Package

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path), nil }

// TestTypesOnMac: the module and its tests compile on macOS. "GOOS=darwin go vet" finds the same errors, but first compiles the
// standard library and all dependencies again. This test reads only their declarations.
func TestTypesOnMac(t *testing.T) {
	if !*mac {
		t.Skip("it takes seconds; .ci/portable runs it with -mac")
	}
	cmd := exec.Command("go", "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "./...")
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	positions := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // a package comes after its imports
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
			DepOnly         bool
		}
		if err := d.Decode(&p); err != nil {
			t.Fatalf("the output of go list: %v", err)
		}
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // the latter is a generated main function
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		config := types.Config{
			Importer:         importerFunc(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
			IgnoreFuncBodies: p.DepOnly,
			Sizes:            types.SizesFor("gc", "arm64"),
		}
		checked[p.ImportPath], err = config.Check(p.ImportPath, positions, files, nil)
		if err != nil {
			t.Fatalf("on macOS, %s doesn't compile: %v", p.ImportPath, err)
		}
	}
}
