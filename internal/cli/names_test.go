package cli

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// TestNames: all commands follow the rule of names.go, and no spelling leads to two of them.
func TestNames(t *testing.T) {
	root := allCommands()
	visit(root, func(c *cobra.Command) {
		if c == root {
			return
		}
		spellings := append([]string{c.Name()}, c.Aliases...)
		if slices.Contains([]string{"list", "remove", "delete"}, c.Name()) {
			t.Errorf("%s: the verbs are ls and rm", c.CommandPath())
		}
		if slices.Contains(spellings, "ls") {
			spellings = append(spellings, "list")
		}
		if slices.Contains(spellings, "rm") {
			spellings = append(spellings, "remove", "delete")
		}
		if subcommand(c, "ls") != nil && c.Name() != "config" { // which has no plural
			if one := singular(c.Name()); one == c.Name() {
				t.Errorf("%s has ls, and isn't a plural", c.CommandPath())
			} else if managedBy[one] == "" {
				spellings = append(spellings, one)
			}
		}
		for _, word := range spellings {
			if subcommand(c.Parent(), word) != c {
				t.Errorf("%q doesn't lead to %s", word, c.CommandPath())
			}
		}
	})
}

// TestShownNames: the manual, which includes every help text, uses no alias.
func TestShownNames(t *testing.T) {
	root := allCommands()
	pages := []string{"../../README.md"}
	for _, p := range manualPages() {
		if p.path != changelogPage {
			pages = append(pages, "../../docs/"+p.path+".md")
		}
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		prose := strings.ReplaceAll(string(text), "kubectl -n coord", "kubectl") // a namespace
		for _, m := range regexp.MustCompile(`\bcoord((?: [a-z-]+)+)`).FindAllStringSubmatch(prose, -1) {
			c := root
			for word := range strings.FieldsSeq(m[1]) {
				c = subcommand(c, word)
				if c == nil {
					break
				}
				if c.Name() != word {
					t.Errorf("%s has %q: write %s", page, m[0], c.CommandPath())
				}
			}
		}
	}
}

// TestGroups: the help of the root shows each visible command once.
func TestGroups(t *testing.T) {
	help := execute(t.Context(), "", "--help").out
	for _, c := range allCommands().Commands() {
		if n := strings.Count(help, "\n  "+c.Name()+" "); !c.Hidden && n != 1 {
			t.Errorf("the help shows %s %d times: see rootGroups", c.Name(), n)
		}
	}
}

// TestSuggestNoun: a verb after a command that runs a program leads to the noun, and never to running a name.
func TestSuggestNoun(t *testing.T) {
	root := allCommands()
	for name, noun := range managedBy {
		for _, c := range subcommand(root, noun).Commands() {
			for _, verb := range append([]string{c.Name()}, c.Aliases...) {
				for _, rest := range []string{"", " nightly", " nightly -y"} {
					r := execute(t.Context(), "", strings.Fields(name+" "+verb+rest)...)
					if want := "next: coord " + noun + " " + verb + rest + "\n"; r.code != command.ExitWrapper || !strings.HasSuffix(r.err, want) {
						t.Errorf("coord %s %s%s: %+v", name, verb, rest, r)
					}
				}
			}
		}
	}
}

// TestServeHelp: the options are in groups, from the common ones to the one that may lose data.
func TestServeHelp(t *testing.T) {
	help := execute(t.Context(), "", "serve", "--help").out
	rest := help
	for _, want := range []string{"\nThe member:\n      --config ", " --data-dir ", "\nTLS:\n", " --event-history-size ", "\nRecovery:\n", " --accept-cut-tail "} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("coord serve --help lacks %q, or has it too early:\n%s", want, help)
		}
	}
}
