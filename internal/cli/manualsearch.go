package cli

import (
	"cmp"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/manual"
)

// maxMatches keeps the best matches, which come first, on the screen.
const maxMatches = 20

// noPage returns the error for words that name no page, and lists the sections that have them. It
// is an error even with matches, so that a script doesn't take the list for the page.
func noPage(words []string) error {
	e := &command.Error{Code: command.ExitNotFound}
	e.Err = fmt.Errorf("the manual has no page %q", strings.Join(words, " "))

	matches := searchManual(words)
	if len(matches) == 0 {
		e.Why, e.Next = "no section mentions it either", "coord manual"
		return e
	}

	e.Why = listMatches(matches)
	return e
}

func listMatches(matches []manualMatch) string {
	lines := []string{"these sections match your search:"}
	for _, m := range matches[:min(len(matches), maxMatches)] {
		lines = append(lines, "  coord manual "+m.args)
	}
	if more := len(matches) - maxMatches; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more; add another word to narrow the search", more))
	}
	return strings.Join(lines, "\n")
}

type manualMatch struct {
	args      string // of the command that prints the section
	inHeading int    // how many of the words its heading has
	inTitle   int    // how many of the others the name or title of its page has
	mentions  int    // of its rarest word
}

// searchManual returns the sections that have all the words, the best match first. The name and
// title of a page count as words of each of its sections. The changelog is left out, because its
// history would crowd out the pages that describe this release.
func searchManual(words []string) (matches []manualMatch) {
	var terms []string
	for word := range strings.FieldsSeq(strings.Join(words, " ")) {
		if term := searchable(word); term != " " {
			terms = append(terms, term)
		}
	}
	if len(terms) == 0 {
		return nil
	}

	files, _ := fs.Glob(docs.Pages, "[a-z]*.md") // the pattern is valid
	for _, file := range files {
		all := passages(readPage(manual.Name(file)))
		for _, p := range all {
			if m := p.match(manual.Name(file), all[0].anchor, terms); m.mentions > 0 {
				matches = append(matches, m)
			}
		}
	}

	slices.SortStableFunc(matches, func(a, b manualMatch) int {
		return cmp.Or(b.inHeading-a.inHeading, b.inTitle-a.inTitle, b.mentions-a.mentions)
	})
	return matches
}

// hiddenMarkup matches the target of a link, and a comment.
var hiddenMarkup = regexp.MustCompile(`\]\([^)\s]*\)|<!--.*?-->`)

func (p passage) match(page, title string, terms []string) manualMatch {
	text := searchable(page + " " + title + " " + hiddenMarkup.ReplaceAllString(p.text, " "))
	m := manualMatch{args: page, mentions: len(text)}
	if p.depth > 1 {
		m.args += " " + p.anchor
	}

	for _, term := range terms {
		m.mentions = min(m.mentions, strings.Count(text, term))
		if m.mentions == 0 {
			break
		}
		if strings.Contains(searchable(p.anchor), term) {
			m.inHeading++
		} else if strings.Contains(searchable(page+" "+title), term) {
			m.inTitle++
		}
	}
	return m
}

// searchable returns the words of a text in lower case, each after one space. A term in this form
// matches only at the start of a word: "rate" finds "rates", but not "separate".
func searchable(text string) string {
	isGap := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), isGap), " ")
}
