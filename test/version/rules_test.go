package version

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	changelogFile = "CHANGELOG.md"
	chartFile     = "deploy/chart/Chart.yaml"
	stateFile     = "internal/schema/stateversion/stateversion.go"
	supportFile   = "internal/protocol/support/support.go"
	resolverFile  = "coord/discovery/grpcresolver/go.mod"
	workspaceFile = "coord/discovery/grpcresolver/go.work"
)

// files maps the names of these files to their text.
type files map[string]string

// all returns the matches of a pattern in a text, with their groups. ^ and $ match at each line.
func all(text, pattern string) [][]string {
	return regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1)
}

// first returns the group of the first match.
func first(text, pattern string) string {
	if matches := all(text, pattern); matches != nil {
		return matches[0][1]
	}
	return "missing"
}

// section is a release in the changelog.
type section struct {
	name     string // 0.12 or 0.12.1
	minor    string // 0.12
	released bool
}

func (s section) version() string {
	if s.name == s.minor {
		return s.name + ".0"
	}
	return s.name
}

// has reports whether a tag is that of this release, or of one of its candidates.
func (s section) has(tag string) bool {
	final, _, _ := strings.Cut(tag, "-")
	return final == "v"+s.version()
}

// parseChangelog returns at least two sections, the newest first. All but the first are released.
func parseChangelog(text string) ([]section, error) {
	var sections []section
	for i, heading := range all(text, `^## .*`) {
		m := all(heading[0], `^## ((\d+\.\d+)(?:\.\d+)?) \((unreleased|commit [0-9a-f]+|(\d{4}-\d\d-\d\d))\)$`)
		if m == nil {
			return nil, fmt.Errorf(`the heading %q isn't like "## 0.12 (unreleased)" or "## 0.12 (YYYY-MM-DD)"`, heading[0])
		}
		if date := m[0][4]; date != "" {
			if _, err := time.Parse(time.DateOnly, date); err != nil {
				return nil, fmt.Errorf("the heading %q has a wrong date: %w", heading[0], err)
			}
		}
		s := section{name: m[0][1], minor: m[0][2], released: m[0][3] != "unreleased"}
		if i > 0 && !s.released {
			return nil, fmt.Errorf("only the newest section may be unreleased, not %s", s.name)
		}
		sections = append(sections, s)
	}
	if len(sections) < 2 {
		return nil, fmt.Errorf("found %d sections, want at least two", len(sections))
	}
	return sections, nil
}

// check compares the other files with the changelog.
type check struct {
	files
	sections []section
	found    []string
}

func (c *check) report(file, format string, args ...any) {
	c.found = append(c.found, file+": "+fmt.Sprintf(format, args...))
}

// problems returns what disagrees. tag is empty, unless the files must be ready for it. commit returns the hash of an earlier release.
func (f files) problems(tag string, commit func(release string) string) []string {
	if tag != "" && all(tag, `^v\d+\.\d+\.\d+(-rc\.\d+)?$`) == nil {
		return []string{fmt.Sprintf("the tag %q isn't like v0.12.0 or v0.12.0-rc.1", tag)}
	}
	sections, err := parseChangelog(f[changelogFile])
	if err != nil {
		return []string{changelogFile + ": " + err.Error()}
	}
	c := &check{files: f, sections: sections}
	newest := &sections[0]
	if tag != "" && !newest.has(tag) {
		return []string{fmt.Sprintf("%s: the newest section is %s, but the tag is %s", changelogFile, newest.name, tag)}
	}
	if tag != "" && !newest.released {
		c.report(changelogFile, `replace "unreleased" in the heading of %s with the date, as YYYY-MM-DD`, newest.name)
		newest.released = true // so that one run lists all that the release still needs
	}
	if got := first(f[chartFile], `^version: *"?([^"\s]+)`); got != newest.version() {
		c.report(chartFile, "version is %s, want %s, as in the changelog", got, newest.version())
	}
	c.window(c.stateVersions(commit))
	c.resolver(tag, commit)
	return c.found
}

// stateVersions returns the highest state version of each release that has added one.
func (c *check) stateVersions(commit func(string) string) map[string]string {
	added := map[string]string{}
	highest := "missing"
	for _, block := range all(c.files[stateFile], `^// Version (\d+) (?:came with release (\S+)|isn't released yet)\.\nconst \(\n((?s:.*?))^\)`) {
		highest = block[1]
		release := block[2]
		switch {
		case release == "" && c.sections[0].released:
			c.report(stateFile, `write "Version %s came with release %s." instead of "isn't released yet"`, highest, c.sections[0].minor)
		case release != "" && commit(release) == "" && !slices.Contains(c.sections, section{release, release, true}):
			c.report(stateFile, "version %s names %s, which hasn't been released", highest, release)
		}
		added[release] = highest
		for _, constant := range all(block[3], `^\t(\w+) += (\d+)`) {
			if constant[2] != highest {
				c.report(stateFile, "%s is %s, but stands in the block of version %s", constant[1], constant[2], highest)
			}
		}
	}
	if newest := first(c.files[stateFile], `^const Newest = (\d+)`); newest != highest {
		c.report(stateFile, `Newest is %s, but the last block with a comment such as "Version N isn't released yet." is version %s`, newest, highest)
	}
	return added
}

// window checks that the support window begins at the previous release. A patch doesn't move it.
func (c *check) window(added map[string]string) {
	earlier := slices.DeleteFunc(slices.Clone(c.sections), func(s section) bool { return s.minor == c.sections[0].minor })
	if len(earlier) == 0 {
		c.report(changelogFile, "there is no release before %s", c.sections[0].minor)
		return
	}
	previous := earlier[0].minor
	if got := first(c.files[supportFile], `OldestRelease += "(.*)"`); got != previous {
		c.report(supportFile, "OldestRelease is %s, want %s, the release before %s", got, previous, c.sections[0].minor)
	}
	want := "1"
	if i := slices.IndexFunc(earlier, func(s section) bool { return added[s.minor] != "" }); i >= 0 {
		want = added[earlier[i].minor]
	}
	if got := first(c.files[supportFile], `OldestVersion += (\d+)`); got != want {
		c.report(supportFile, "OldestVersion is %s, want %s, the state version of release %s", got, want, previous)
	}
}

// resolver checks that "go get" of the resolver alone selects the client of the newest release.
func (c *check) resolver(tag string, commit func(string) string) {
	last := c.sections[0]
	if !last.released {
		last = c.sections[1]
	}
	got := first(c.files[resolverFile], `^\s*(?:require )?github\.com/coord-kv/coord (v\S+)`)
	hash := first(got, `-\d{14}-([0-9a-f]{12})$`) // a release without a tag
	switch {
	case tag != "" && got != tag:
		c.report(resolverFile, "it requires coord %s, want %s", got, tag)
	case !last.has(got) && !strings.HasPrefix(commit(last.name), hash):
		c.report(resolverFile, "it requires coord %s, want release %s", got, last.name)
	}
	if all(c.files[resolverFile], `^replace\b`) != nil {
		c.report(resolverFile, "remove the replace directive, which Go ignores in the programs of users; go.work has one")
	}

	replaced := first(c.files[workspaceFile], `^replace github\.com/coord-kv/coord (v\S+)`)
	if replaced != got {
		c.report(workspaceFile, "it replaces coord %s, but go.mod requires %s; name one version in both", replaced, got)
	}
}
