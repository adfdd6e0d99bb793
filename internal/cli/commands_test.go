package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/cli/command"
)

// This package imports all others of the binary.
func TestPatternsCompile(*testing.T) { lazy.CompileAll() }

// TestCommandAlone: each name in the table is that of its command, which is the same in a tree of
// its own as among all others.
func TestCommandAlone(t *testing.T) {
	var compare func(alone, among *cobra.Command)
	compare = func(alone, among *cobra.Command) {
		if got, want := alone.UsageString(), among.UsageString(); got != want {
			t.Fatalf("%s alone has\n%s\nbut among all commands\n%s", among.CommandPath(), got, want)
		}
		for i, sub := range among.Commands() {
			for _, alias := range sub.Aliases {
				if subcommand(alone, alias) != alone.Commands()[i] {
					t.Errorf("%s alone lacks the alias %s", sub.CommandPath(), alias)
				}
			}
			compare(alone.Commands()[i], sub)
		}
	}

	whole := allCommands()
	for name := range makers() {
		root, _ := newRoot(command.Stdio{}, []string{name})
		alone := subcommand(root, name)
		if alone == nil || alone.Name() != name {
			t.Errorf("the table's entry %q makes a command of another name", name)
			continue
		}
		compare(alone, subcommand(whole, name))
	}
}

func TestOnlyNamedCommandIsMade(t *testing.T) {
	for line, wantAll := range map[string]bool{
		"get /a":                       false,
		"get --help":                   false,
		"-e set get /a":                false,
		"--endpoints=set -q -v get /a": false,
		"--timeout 1s -o json get /a":  false,
		"":                             true,
		"-e get":                       true,
		"-ea get /a":                   true,
		"--help get":                   true,
		"--unknown get":                true,
		"-- get":                       true,
		"gte /a":                       true,
		"queue ls":                     true,
		"help get":                     true,
		"__complete get":               true,
	} {
		root, _ := newRoot(command.Stdio{}, strings.Fields(line))
		hasGet, hasAll := subcommand(root, "get") != nil, subcommand(root, "set") != nil
		if !hasGet || hasAll != wantAll {
			t.Errorf("coord %s: has get: %t; has the others: %t, want %t", line, hasGet, hasAll, wantAll)
		}
	}
}
