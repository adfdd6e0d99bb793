package cli

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/base/manual"
)

// TestManualPages: the list has each page, under a name that prints it.
func TestManualPages(t *testing.T) {
	list := execute(t.Context(), "", "manual")
	files, err := fs.Glob(docs.Pages, "*/*.md")
	if err != nil || len(files) == 0 || !strings.HasPrefix(list.out, "Guide:\n") {
		t.Fatalf("the pages are %q (%v), and coord manual gives %+v", files, err, list)
	}

	printed := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^  (\S+)`).FindAllStringSubmatch(list.out, -1) {
		printed[strings.TrimSpace(execute(t.Context(), "", "manual", m[1]).out)] = true
	}
	for _, file := range append(files, "faq.md", "coming-from.md") {
		if !printed[withoutMarks(withFolders(readDocs(t, file), path.Dir(file)))] {
			t.Errorf("no name in the list of coord manual prints %s", file)
		}
	}
}

// TestManualFolders: a name needs no folder. If several pages have it, the section or the folder
// decides, and otherwise the guide is first.
func TestManualFolders(t *testing.T) {
	for args, want := range map[string]place{
		"locks":                         {page: "guide/locks"},
		"./locks.md":                    {page: "guide/locks"},
		"reference/locks":               {page: "reference/locks"},
		"reference locks":               {page: "reference/locks"},
		`..\Reference\Locks.md`:         {page: "reference/locks"},
		"locks lock delays":             {"reference/locks", []string{"lock-delays"}},
		"compatibility":                 {page: "reference/compatibility"},
		"zookeeper compatibility":       {page: "zookeeper/compatibility"},
		"zookeeper-move":                {page: "zookeeper/move"},
		"compatibility what-is-missing": {"zookeeper/compatibility", []string{"what-is-missing"}},
	} {
		if got, err := readManual(strings.Fields(args)); err != nil || got != want.text() {
			t.Errorf("coord manual %s gives %.40q (%v); want %v", args, got, err, want)
		}
	}

	for _, name := range []string{"../internals/testing.md", "refrence/locks", "operate/clients"} {
		if text, err := readManual([]string{name}); err == nil {
			t.Errorf("coord manual %s prints %.40q; want an error", name, text)
		}
	}

	r := execute(t.Context(), "", "manual", "clients")
	if !strings.Contains(r.out, "\n  python ") || strings.Contains(r.out, "\n  locks ") {
		t.Errorf("coord manual clients gives %+v; want the list of that folder alone", r)
	}
	r = execute(t.Context(), "", "manual", "locks", "nothing")
	if !strings.Contains(r.err, "guide/locks has take-turns") || !strings.Contains(r.err, "reference/locks has ") {
		t.Errorf("coord manual locks nothing gives %+v; want the sections of both pages", r)
	}
}

// TestManualLinks: each link in a printed page prints the page that it leads to.
func TestManualLinks(t *testing.T) {
	link := regexp.MustCompile(`\]\(([\w./-]+)\.md`)
	for _, p := range manualPages() {
		for _, m := range link.FindAllStringSubmatch(place{page: p.path}.text(), -1) {
			want := path.Join(path.Dir(p.path), m[1])
			if got := pagesNamed(m[1] + ".md"); p.path != changelogPage && readPage(want) != "" && !slices.Equal(got, []string{want}) {
				t.Errorf("the link to %s.md in %s selects %q; want %s", m[1], p.path, got, want)
			}
		}
	}
}

// TestManualNamesThatAreGone: the names in the messages and files of release 0.11 lead to their
// text, either at once or through the search.
func TestManualNamesThatAreGone(t *testing.T) {
	for args, want := range map[string]string{
		"access-rules":                     "access",
		"api-rules":                        "reference/http",
		"api-rules watches":                "reference/watches",
		"app-config":                       "config",
		"app-config-rules":                 "reference/config",
		"backup when-the-majority-is-lost": "recovery when-the-majority-is-lost",
		"concepts":                         "nodes",
		"configuration":                    "options",
		"discovery-rules":                  "reference/discovery",
		"getting-started":                  "tutorial",
		"go-client":                        "go",
		"http-reference":                   "routes",
		"library-rules":                    "libraries",
		"lock-rules":                       "reference/locks",
		"lock-rules transfers":             "reference/elections transfers",
		"node-frameworks":                  "node",
		"other-languages":                  "http",
		"outside-resources":                "reference/locks",
		"python-asyncio":                   "python-frameworks",
		"queue-rules":                      "reference/queues",
		"recipes":                          "overview which-recipe",
		"security":                         "accounts",
		"staying-current":                  "watches",
		"test-your-program":                "testing",
		"upgrading":                        "operations upgrade",
		"zookeeper-locks":                  "reference/locks curator-and-kazoo",
		"zookeeper-move-rules":             "zookeeper/move",
	} {
		r := execute(t.Context(), "", strings.Fields("manual "+args)...)
		page, _ := readManual(strings.Fields(want)[:1])
		printed := r.code == 0 && strings.Contains(page, strings.TrimSpace(r.out))
		if !printed && !strings.Contains(r.err, "\n  coord manual "+want) {
			t.Errorf("coord manual %s gives %.60q and %s; want %s", args, r.out, r.err, want)
		}
	}
}

var generatorMark = regexp.MustCompile(`<!--.*-->\n\n?`)

func withoutMarks(page string) string {
	return strings.TrimSpace(testMark().ReplaceAllString(generatorMark.ReplaceAllString(page, ""), "$1"))
}

// TestManualArguments: a section can be named as messages, alerts and links name it.
func TestManualArguments(t *testing.T) {
	for _, c := range []struct{ args, first string }{
		{strings.TrimPrefix(strings.Trim(manual.Ref("docs/reference/errors.md#exit-codes"), "`"), "coord manual "), "## Exit codes"},
		{"docs/reference/errors.md Exit codes", "## Exit codes"},
		{"errors.html#exit-codes", "## Exit codes"},
		{"Errors stale_token", "### `stale_token`"},
		{"runbooks CoordNoLeader", "## CoordNoLeader"},
		{"https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordnoleader", "## CoordNoLeader"},
	} {
		r := execute(t.Context(), "", strings.Fields("manual "+c.args)...)
		if r.code != 0 || !strings.HasPrefix(r.out, c.first+"\n") {
			t.Errorf("coord manual %s gives %+v; want the section %q", c.args, r, c.first)
		}
	}
	for args, want := range map[string]string{"nothing": `no page "nothing"`, "errors nothing": "errors has exit-codes, "} {
		if r := execute(t.Context(), "", strings.Fields("manual "+args)...); r.code != 3 || !strings.Contains(r.err, want) {
			t.Errorf("coord manual %s gives %+v; want exit code 3 and %q", args, r, want)
		}
	}
}

// TestManualTitles: a name or a title, in the singular or plural, selects a page. So does a word
// that only one title has.
func TestManualTitles(t *testing.T) {
	for title, name := range map[string]string{
		"Watches":                         "watches",
		"Errors-and-exit-codes":           "errors",
		"http reference create operation": "routes create-operation",
		"commands#global-flags":           "cli global-flags",
		"lock":                            "locks",
		"Sessions and time":               "sessions", // without its topics
		"Locks: mutex, read-write lock, semaphore, fencing": "locks",
		"semaphore":                            "locks",
		"Reference of locks":                   "reference/locks",
		"services":                             "discovery",
		"counters":                             "barriers",
		"elections.html?highlight=x#transfers": "reference/elections transfers",
		"queue":                                "queues",
		"session":                              "sessions",
		"watch":                                "watches", // another title has this word
		"retry":                                "retries",
		"backups":                              "backup",
		"nodes":                                "reference/nodes", // not the page on Node.js
		"node":                                 "clients/node",
		"Python frameworks":                    "python-frameworks", // begins with the name of another page
		"Other languages":                      "clients/http",
	} {
		got, err := readManual(strings.Fields(title))
		if want, _ := readManual(strings.Fields(name)); err != nil || got != want {
			t.Errorf("coord manual %s doesn't print %s (%v)", title, name, err)
		}
	}
	for _, word := range []string{"and", "", "?"} {
		if r := execute(t.Context(), "", "manual", word); r.code != 3 {
			t.Errorf("coord manual %q exits with %d; want 3", word, r.code)
		}
	}
}

// TestManualTypos: a misspelt name or title selects its page, but a word of the manual is a search.
func TestManualTypos(t *testing.T) {
	for typed, name := range map[string]string{
		"lcoks":                "locks",
		"Troubleshoting":       "troubleshooting",
		"tutoral":              "tutorial",
		"limts.md#the-reserve": "limits the-reserve",
		"electoins transfers":  "reference/elections transfers",
	} {
		got, err := readManual(strings.Fields(typed))
		if want, _ := readManual(strings.Fields(name)); err != nil || got != want {
			t.Errorf("coord manual %s doesn't print %s (%v)", typed, name, err)
		}
	}

	if r := execute(t.Context(), "", "manual", "lacks"); r.code != 3 || !strings.Contains(r.err, "your search") {
		t.Errorf("coord manual lacks exits with %d and %q; want 3 and a search", r.code, r.err)
	}
}

// TestManualSearch: words that name no page list commands, each of which prints a section. The
// answer is among the first three.
func TestManualSearch(t *testing.T) {
	for words, want := range map[string]string{
		"lost majority":   "recovery when-the-majority-is-lost",
		"lost quorum":     "troubleshooting no-quorum",
		"locks renew":     "grants renewing",
		"STALE_TOKEN":     "errors stale_token",
		"lock delay":      "reference/locks lock-delays",
		"python settings": "libraries settings", // only the page's title has "Python"
		"gomemlimit":      "sizing ",
		"leader fails":    "performance when-the-leader-fails", // one title has "leader"

		// No section has all the words of these.
		"How do I restore a backup?":             "backup restore-a-cluster",
		"what are the steps to replace a member": "operations replace",
	} {
		r := execute(t.Context(), "", strings.Fields("manual "+words)...)
		listed := strings.Split(r.err, "\n  coord manual ")[1:]
		isWanted := func(args string) bool { return strings.HasPrefix(args, want) }
		if r.code != 3 || !slices.ContainsFunc(listed[:min(3, len(listed))], isWanted) {
			t.Errorf("coord manual %s gives %+v; want exit code 3, and %q among the first three", words, r, want)
		}

		for _, line := range listed {
			args, _, _ := strings.Cut(line, "\n")
			if _, err := readManual(strings.Fields(args)); err != nil {
				t.Errorf("coord manual %s is listed, but fails: %v", args, err)
			}
		}
	}

	for word, want := range map[string]string{
		"because": "match your search best",
		"why":     "match your search best",
		"ajority": "no section mentions it",
		"\xff(":   "no section mentions it",
	} {
		r := execute(t.Context(), "", "manual", word)
		if !strings.Contains(r.err, want) || strings.Count(r.err, "\n") > 24 {
			t.Errorf("coord manual %q gives %+v; want %q on one screen", word, r, want)
		}
	}
}

// TestManualChangelog: the changelog is a page whose sections are releases. It isn't searched.
func TestManualChangelog(t *testing.T) {
	for args, first := range map[string]string{
		"changelog":                              "# Changelog\n",
		"../CHANGELOG.md":                        "# Changelog\n",
		"changelog 0.11":                         "## 0.11 (",
		"changelog v0.11.0":                      "## 0.11 (",
		"CHANGELOG.md#011-commit-03dc86f3":       "## 0.11 (",
		"changelog 0.11 What you may have to do": "### What you may have to do\n",
	} {
		got, err := readManual(strings.Fields(args))
		if !strings.HasPrefix(got, first) {
			t.Errorf("coord manual %s gives %.40q (%v); want %q", args, got, err, first)
		}
	}

	if r := execute(t.Context(), "", "manual", "changelog", "0.11.99"); r.code != 3 {
		t.Errorf("coord manual changelog 0.11.99 exits with %d; want 3", r.code)
	}
	if r := execute(t.Context(), "", "manual"); !strings.Contains(r.out, "\n  changelog ") {
		t.Errorf("coord manual doesn't list the changelog:\n%s", r.out)
	}
	if r := execute(t.Context(), "", "manual", "corrected"); strings.Contains(r.err, "manual changelog") {
		t.Errorf("the search lists the changelog:\n%s", r.err)
	}
}

// TestManualMarks: the marks for generators and for the tests of the examples aren't printed.
func TestManualMarks(t *testing.T) {
	for _, p := range manualPages() {
		if page := readPage(p.path); strings.Contains(page, "<!--") || strings.Contains(page, "-->") {
			t.Errorf("coord manual %s prints a comment; give it one line of its own", p.name)
		}
	}

	r := execute(t.Context(), "", "manual", "cli", "coord-get")
	if !strings.Contains(r.out, "\n```sh\ncoord get ") || strings.Contains(r.out, "no-run") {
		t.Errorf("coord manual cli coord-get gives %+v; want an example without its mark", r)
	}
}

func TestSection(t *testing.T) {
	const first, last = "## What's `x`?\n```sh\n# a comment\n```\n### Below\ntext\n", "## Last\nend\n"
	const page = "# Title\n\n" + first + "\n" + last
	for anchor, want := range map[string]string{"whats-x": first, "below": "### Below\ntext\n", "last": last, "title": page} {
		if got, _ := section(page, anchor); got != want {
			t.Errorf("the section %s is %q; want %q", anchor, got, want)
		}
	}
	if got, _ := section(page+"## Last\nagain\n", "last-1"); got != "## Last\nagain\n" {
		t.Errorf("the second section with the same heading is %q", got)
	}
	if got, others := section(page, "a-comment"); got != "" || !slices.Equal(others, []string{"whats-x", "last"}) {
		t.Errorf("a comment in a block gives the section %q, and the others %q", got, others)
	}
}
