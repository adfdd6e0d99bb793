package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

var errMachine = errors.New("this machine can't run these tests")

// exceptions has the patterns of each kind. .ci/test-exceptions describes the kinds.
type exceptions map[string][]*regexp.Regexp

func readExceptions(file string) (exceptions, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	all := exceptions{}
	for i, line := range strings.Split(string(text), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}

		kind := words[0]
		if len(words) == 1 || (kind != "omitted" && kind != "machine") {
			return nil, fmt.Errorf(`%s:%d: expected "omitted PATTERN" or "machine PATTERN"`, file, i+1)
		}
		pattern, err := regexp.Compile(strings.Join(words[1:], " "))
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
		}
		all[kind] = append(all[kind], pattern)
	}
	return all, nil
}

func (e exceptions) match(kind, line string) bool {
	return slices.ContainsFunc(e[kind], func(p *regexp.Regexp) bool { return p.MatchString(line) })
}

// audit prints the tests that should have run in full, and returns an error if there are any.
func (r results) audit(w io.Writer, exceptionsFile string) error {
	allowed, err := readExceptions(exceptionsFile)
	if err != nil {
		return err
	}

	var passed, omitted int
	var unable, missing []string
	for t, reason := range r {
		switch line := fmt.Sprintf("%s %s: %s", t.dir, t.name, reason); {
		case reason == complete:
			passed++
		case allowed.match("omitted", line):
			omitted++
		case allowed.match("machine", line):
			unable = append(unable, line)
		default:
			missing = append(missing, line)
		}
	}

	fmt.Fprintf(w, "%d tests and subtests have passed, and %s omits %d\n", passed, exceptionsFile, omitted)
	switch {
	case len(missing) > 0:
		printSorted(w, missing)
		return fmt.Errorf("no check has run these tests in full; let a check of .ci/run run them, "+
			"or add them to %s", exceptionsFile)
	case len(unable) > 0:
		printSorted(w, unable)
		return errMachine
	}
	return nil
}

func printSorted(w io.Writer, lines []string) {
	slices.Sort(lines)
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
}
