package layers_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// rules find the lines that hide a fact from their reader. Each one returns the offending part of a node, or nil.
var rules = []struct {
	advice string
	find   func(ast.Node) ast.Node
}{
	{"put this statement on a line of its own", changeInHead},
	{"an assignment has at most two values: give each one its own line", longAssignment},
	{"put this && into parentheses, or give it a name", bareAnd},
}

// A reader takes the head of an if or switch for a part of the condition, and overlooks a change of state there.
func changeInHead(n ast.Node) ast.Node {
	if s := head(n); s != nil && !usualInHead(s) {
		return s
	}
	return nil
}

// With three values, a reader must count commas to learn which variable gets which one.
func longAssignment(n ast.Node) ast.Node {
	switch n := n.(type) {
	case *ast.AssignStmt:
		if len(n.Rhs) > 2 {
			return n
		}
	case *ast.ValueSpec:
		if len(n.Values) > 2 {
			return n
		}
	}
	return nil
}

// bareAnd finds an && that is an operand of || without parentheses.
func bareAnd(n ast.Node) ast.Node {
	or, ok := n.(*ast.BinaryExpr)
	if !ok || or.Op != token.LOR {
		return nil
	}
	for _, operand := range []ast.Expr{or.X, or.Y} {
		if and, ok := operand.(*ast.BinaryExpr); ok && and.Op == token.LAND {
			return and
		}
	}
	return nil
}

// findings returns a message for each place in a file that breaks a rule. If source is nil, it reads the file.
func findings(t *testing.T, path string, source any) (found []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(file) {
		for _, rule := range rules {
			if part := rule.find(n); part != nil {
				found = append(found, fmt.Sprintf("%s: %s", files.Position(part.Pos()), rule.advice))
			}
		}
	}
	return found
}

// TestOneFactInEachLine applies the rules to all modules, and to their tests.
func TestOneFactInEachLine(t *testing.T) {
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "../.." && strings.HasPrefix(d.Name(), "."):
			return fs.SkipDir
		case filepath.Ext(path) == ".go":
			for _, finding := range findings(t, path, nil) {
				t.Error(finding)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRulesFindPackedLines(t *testing.T) {
	for statement, want := range map[string]int{
		"a, b = b, a":               0,
		"a, b, c := f()":            0,
		"a, b, c = 1, 2, 3":         1,
		"var a, b, c = 1, 2, 3":     1,
		"x = a || (b && c)":         0,
		"x = a || b && c":           1,
		"x = a && b || c":           1,
		"if err = f(); err != a {}": 0,
		"if a++; a > 1 {}":          1,
	} {
		if got := findings(t, "p.go", "package p\nfunc f() {"+statement+"}"); len(got) != want {
			t.Errorf("findings(%q) = %q, want %d findings", statement, got, want)
		}
	}
}

// head returns the statement before the condition of an if or switch, or nil.
func head(n ast.Node) ast.Stmt {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init
	case *ast.SwitchStmt:
		return n.Init
	case *ast.TypeSwitchStmt:
		return n.Init
	}
	return nil
}

// usualInHead reports whether a statement is a declaration, or an assignment whose last variable is err.
func usualInHead(s ast.Stmt) bool {
	a, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	last, _ := a.Lhs[len(a.Lhs)-1].(*ast.Ident)
	return a.Tok == token.DEFINE || (last != nil && last.Name == "err")
}
