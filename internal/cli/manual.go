package cli

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/manual"
)

func newManual(stdio command.Stdio) *cobra.Command {
	return &cobra.Command{
		Use:   "manual [PAGE [SECTION] | WORD...]",
		Short: "Print a page of the manual, or search it",
		Long: `Print a page of this release's manual, or one section of it, as Markdown. Without PAGE, list the pages. The pages are
part of the program, so this needs no cluster and no network.

PAGE may also be a title, the target of a link, such as backup.md#restore-a-cluster, or the runbook_url of an alert.

If there is no such page, the command lists the sections that have all the words, and exits with 3.

For a browser, with pictures and a search, the packages install the manual as /usr/share/doc/coord/manual/index.html.`,
		Example: "  coord manual\n  coord manual locks | less\n  coord manual runbooks CoordNoLeader\n  coord manual errors stale_token\n  coord manual lost majority",
		RunE: func(_ *cobra.Command, args []string) error {
			text, err := readManual(args)
			if err != nil {
				return err
			}
			if _, err := io.WriteString(stdio.Out, text); err != nil {
				return command.Failed(err, "print the manual")
			}
			return nil
		},
	}
}

// movedText leads from the manual of earlier releases to the text that has replaced it.
var movedText = map[string]string{
	// Pages that are gone. A section has an entry only if it went to another place than its page.
	"download.md":                    "install#download-and-verify-a-release",
	"fencing.md":                     "outside-resources",
	"go-reference.md":                "go-client",
	"lab.md":                         "consistency#the-consistency-lab",
	"memory.md":                      "limits#the-memory-budget",
	"memory.md#when-memory-is-short": "troubleshooting#a-member-is-short-of-memory",
	"memory.md#why-memory-grows-while-the-data-doesnt": "troubleshooting#memory-grows-while-the-data-doesnt",
	"memory.md#after-an-upgrade-from-05":               "upgrading#skipping-a-release",
	"older-releases.md":                                "upgrading",
	"older-releases.md#old-names-of-options":           "configuration#old-names-of-options",

	// Titles, and headings after the name of a page that still exists.
	"cli-common-flags":                           "cli",
	"faq-programs":                               "faq",
	"faq-questions-that-other-pages-answer":      "faq",
	"guarantees-exact-guarantees-of-the-recipes": "guarantees",
	"guarantees-of-the-recipes":                  "guarantees",
	"python-forks-and-asyncio":                   "python#forks",
}

// readManual returns the text that the arguments of coord manual select.
func readManual(args []string) (string, error) {
	if len(args) == 0 {
		return manualContents()
	}
	file, anchor, _ := strings.Cut(args[0], "#")
	name, rest := manual.Name(file), args[1:]
	words := strings.Fields(name + " " + anchor + " " + strings.Join(rest, " "))

	oldSection := name + ".md#" + slug(anchor+" "+strings.Join(rest, " "))
	link := cmp.Or(movedText[oldSection], movedText[name+".md"], movedText[slug(strings.Join(words, " "))])
	if link != "" {
		return readManual([]string{link})
	}

	page, named := readPage(name)
	if !named {
		name, rest = pageByTitle(append([]string{file}, rest...))
		page, _ = readPage(name)
	}
	if page == "" {
		return "", noPage(args)
	}

	wanted := slug(anchor + " " + strings.Join(rest, " "))
	if wanted == "" {
		return page, nil
	}
	text, others := section(page, wanted)
	if text == "" && !named { // the first word may be in a title by chance
		return "", noPage(args)
	}
	if text == "" {
		why := "it has " + strings.Join(others, ", ")
		if matches := searchManual(words); len(matches) > 0 {
			why += "\n" + listMatches(matches)
		}
		return "", &command.Error{
			Code: command.ExitNotFound, Err: fmt.Errorf("the page %s has no section %q", name, wanted),
			Why: why, Next: "coord manual " + name,
		}
	}
	return text, nil
}

func readPage(name string) (page string, ok bool) {
	source, err := docs.Pages.ReadFile(name + ".md")

	var text strings.Builder
	text.Grow(len(source))
	for line := range strings.Lines(string(source)) {
		if strings.Contains(line, "```") { // the pattern is slow, and a search reads every page
			line = testMark.ReplaceAllString(line, "$1")
		}
		text.WriteString(line)
	}
	return text.String(), err == nil
}

// testMark matches the first line of a code block with words after its language, which are for the tests of the examples.
var testMark = regexp.MustCompile("(?m)^( *```\\w+) .*$")

// pageByTitle returns the page whose title in the contents is the first words, and the remaining words. If no title is, it returns
// the only page whose title has the first word. Otherwise the name is empty.
func pageByTitle(words []string) (name string, rest []string) {
	summary, _ := docs.Pages.ReadFile("SUMMARY.md") // embedded
	entries := contentsEntry.FindAllStringSubmatch(string(summary), -1)
	for n := len(words); n > 0; n-- {
		for _, m := range entries {
			if m[3] != "" && slug(m[2]) == slug(strings.Join(words[:n], " ")) {
				return m[3], words[n:]
			}
		}
	}
	for _, m := range entries {
		if m[3] != "" && strings.Contains("-"+slug(m[2])+"-", "-"+slug(words[0])+"-") {
			if name != "" {
				return "", nil
			}
			name = m[3]
		}
	}
	return name, words[1:]
}

// contentsEntry matches the title of a part, or the link to a page of [docs.Pages].
var contentsEntry = regexp.MustCompile(`(?m)^# (.+)\n\n- |\[(.+)\]\(([\w-]+)\.md\)$`)

// manualContents lists the pages by their parts. It leaves out a part whose pages aren't in the program.
func manualContents() (string, error) {
	summary, err := docs.Pages.ReadFile("SUMMARY.md")
	if err != nil {
		return "", err
	}
	var b strings.Builder
	part := ""
	for _, m := range contentsEntry.FindAllStringSubmatch(string(summary), -1) {
		if m[1] != "" {
			part = m[1] + ":\n"
			b.WriteString("\n")
			continue
		}
		fmt.Fprintf(&b, "%s  %-24s %s\n", part, m[3], m[2])
		part = ""
	}
	return strings.TrimSpace(b.String()) + "\n\nUse \"coord manual PAGE\" to read a page.\n", nil
}

var heading = regexp.MustCompile(`^(#+) (.+)`)

// passage is a heading with its text, up to the next heading of any depth.
type passage struct {
	depth        int
	anchor, text string
}

// passages splits a page. A repeated anchor gets a number, as on the site.
func passages(page string) (all []passage) {
	seen := map[string]int{}
	start, end := 0, 0
	inBlock := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "```") {
			inBlock = !inBlock
		}
		if m := heading.FindStringSubmatch(line); m != nil && !inBlock {
			anchor := slug(m[2])
			seen[anchor]++
			if n := seen[anchor]; n > 1 {
				anchor = fmt.Sprintf("%s-%d", anchor, n-1)
			}
			all = append(all, passage{depth: len(m[1]), anchor: anchor})
			start = end
		}

		end += len(line)
		if len(all) > 0 {
			all[len(all)-1].text = page[start:end]
		}
	}
	return all
}

// section returns the section with this anchor, including its subsections. If there is none, it
// returns the anchors of the page's main sections.
func section(page, anchor string) (text string, others []string) {
	var b strings.Builder
	level := 0
	for _, p := range passages(page) {
		if p.depth <= level {
			break
		}
		if p.anchor == anchor {
			level = p.depth
		} else if p.depth == 2 {
			others = append(others, p.anchor)
		}
		if level > 0 {
			b.WriteString(p.text)
		}
	}
	if level == 0 {
		return "", others
	}
	return strings.TrimSpace(b.String()) + "\n", nil
}

var notInAnchor = regexp.MustCompile(`[^\w\- ]`)

// slug returns the anchor of a heading, as GitHub and mdBook generate it.
func slug(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), ""), " ", "-")
}
