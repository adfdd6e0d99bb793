package doctest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/test/testenv"
)

// TestMessagesNameNoFiles: a user of a package or the image has no docs/. So messages and help
// texts use manual.Ref.
func TestMessagesNameNoFiles(t *testing.T) {
	t.Parallel()
	product := regexp.MustCompile(`^` + regexp.QuoteMeta(root) + `/(api|cmd|coord|fsm|internal|op|session|watch)/.*\.go$`)
	page := regexp.MustCompile(`[\w-]/[\w-]+\.md\b`)
	for _, file := range sourceFiles(t) {
		if !product.MatchString(filepath.ToSlash(file)) || strings.HasSuffix(file, "_test.go") {
			continue
		}
		text := readPage(t, file)
		if !strings.Contains(text, ".md") {
			continue
		}

		positions := token.NewFileSet()
		parsed, err := parser.ParseFile(positions, file, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && page.MatchString(literal.Value) {
				t.Errorf("%s names a page by its file; use manual.Ref", positions.Position(n.Pos()))
			}
			return !callsRef(n)
		})
	}
}

func callsRef(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	function, ok := call.Fun.(*ast.SelectorExpr)
	return ok && function.Sel.Name == "Ref"
}

// TestRefs: the command in a message prints the text that its literal names, although it lacks the
// folder, and a page of another folder may have the same name.
func TestRefs(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	call := regexp.MustCompile(`manual\.Ref\("(docs/[^"]+\.md[^"]*)"\)`)
	links := map[string]bool{}
	for _, file := range sourceFiles(t) {
		if strings.HasSuffix(file, ".go") {
			for _, m := range call.FindAllStringSubmatch(readPage(t, file), -1) {
				links[m[1]] = true
			}
		}
	}
	if len(links) == 0 {
		t.Error("no message names the manual")
	}

	for link := range links {
		args := strings.Fields(strings.Trim(manual.Ref(link), "`"))[2:]
		if printManual(t, args...) != printManual(t, link) {
			t.Errorf("%s doesn't print %s; link to a section that only this page has", manual.Ref(link), link)
		}
	}
}

// TestManualInShippedFiles: each coord manual that alerts, the chart and other shipped files name prints a text.
func TestManualInShippedFiles(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	command := regexp.MustCompile("[`\"]coord manual ([\\w /-]+)[`\"]")
	found := 0
	for _, file := range sourceFiles(t) {
		if name := filepath.ToSlash(file); strings.Contains(name, "/deploy/") || strings.HasSuffix(name, "/docs/prometheus/alerts.yml") {
			for _, m := range command.FindAllStringSubmatch(readPage(t, file), -1) {
				found++
				printManual(t, strings.Fields(m[1])...)
			}
		}
	}
	if found == 0 {
		t.Error("no shipped file names the manual")
	}
}

func printManual(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(filepath.Join(binDir, "coord"), append([]string{"manual"}, args...)...).CombinedOutput()
	if err != nil {
		t.Errorf("coord manual %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
