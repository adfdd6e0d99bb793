// Command testaudit finds the tests that CI has not run in full. It reads the records that
// .ci/record has written into DIR, which are the output of "go test -json". It trusts that they
// are those of the current source. Run it in the root of the checkout.
//
//	testaudit pending DIR            prints each package that has skipped or sampled tests, with a
//	                                 pattern of these tests for -run
//	testaudit check DIR EXCEPTIONS   fails if a test of the checkout has run nowhere in full
//
// The exit code of check is 77 if the only such tests are those that this machine can't run.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

func main() {
	err := run(os.Args[1:])
	if err == nil {
		return
	}

	fmt.Fprintln(os.Stderr, err)
	if errors.Is(err, errMachine) {
		os.Exit(77)
	}
	os.Exit(1)
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "pending":
		return printPending(args[1])
	case len(args) == 3 && args[0] == "check":
		return check(args[1], args[2])
	}
	return errors.New("usage: testaudit pending DIR, or testaudit check DIR EXCEPTIONS")
}

func printPending(dir string) error {
	all, err := readRecords(dir)
	if err != nil {
		return err
	}

	for _, line := range all.pending() {
		fmt.Println(line)
	}
	return nil
}

func check(dir, exceptionsFile string) error {
	all, err := readRecords(dir)
	if err != nil {
		return err
	}

	list := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard",
		"*_test.go", ":!*/testdata/*")
	list.Stderr = os.Stderr
	files, err := list.Output()
	if err != nil {
		return fmt.Errorf("couldn't list the test files with git: %w", err)
	}
	for file := range strings.FieldsFuncSeq(string(files), func(r rune) bool { return r == 0 }) {
		if err := all.declare(file); err != nil {
			return err
		}
	}

	return all.audit(os.Stdout, exceptionsFile)
}
