package version

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

var release = flag.String("release", "", "`tag` for which this commit must be ready, such as v0.12.0 or v0.12.0-rc.1")

func TestFilesAgree(t *testing.T) {
	f := files{}
	for _, name := range []string{changelogFile, chartFile, stateFile, supportFile, resolverFile, workspaceFile} {
		text, err := os.ReadFile(filepath.Join("..", "..", name))
		if err != nil {
			t.Fatal(err)
		}
		f[name] = string(text)
	}
	for _, problem := range f.problems(*release, testenv.ReleaseCommit) {
		t.Error(problem)
	}
}

func requiring(version string) string {
	return "require (\n\tgithub.com/coord-kv/coord " + version + "\n)\n"
}

// withClient returns a copy in which the resolver requires another version of coord.
func (f files) withClient(t *testing.T, old, new string) files {
	t.Helper()
	return f.with(t, resolverFile, old, new).with(t, workspaceFile, old, new)
}

// with returns a copy in which the first occurrence of a text is replaced.
func (f files) with(t *testing.T, name, old, new string) files {
	t.Helper()
	if !strings.Contains(f[name], old) {
		t.Fatalf("%s lacks %q", name, old)
	}
	changed := maps.Clone(f)
	changed[name] = strings.Replace(f[name], old, new, 1)
	return changed
}

func TestProblems(t *testing.T) {
	const byCommit = "v0.0.0-20300101000000-aaaaaaaaaaaa"
	commits := map[string]string{"0.99": strings.Repeat("9", 40), "1.1": strings.Repeat("a", 40)}
	commit := func(version string) string { return commits[version] }
	working := files{
		changelogFile: "# Changelog\n\n## 1.2 (unreleased)\n\n### New\n\n## 1.1 (commit aaaaaaa)\n\n## 1.0 (2029-01-31)\n",
		chartFile:     "apiVersion: v2\nversion: 1.2.0\n",
		stateFile: "const Newest = 3\n\n// Version 1 came with release 0.99.\nconst (\n\tBeforeChangelog = 1\n)\n\n" +
			"// Version 2 came with release 1.1.\nconst (\n\tOld = 2\n)\n\n" +
			"// Version 3 isn't released yet.\nconst (\n\t// New adds something.\n\tNew = 3\n)\n",
		supportFile:   "const (\n\tOldestRelease = \"1.1\"\n\tOldestVersion = 2\n)\n",
		resolverFile:  requiring(byCommit),
		workspaceFile: "replace github.com/coord-kv/coord " + byCommit + " => ../../..\n",
	}
	ready := working.with(t, changelogFile, "unreleased", "2030-06-30").
		with(t, stateFile, "isn't released yet", "came with release 1.2").
		withClient(t, byCommit, "v1.2.0")
	candidate := ready.withClient(t, "v1.2.0", "v1.2.0-rc.1")
	patch := ready.with(t, changelogFile, "## 1.2", "## 1.2.1 (2030-07-01)\n\n## 1.2").
		with(t, chartFile, "1.2.0", "1.2.1").
		withClient(t, "v1.2.0", "v1.2.1")
	next := ready.with(t, changelogFile, "## 1.2", "## 1.3 (unreleased)\n\n## 1.2").
		with(t, chartFile, "1.2.0", "1.3.0").
		with(t, supportFile, `"1.1"`, `"1.2"`).
		with(t, supportFile, "= 2", "= 3")

	for name, c := range map[string]struct {
		files files
		tag   string
		want  string // the beginning of the first problem; empty for none
	}{
		"unreleased work":       {files: working},
		"a release":             {files: ready, tag: "v1.2.0"},
		"a release, on a push":  {files: ready},
		"a candidate":           {files: candidate, tag: "v1.2.0-rc.1"},
		"a candidate on a push": {files: candidate},
		"a patch":               {files: patch, tag: "v1.2.1"},
		"after a release":       {files: next},

		"no tag":                   {ready, "1.2", `the tag "1.2" isn't`},
		"another tag":              {ready, "v1.3.0", changelogFile + ": the newest section is 1.2, but the tag is v1.3.0"},
		"no date":                  {working, "v1.2.0", changelogFile + `: replace "unreleased"`},
		"a wrong date":             {ready.with(t, changelogFile, "06-30", "06-31"), "", changelogFile + ": the heading"},
		"a wrong heading":          {working.with(t, changelogFile, "1.2 (unreleased)", "Next"), "", changelogFile + ": the heading"},
		"two unreleased":           {working.with(t, changelogFile, "commit aaaaaaa", "unreleased"), "", changelogFile + ": only the newest"},
		"an old chart":             {working.with(t, chartFile, "1.2.0", "1.1.0"), "", chartFile},
		"unreleased state":         {ready.with(t, stateFile, "came with release 1.2", "isn't released yet"), "", stateFile + `: write "Version 3 came`},
		"state released too early": {working.with(t, stateFile, "isn't released yet", "came with release 1.2"), "", stateFile + ": version 3 names 1.2"},
		"state of no release":      {ready.with(t, stateFile, "release 1.2", "release 1.7"), "", stateFile + ": version 3 names 1.7"},
		"state without a block":    {working.with(t, stateFile, "Newest = 3", "Newest = 4"), "", stateFile + ": Newest is 4"},
		"a feature of old state":   {working.with(t, stateFile, "New = 3", "New = 2"), "", stateFile + ": New is 2"},
		"an old window":            {next.with(t, supportFile, `"1.2"`, `"1.1"`), "", supportFile + ": OldestRelease"},
		"a window moved too early": {ready.with(t, supportFile, `"1.1"`, `"1.2"`), "", supportFile + ": OldestRelease"},
		"a window's old state":     {next.with(t, supportFile, "= 3", "= 2"), "", supportFile + ": OldestVersion"},
		"an old client":            {working.withClient(t, "aaaaaaaaaaaa", "bbbbbbbbbbbb"), "", resolverFile},
		"an unreleased client":     {working.withClient(t, byCommit, "v1.2.0"), "", resolverFile},
		"the last client":          {ready.withClient(t, "v1.2.0", byCommit), "", resolverFile},
		"a candidate's client":     {candidate, "v1.2.0", resolverFile},
		"an old workspace":         {ready.with(t, workspaceFile, "v1.2.0", byCommit), "", workspaceFile},
		"a replace":                {ready.with(t, resolverFile, ")\n", ")\nreplace a => ../..\n"), "", resolverFile + ": remove"},
	} {
		got := c.files.problems(c.tag, commit)
		if c.want == "" && len(got) != 0 {
			t.Errorf("%s: got the problems %q, want none", name, got)
		}
		if c.want != "" && (len(got) == 0 || !strings.HasPrefix(got[0], c.want)) {
			t.Errorf("%s: got the problems %q, want one that begins with %q", name, got, c.want)
		}
	}
}
