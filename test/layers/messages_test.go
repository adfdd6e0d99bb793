package layers_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// treesWithWords are the directories whose tests, with those of all subpackages, must have words in their failure messages.
var treesWithWords = []string{"fsm", "internal/cluster/replica", "internal/cluster/storage", "internal/zk"}

var (
	formatVerb = regexp.MustCompile(`%[-+# 0-9.*\[\]]*[a-zA-Z%]`)
	formatWord = regexp.MustCompile(`[a-zA-Z]{2}`)
)

// failureFormat returns the format of a call of Errorf or Fatalf. Only a literal counts: a helper that passes a format on
// gets the words from its caller. fmt.Errorf reports no failure.
func failureFormat(n ast.Node) (format string, ok bool) {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return "", false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || (method.Sel.Name != "Errorf" && method.Sel.Name != "Fatalf") {
		return "", false
	}
	if receiver, ok := method.X.(*ast.Ident); ok && receiver.Name == "fmt" {
		return "", false
	}
	literal, ok := call.Args[0].(*ast.BasicLit)
	if !ok {
		return "", false
	}
	format, err := strconv.Unquote(literal.Value)
	return format, err == nil
}

// wordlessFormats returns the position of each failure format that has no word outside its verbs. If source is nil, it
// reads the file.
func wordlessFormats(t *testing.T, path string, source any) (found []token.Position) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(file) {
		format, ok := failureFormat(n)
		if ok && !formatWord.MatchString(formatVerb.ReplaceAllString(format, " ")) {
			found = append(found, files.Position(n.Pos()))
		}
	}
	return found
}

func TestFailureMessagesHaveWords(t *testing.T) {
	for _, tree := range treesWithWords {
		err := filepath.WalkDir(filepath.Join("../..", tree), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, "_test.go") {
				return err
			}
			for _, position := range wordlessFormats(t, path, nil) {
				t.Errorf("%s: this failure message has no word; say what was called, what came and what was expected", position)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRuleFindsWordlessFormats(t *testing.T) {
	for statement, want := range map[string]int{
		`t.Errorf("%s: %+v, %v", a, b, err)`:          1,
		`c.t.Fatalf("%[1]d: %-8.2f%%", a, b)`:         1,
		`t.Errorf("%s\n\t%s", a, b)`:                  1,
		"t.Fatalf(`%q`, a)":                           1,
		`t.Errorf("Read(%q) = %q, want %q", a, b, c)`: 0,
		`t.Fatalf(format, args...)`:                   0,
		`t.Errorf("%s: "+format, append(a, args)...)`: 0,
		`err = fmt.Errorf("%s: %w", a, err)`:          0,
		`t.Fatal(err)`:                                0,
	} {
		if got := wordlessFormats(t, "p.go", "package p\nfunc f() {"+statement+"}"); len(got) != want {
			t.Errorf("wordlessFormats(%q) = %v, want %d positions", statement, got, want)
		}
	}
}
