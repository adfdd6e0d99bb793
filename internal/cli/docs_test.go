package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/cli/wrapper"
)

// TestManPages: every command has a page, the first one has the exit codes, and tables stay tables.
func TestManPages(t *testing.T) {
	dir := t.TempDir()
	if r := execute(t.Context(), "", "docs", "man", dir); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	visit(allCommands(), func(c *cobra.Command) {
		name := strings.ReplaceAll(c.CommandPath(), " ", "-")
		page, err := os.ReadFile(filepath.Join(dir, name+".1"))
		switch {
		case c.IsAdditionalHelpTopicCommand():
		case err != nil:
			t.Error(err)
		case !strings.Contains(string(page), `.TH "`+strings.ToUpper(name)+`" "1"`):
			t.Errorf("the page of %s is another one's:\n%.200s", c.CommandPath(), page)
		}
		table := ".EX\nCOORD_LOCK            the name of the lock\nCOORD_FENCING_TOKEN   a number"
		if name == "coord-lock" && !strings.Contains(string(page), table) {
			t.Errorf("the table is none any more:\n%s", page)
		}
		if strings.Contains(string(page), "--cert-key") != (name == "coord") {
			t.Errorf("%s: the global flags belong on the first page, and on no other", name)
		}
		if name == "coord" && !strings.Contains(string(page), "history gone: a watch can") {
			t.Errorf("there are no exit codes:\n%s", page)
		}
	})
}

// TestReferenceHasWholeHelp: a command's section of the manual has each line of its description
// and its examples, and the meaning of each of its own flags. It links to shared flags and to the
// paragraphs on running a program instead of repeating them.
func TestReferenceHasWholeHelp(t *testing.T) {
	sharedFlags, err := readManual([]string{"cli", "shared-flags"})
	if err != nil {
		t.Fatal(err)
	}

	visit(allCommands(), func(c *cobra.Command) {
		if !c.HasParent() {
			return
		}

		text, err := readManual([]string{"cli", anchor(c)})
		if err != nil {
			t.Fatal(err)
		}
		text = strings.ReplaceAll(text, `\|`, "|")

		help := programHelp().ReplaceAllString(cmp.Or(c.Long, c.Short), "\n(#running-a-program)\n$1 is lost\n")
		help = programCodes().ReplaceAllString(help, "\n(#running-a-program)\n")
		want := strings.Split(help+"\n"+c.Example, "\n")
		own, _ := splitFlags(c)
		for _, set := range own {
			set.VisitAll(func(f *pflag.Flag) {
				if strings.Contains(sharedFlags, flagLine(f)) {
					want = append(want, "(#shared-flags)", "`--"+f.Name+"`")
				} else {
					want = append(want, "`--"+f.Name+"`: "+f.Usage)
				}
			})
		}

		for _, line := range want {
			if !strings.Contains(text, strings.TrimSpace(line)) {
				t.Errorf("the section of %s lacks %q", c.CommandPath(), line)
			}
		}
	})
}

// TestReferenceSharesProgramHelp: only "Running a program" has the paragraphs that commands share.
func TestReferenceSharesProgramHelp(t *testing.T) {
	page := execute(t.Context(), "", "docs", "markdown").out
	shared, _ := section(page, "running-a-program")

	help := strings.Trim(fmt.Sprintf(wrapper.EnvHelp, "the lock"), ":\n")
	for paragraph := range strings.SplitSeq(help, "\n\n") {
		if n := strings.Count(page, paragraph); n != 1 || !strings.Contains(shared, paragraph) {
			t.Errorf("the reference has %q %d times; want it once, in Running a program", paragraph, n)
		}
	}
}
