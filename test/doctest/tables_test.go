package doctest

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table of metrics and the guides' programs again")

const (
	operations      = root + "/docs/guide/operations.md"
	troubleshooting = root + "/docs/operate/troubleshooting.md"
	metrics         = root + "/docs/reference/metrics.md"
)

// TestMetricsTable: the table of metrics in docs/reference/metrics.md is up to date. The names come
// from a file that a test of package api compares with the real metrics.
func TestMetricsTable(t *testing.T) {
	text, err := os.ReadFile(metrics)
	if err != nil {
		t.Fatal(err)
	}
	list, err := os.ReadFile("../../api/testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "-run TestMetricsTable -update -->\n", "<!-- end -->\n"
	before, rest, ok := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatalf("%s has no markers for the table", metrics)
	}
	want := before + begin + metricsTable(string(list)) + end + after
	if want == string(text) {
		return
	}
	if !*update {
		t.Fatalf("%s is out of date: go test ./test/doctest -run TestMetricsTable -update", metrics)
	}
	if err := os.WriteFile(metrics, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

var metric = regexp.MustCompile(`(?m)^(\w+) (\w+)\{([^}]*)\} (.*)$`)

func metricsTable(list string) string {
	var b strings.Builder
	b.WriteString("\n| metric and labels | type | |\n|---|---|---|\n")
	for _, m := range metric.FindAllStringSubmatch(list, -1) {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", strings.TrimSuffix(m[2]+"{"+m[3]+"}", "{}"), m[1], m[4])
	}
	return b.String() + "\n"
}

// TestExitCodes: docs/operate/troubleshooting.md explains every exit code of a server.
func TestExitCodes(t *testing.T) {
	text, err := os.ReadFile(troubleshooting)
	if err != nil {
		t.Fatal(err)
	}
	help, err := exec.Command(filepath.Join(binDir, "coord"), "exit-codes", "--help").CombinedOutput()
	if err != nil {
		t.Fatal(err)
	}
	codes := regexp.MustCompile(`(?m)^  +(\d+) {2,}`).FindAllStringSubmatch(string(help), -1)
	if len(codes) < 10 {
		t.Fatalf("found %q in\n%s", codes, help)
	}
	// Other tables of the page have numbers in their first column too.
	_, section, _ := strings.Cut(string(text), "\n### Exit codes\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, m := range codes {
		if server := len(m[1]) == 2 || (len(m[1]) == 1 && m[1] <= "2"); server != strings.Contains(section, "\n| "+m[1]+" | ") {
			t.Errorf("exit code %s: explained %v, used by a server %v", m[1], !server, server)
		}
	}
}

// TestOptionsExist: each option that a page names exists.
func TestOptionsExist(t *testing.T) {
	help, err := exec.Command(filepath.Join(binDir, "coord"), "serve", "--help").CombinedOutput()
	if err != nil {
		t.Fatal(err)
	}
	help = append(help, " --endpoints --token "...) // of the client commands
	for _, page := range []string{operations, "../../docs/reference/consistency.md", "../../docs/reference/options.md"} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("COORD_([A-Z_]+)").FindAllStringSubmatch(string(text), -1) {
			if flag := strings.ToLower(strings.ReplaceAll(m[1], "_", "-")); !strings.Contains(string(help), " --"+flag+" ") {
				t.Errorf("%s names %s, but there is no option %s", page, m[0], flag)
			}
		}
	}
}
