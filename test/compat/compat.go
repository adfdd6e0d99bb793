// Package compat has the rule for incompatible changes: one passes if a step in the changelog names
// it. .ci/compat applies the rule to Go names, routes and metrics, and TestReleased in internal/cli
// to commands, flags and exit codes.
package compat

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const stepsHeading = "What you may have to do"

// Break is a removal or another incompatible change since the last release.
type Break struct {
	Change string   // what has changed, for the message
	Names  []string // what one step must name, such as "serve" and "--history-size"
}

// Check returns an error that lists the breaks which no step since lastRelease names.
func Check(changelog, lastRelease string, breaks []Break) error {
	newer, _, found := strings.Cut(changelog, "\n## "+lastRelease+" (")
	if !found {
		return fmt.Errorf("CHANGELOG.md has no section for release %s", lastRelease)
	}
	steps := codeOfSteps(newer)
	var unnamed strings.Builder
	for _, b := range breaks {
		if !slices.ContainsFunc(steps, b.isNamedIn) {
			fmt.Fprintf(&unnamed, "%s\n    a step must name `%s`\n", b.Change, strings.Join(b.Names, "` and `"))
		}
	}
	if unnamed.Len() == 0 {
		return nil
	}
	return fmt.Errorf("these changes break programs for release %s:\n\n%s\n"+
		"Undo each change, unless users gain by it. If they do, add a step below %q in\n"+
		"CHANGELOG.md: one line that has these names in backticks, and says what to use instead",
		lastRelease, &unnamed, stepsHeading)
}

// isNamedIn reports whether the code of a step has all names. "--data-dir" doesn't name "--data",
// nor "/v1/once/{id}" the route "/v1/once".
func (b Break) isNamedIn(code string) bool {
	for _, name := range b.Names {
		if !regexp.MustCompile(`(^|[^\w./-])` + regexp.QuoteMeta(name) + `($|[^\w./-])`).MatchString(code) {
			return false
		}
	}
	return true
}

var (
	heading  = regexp.MustCompile(`^#{1,3} (.*)`)
	codeSpan = regexp.MustCompile("`[^`]+`")
)

// codeOfSteps returns the text in backticks of each line of the steps and their subsections.
func codeOfSteps(changelog string) []string {
	var steps []string
	inSteps := false
	for line := range strings.SplitSeq(changelog, "\n") {
		if m := heading.FindStringSubmatch(line); m != nil {
			inSteps = m[1] == stepsHeading
		}
		if !inSteps {
			continue
		}
		if row, ok := strings.CutPrefix(line, "|"); ok {
			line, _, _ = strings.Cut(row, "|") // the other cells name what remains
		}
		steps = append(steps, strings.Join(codeSpan.FindAllString(line, -1), ""))
	}
	return steps
}
