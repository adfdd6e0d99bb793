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

	"github.com/coord-kv/coord/test/testenv"
)

// TestMessagesNameNoFiles: a user of a package or the image has no docs/. So messages and help texts use manual.Ref.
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

// namedByReleases has the pages and sections that messages, help texts and shipped files of releases name, each with words that
// their reader is looking for. If such a text moves, its old place must say where it is now. At a release, add the new ones.
var namedByReleases = map[string][]string{
	"api.md":                              {"transaction", "http-reference.md"},
	"app-config.md":                       {"coord config"},
	"backup.md":                           {"coord restore", "--data-dir"},
	"backup.md#when-the-majority-is-lost": {"--data-dir"},
	"chart.md":                            {"values", "grace"},
	"coming-from.md":                      {"rename"},
	"configuration.md":                    {"data-dir"},
	"cron.md":                             {"coord once"},
	"discovery.md":                        {"coord services"},
	"export.md":                           {"coord import", "format"},
	"guarantees.md#transfers":             {"forced"},
	"history.md":                          {"journal-size", "coord undo"},
	"http-reference.md#operations":        {"create"},
	"install.md":                          {"systemd"},
	"kubernetes-manifests.md":             {"members.yaml", "rollout"},
	"kubernetes.md":                       {"values", "restore", "kubernetes-manifests.md"},
	"kubernetes.md#when-the-majority-is-lost": {"restore"},
	"lock-rules.md#transfers":                 {"forced"},
	"locks.md":                                {"cron.md"},
	"node.md":                                 {"coordkv"},
	"operations.md":                           {"majority"},
	"operations.md#exit-codes":                {"older copy", "damaged"},
	"operations.md#lost-files":                {"backup"},
	"other-languages.md":                      {"python.md", "deadline"},
	"performance.md":                          {"bench"},
	"proxies.md":                              {"x-coord-path"},
	"python.md":                               {"coordkv"},
	"recipes.md":                              {"cron.md"},
	"retries.md#how-many-writes-a-second":     {"principal_keys"},
	"runbooks.md#coordaccountlimitnear":       nil,
	"runbooks.md#coordbackupmissing":          nil,
	"runbooks.md#coordcertificateexpiring":    nil,
	"runbooks.md#coordclusterdown":            nil,
	"runbooks.md#coordcondition":              nil,
	"runbooks.md#coorddiskwillfill":           nil,
	"runbooks.md#coordfaultrecurs":            nil,
	"runbooks.md#coordfollowerlagging":        nil,
	"runbooks.md#coordfrequentleaderchanges":  nil,
	"runbooks.md#coordheartbeatslacklow":      nil,
	"runbooks.md#coordinstanceexpiryburst":    nil,
	"runbooks.md#coordinvariantviolated":      nil,
	"runbooks.md#coordleaseexpiryburst":       nil,
	"runbooks.md#coordlockslost":              nil,
	"runbooks.md#coordlockwaitlong":           nil,
	"runbooks.md#coordmemberdown":             nil,
	"runbooks.md#coordmembernoleader":         nil,
	"runbooks.md#coordmemberrestarts":         nil,
	"runbooks.md#coordmemorynearlyfull":       nil,
	"runbooks.md#coordnoleader":               nil,
	"runbooks.md#coordnotready":               nil,
	"runbooks.md#coordpeerlinkdown":           nil,
	"runbooks.md#coordqueuebacklog":           nil,
	"runbooks.md#coordqueueitemsfailed":       nil,
	"runbooks.md#coordquorumatrisk":           nil,
	"runbooks.md#coordquotanearlyfull":        nil,
	"runbooks.md#coordreadonly":               nil,
	"runbooks.md#coordrequesterrors":          nil,
	"runbooks.md#coordrequestsslow":           nil,
	"runbooks.md#coordretrylimitnear":         nil,
	"runbooks.md#coordserviceexpired":         nil,
	"runbooks.md#coordsessionexpiryburst":     nil,
	"runbooks.md#coordslowfsync":              nil,
	"runbooks.md#coordstaleholderfenced":      nil,
	"runbooks.md#coordstatediffers":           nil,
	"runbooks.md#coordtwoleaderssameterm":     nil,
	"runbooks.md#coordwatcherstooslow":        nil,
	"runbooks.md#coordwatchhistorytooshort":   nil,

	"troubleshooting.md#read-only-file-system": {"systemd"},

	"upgrading.md":      {"skipping a release"},
	"websocket.md":      {"coord.v1.json", "close"},
	"zookeeper-move.md": {"move.sh"},
}

// TestPagesNamedByReleases: what a release points to still leads to the right text.
func TestPagesNamedByReleases(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for link, words := range namedByReleases {
		text := strings.ToLower(printManual(t, "docs/"+link))
		for _, word := range words {
			if !strings.Contains(text, word) {
				t.Errorf("a release sends its users to docs/%s, which no longer has %q", link, word)
			}
		}
	}
}

// TestManualInShippedFiles: each coord manual that alerts, the chart and other shipped files name prints a text.
func TestManualInShippedFiles(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	command := regexp.MustCompile("[`\"]coord manual ([\\w -]+)[`\"]")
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
