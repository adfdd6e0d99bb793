package cli

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	changelog "github.com/coord-kv/coord"
	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/cli/command"
)

func newManual(stdio command.Stdio) *cobra.Command {
	return &cobra.Command{
		Use:   "manual [PAGE [SECTION] | WORD...]",
		Short: "Print a page of the manual, or search it",
		Long: `Print a page of this release's manual, or one section of it, as Markdown. Without PAGE, list the pages. The pages are
part of the program, so this needs no cluster and no network.

PAGE needs no folder. If the guide and the reference both have it, you get the guide, unless only the reference has
SECTION. PAGE may also be a title, the target of a link in a page, or the runbook_url of an alert.
In the changelog, SECTION may be the number of a release.

A typo in PAGE is forgiven. Other words are a search, which may be a whole question: the command lists the ten sections
that match best, and exits with 3. The search leaves out the changelog. Put -- before a question that has a flag.

For a browser, with pictures and a search, the packages install the manual as /usr/share/doc/coord/manual/index.html.`,
		Example: "  coord manual\n  coord manual locks | less\n  coord manual reference/locks\n  coord manual runbooks CoordNoLeader\n  coord manual errors stale_token\n  coord manual changelog 0.11\n  coord manual how do I restore a backup",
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

// readManual returns the text that the arguments of coord manual select.
func readManual(args []string) (string, error) {
	if len(args) == 0 {
		return listPages(manualPages()), nil
	}
	if pages := pagesInFolder(args[0]); len(args) == 1 && len(pages) > 0 {
		return listPages(pages), nil
	}

	file, anchor, _ := strings.Cut(args[0], "#")
	file, _, _ = strings.Cut(file, "?") // the site's search adds a query to its links
	name, rest := path.Base(pagePath(file)), strings.Fields(anchor+" "+strings.Join(args[1:], " "))

	// A word may name several pages and begin the title of another, so the section decides.
	var named []place
	for _, page := range pagesNamed(file) {
		named = append(named, place{page, rest})
	}
	for _, p := range slices.Concat(named, placesByTitle(append([]string{file}, rest...))) {
		if text := p.text(); text != "" {
			return text, nil
		}
	}

	if len(named) > 0 {
		return "", noSection(named)
	}
	if meant := misspeltPage(name); meant != "" {
		return readManual(append([]string{meant}, rest...))
	}
	return "", noPage(args) // the first word may be in a title by chance
}

// noSection returns the error for a section that none of the pages with a name has.
func noSection(named []place) error {
	var why []string
	for _, p := range named {
		_, others := section(readPage(p.page), p.anchor())
		why = append(why, p.page+" has "+strings.Join(others, ", "))
	}
	first := named[0]
	if list := listMatches(append([]string{path.Base(first.page)}, first.section...)); list != "" {
		why = append(why, list)
	}
	return &command.Error{
		Code: command.ExitNotFound, Err: fmt.Errorf("the page %s has no section %q", first.page, first.anchor()),
		Why: strings.Join(why, "\n"), Next: "coord manual " + first.page,
	}
}

// place is a page, or a section of it. Neither has to exist.
type place struct {
	page    string   // its path
	section []string // the words of its heading or anchor
}

func (p place) anchor() string { return slug(strings.Join(p.section, " ")) }

// text is empty if the manual has no such place.
func (p place) text() string {
	page := readPage(p.page)
	if p.page == changelogPage {
		page, p.section = cutRelease(page, p.section)
	}
	if p.anchor() != "" {
		page, _ = section(page, p.anchor())
	}
	return withFolders(page, path.Dir(p.page))
}

var linkInFolder = lazy.Regexp(`\]\(([\w-]+\.md)`)

// withFolders names the folder in links that stay in it. Otherwise a reader who passes such a link
// to the command could get the page with that name in another folder.
func withFolders(text, folder string) string {
	if folder == "." {
		return text
	}
	return linkInFolder().ReplaceAllString(text, "](../"+folder+"/$1")
}

const changelogPage = "changelog"

// releaseNumber matches 1.2, v1.2 and 1.2.0, which the changelog all calls 1.2, and 1.2.1.
var releaseNumber = lazy.Regexp(`^v?(\d+\.\d+(?:\.[1-9]\d*)?)(?:\.0)?$`)

// cutRelease narrows the changelog to the release that the first word names, if it names one. The
// anchor of a release wouldn't do, because it ends in a date or a commit.
func cutRelease(page string, words []string) (text string, rest []string) {
	if len(words) == 0 || !releaseNumber().MatchString(words[0]) {
		return page, words
	}

	start := releaseNumber().ReplaceAllString(words[0], "## $1 ")
	for _, p := range passages(page) {
		if strings.HasPrefix(p.text, start) {
			text, _ = section(page, p.anchor)
		}
	}
	return text, words[1:]
}

// readPage returns a page without the marks for its generators and tests, or an empty text if there
// is no such page.
func readPage(page string) string {
	if page == changelogPage {
		return changelog.Text
	}
	source, _ := docs.Pages.ReadFile(page + ".md")

	var text strings.Builder
	text.Grow(len(source))
	afterComment := false
	for line := range strings.Lines(string(source)) {
		isComment := strings.HasPrefix(line, "<!--") // each comment has a line of its own
		isExtraGap := afterComment && line == "\n" && strings.HasSuffix(text.String(), "\n\n")
		afterComment = isComment

		switch {
		case isComment || isExtraGap:
		case strings.Contains(line, "```"): // the pattern is slow, and a search reads every page
			text.WriteString(testMark().ReplaceAllString(line, "$1"))
		default:
			text.WriteString(line)
		}
	}
	return text.String()
}

// testMark matches the first line of a code block with words after its language, which are for the tests of the examples.
var testMark = lazy.Regexp("(?m)^( *```\\w+) .*$")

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
		title := strings.TrimLeft(line, "#")
		if depth := len(line) - len(title); depth > 0 && strings.HasPrefix(title, " ") && !inBlock {
			anchor := slug(title)
			seen[anchor]++
			if n := seen[anchor]; n > 1 {
				anchor = fmt.Sprintf("%s-%d", anchor, n-1)
			}
			all = append(all, passage{depth: depth, anchor: anchor})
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

var notInAnchor = lazy.Regexp(`[^\w\- ]`)

// slug returns the anchor of a heading, as GitHub and mdBook generate it.
func slug(heading string) string {
	return strings.ReplaceAll(notInAnchor().ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), ""), " ", "-")
}
