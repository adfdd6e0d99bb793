package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/console"
)

// exampleCalls has arguments for each function of cli.js that takes any, so that each flag occurs.
var exampleCalls = map[string][]string{
	"limitAccount":  {`'shop', 'sessions', 20`, `'shop', 'byte-rate', 2097152`},
	"statusOfAll":   {`[]`},
	"testRule":      {`'ann', '/a'`},
	"get":           {`'/a'`},
	"children":      {`'/a'`},
	"create":        {`'/a', ''`, `'/a', '-5'`},
	"set":           {`'/a', 'b'`},
	"setFromFile":   {`'/a', 0`},
	"delete":        {`'/a', 0, false`, `'/a', 1, true`},
	"watch":         {`'/a', '7'`},
	"history":       {`'/a'`},
	"undo":          {`'/a', '7'`, `'/a', '', '7-9'`},
	"export":        {`'/a'`},
	"import":        {`'/a', 'FILE'`, `'/a', 'FILE', true, true`},
	"showLock":      {`'a'`},
	"breakLock":     {`'-a', '7'`},
	"showElection":  {`'a'`},
	"transfer":      {`'a', '--'`},
	"showSession":   {`'s-00000007'`},
	"endSession":    {`'s-00000007'`},
	"showService":   {`'a'`},
	"showQueue":     {`'a'`},
	"pushItem":      {`'a', "it's"`},
	"cancelItem":    {`'a', '7'`},
	"failItem":      {`'a', '7', '9'`},
	"failedItems":   {`'a'`},
	"quotas":        {``},
	"queueLimits":   {`'a'`},
	"retryAll":      {`'-a'`},
	"stopRun":       {`'a b', '7'`},
	"lastRun":       {`'a'`},
	"deleteLastRun": {`'a'`},
	"retryItem":     {`'a', '7'`},
	"dropItem":      {`'a', '7'`},
	"values":        {`'a'`},
	"setValues":     {`'a', ['k=']`, `'a', ['-k=-', 'hosts[0]=b c'], 'why'`},
	"deleteValues":  {`'a', ['k', 'l'], 'why', 0`},
	"versions":      {`'a'`},
	"changesSince":  {`'a', 1`},
	"rollBack":      {`'a', 1`, `'a', 1, '--help', 2`},
}

// testCommandLines: coord accepts each line of cli.js, and each repair that a member can advise.
func testCommandLines(t *testing.T, bin string) {
	server := httptest.NewServer(console.Page())
	defer server.Close()
	address := server.URL
	p := open(t, server.URL+console.PagePath)
	eval[bool](p, "import('./cli.js').then(cli => !!(window.coord = cli.coord))")

	var lines []string
	for _, name := range eval[[]string](p, "Object.keys(coord)") {
		calls := exampleCalls[name]
		if name == "repair" {
			calls = repairs(t, address)
		} else if eval[bool](p, "String(coord."+name+").startsWith('()')") {
			calls = []string{""}
		}
		if len(calls) == 0 {
			t.Errorf("exampleCalls has no arguments for coord.%s of cli.js", name)
		}
		for _, args := range calls {
			lines = append(lines, eval[string](p, "coord."+name+"("+args+")"))
		}
	}

	slices.Sort(lines)
	for _, line := range slices.Compact(lines) {
		named := strings.Count(line, "--endpoints") == 1 && strings.Contains(line, "--endpoints "+address)
		if !named && !strings.HasSuffix(line, "--help") {
			t.Errorf("%s: want --endpoints once, with %s", line, address)
		}
		if err := tryLine(t, bin, line, address); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}

	for _, wrong := range []string{"locks shw a", "locks shw --help", "get /a --no", "config set a k"} {
		if tryLine(t, bin, "coord "+wrong, address) == nil {
			t.Errorf("coord %s counts as accepted", wrong)
		}
	}
}

// TestLineAtEachAddress: localhost:7070 may be a port-forward, and the context another cluster.
func TestLineAtEachAddress(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(console.Page())
	defer server.Close()
	p := open(t, server.URL+console.PagePath)

	// The file gets each address as a parameter, so that nothing has to listen there.
	source := strings.ReplaceAll(labFile(t, "../../api/console/ui/cli.js"), "\nexport ", "\n")
	for address, want := range map[string]string{
		"http://localhost:7070/ui/":         "http://localhost:7070",
		"http://127.0.0.1:7070/ui/":         "http://127.0.0.1:7070",
		"http://[::1]/ui/":                  "'http://[::1]:80'",
		"https://a.example/tools/coord/ui/": "https://a.example:443/tools/coord",
	} {
		got := eval[string](p, "(location => {"+source+"; return coord.status()})(new URL("+quote(address)+"))")
		want = "coord status --endpoints " + want
		if got != want {
			t.Errorf("the console at %s offers %q, want %q", address, got, want)
		}
	}
}

// TestQuoting: each shell reads a quoted word as it was.
func TestQuoting(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(console.Page())
	defer server.Close()
	p := open(t, server.URL+console.PagePath)

	words := []string{"", "%self", "=ls", "a\r\nb", "\r\r", `\\`, `\'`, `'\`, `\r`, "$(id)", "{a,b}", "ä\u00a0€"}
	for c := rune(1); c < 128; c++ {
		words = append(words, string(c), string(c)+"a", "a"+string(c), "a"+string(c)+"b")
	}
	list, _ := json.Marshal(words)
	line := eval[string](p, "import('./cli.js').then(cli => "+string(list)+".map(cli.quote).join(' '))")
	if strings.Contains(line, "\r") {
		t.Error("the line has a carriage return, which a terminal would change")
	}

	for _, shell := range []string{"sh", "bash", "zsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				t.Skipf("the test needs %s, which .ci/browser installs", shell)
			}

			cmd := exec.CommandContext(t.Context(), shell, "-c", `printf '%s\000' `+line)
			cmd.Dir = t.TempDir()
			cmd.Env = []string{"HOME=" + cmd.Dir, "PATH=" + os.Getenv("PATH"), "LC_ALL=C.UTF-8"}
			out, err := cmd.Output()
			got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
			if err != nil || len(got) != len(words) {
				t.Fatalf("printf has got %d words (%v), want %d", len(got), err, len(words))
			}

			for i, want := range words {
				if got[i] != want {
					t.Errorf("printf has got %q, want %q", got[i], want)
				}
			}
		})
	}
}

// tryLine runs a line in a shell, with a stub in place of the member at address. coord has accepted
// the line if it sends a request, or shows the help of that very command.
func tryLine(t *testing.T, bin, line, address string) error {
	ctx, requested := context.WithCancel(t.Context())
	defer requested()
	stub := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requested() }))
	defer stub.Close()

	dir := t.TempDir()
	files := map[string]string{"FILE": "a: b", "ZOO_CFG": "dataDir=" + dir, "myid": "1"}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+strings.ReplaceAll(line, address, stub.URL))
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + dir, "PATH=" + bin + ":" + os.Getenv("PATH"), "COORD_ENDPOINTS=" + stub.URL}
	out, err := cmd.CombinedOutput()

	command, isHelp := strings.CutSuffix(line, " --help")
	if ctx.Err() != nil || (isHelp && err == nil && strings.Contains(string(out), command)) {
		return nil
	}
	return fmt.Errorf("sent no request (%v): %.300s", err, out)
}

// repairs returns the commands in the sources of the health report, as JavaScript arrays. No test
// could cause all the faults that show them.
func repairs(t *testing.T, address string) (all []string) {
	found := map[string]bool{}
	for name, text := range sources(t, "../../internal/health", ".go") {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		if file.Name.Name == "platform" { // its commands are those of other tools
			continue
		}
		for node := range ast.Preorder(file) {
			if words := commandIn(node, address); len(words) > 1 {
				array, _ := json.Marshal(words)
				all = append(all, string(array))
				found[file.Name.Name] = true
			}
		}
	}
	if !found["health"] || !found["condition"] {
		t.Errorf("found commands in the packages %v, want some in health and condition", found)
	}
	return all
}

// commandIn returns the words of a string that begins with "coord", or of a list from "coord" on.
func commandIn(node ast.Node, address string) (words []string) {
	var list []ast.Expr
	switch n := node.(type) {
	case *ast.BasicLit:
		if text := stringOf(n); strings.HasPrefix(text, "coord ") {
			return strings.Fields(text)
		}
	case *ast.CallExpr:
		list = n.Args
	case *ast.CompositeLit:
		list = n.Elts
	}

	for _, item := range list {
		if len(words) > 0 && words[len(words)-1] == "--endpoints" {
			words = append(words, address)
		} else if word := stringOf(item); len(words) > 0 || word == "coord" {
			words = append(words, word)
		}
	}
	return words
}

// stringOf returns the text of a literal. Any other expression stands for the name of a member.
func stringOf(e ast.Expr) string {
	literal, ok := e.(*ast.BasicLit)
	if !ok {
		return "n1"
	}
	text, _ := strconv.Unquote(literal.Value)
	return text
}

// sources returns the files below dir that have the extension, without tests.
func sources(t *testing.T, dir, extension string) map[string]string {
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == extension && !strings.HasSuffix(name, "_test.go") {
			all[name] = labFile(t, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestLinesAreInOneFile: testCommandLines would miss a line that a screen writes or extends itself.
func TestLinesAreInOneFile(t *testing.T) {
	own := regexp.MustCompile("['\"`]coord['\"` ].*" + `|\bcoord\.[a-z]\w*\([^()]*\) \+.*|\bcoord\.repair\(\[.*`)
	for name, text := range sources(t, "../../api/console/ui", ".js") {
		for _, found := range own.FindAllString(text, -1) {
			if filepath.Base(name) != "cli.js" && !strings.HasPrefix(found, "'coord itself'") {
				t.Errorf("%s: move this command to cli.js: %s", name, found)
			}
		}
	}
}
