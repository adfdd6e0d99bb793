package cli

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/manual"
)

const maxMatches = 10

// noPage returns the error for words that name no page, and lists the sections that match them. It
// is an error even with matches, so that a script doesn't take the list for the page.
func noPage(words []string) error {
	e := &command.Error{Code: command.ExitNotFound}
	e.Err = fmt.Errorf("the manual has no page %q", strings.Join(words, " "))

	e.Why = listMatches(words)
	if e.Why == "" {
		e.Why, e.Next = "no section mentions it either", "coord manual"
	}
	return e
}

// listMatches returns the commands that print the best matches, or "" if there is none.
func listMatches(words []string) string {
	matches := searchManual(words)
	if len(matches) == 0 {
		return ""
	}

	list := "these sections match your search best:"
	for _, m := range matches[:min(len(matches), maxMatches)] {
		list += "\n  coord manual " + m.args
	}
	return list
}

// searchedSection is a passage of the manual, as the search sees it.
type searchedSection struct {
	args  string // of the command that prints it
	text  string // as searchable returns it
	score float64
}

var linkTarget = regexp.MustCompile(`\]\([^)\s]*\)`)

// searchedSections leaves out the changelog, because its history would crowd out the pages that
// describe this release.
func searchedSections() (sections []searchedSection) {
	files, _ := fs.Glob(docs.Pages, "[a-z]*.md") // the pattern is valid
	for _, file := range files {
		page := manual.Name(file)
		all := passages(readPage(page))
		for _, p := range all {
			args := page
			if p.depth > 1 {
				args += " " + p.anchor
			}

			// The page's name and title belong to each section. The heading counts three times.
			parts := []string{page, all[0].anchor, p.anchor, p.anchor, linkTarget.ReplaceAllString(p.text, " ")}
			sections = append(sections, searchedSection{args: args, text: searchable(strings.Join(parts, " "))})
		}
	}
	return sections
}

// searchManual returns the sections that have any of the words, ranked by BM25. A section needn't
// have all words, because people type questions, and the manual may use a synonym for one word.
func searchManual(words []string) []searchedSection {
	const saturation, lengthWeight, usualBytes = 1.2, 0.5, 700.0

	sections := searchedSections()
	counts := make([]float64, len(sections))
	for _, term := range searchTerms(words) {
		found := 0.0
		for i, s := range sections {
			counts[i] = float64(strings.Count(s.text, term))
			found += min(counts[i], 1)
		}

		rarity := math.Log(1 + (float64(len(sections))-found)/(found+1))
		for i, n := range counts {
			length := 1 - lengthWeight + lengthWeight*float64(len(sections[i].text))/usualBytes
			sections[i].score += rarity * n / (n + saturation*length)
		}
	}

	sections = slices.DeleteFunc(sections, func(s searchedSection) bool { return s.score == 0 })
	slices.SortStableFunc(sections, func(a, b searchedSection) int { return cmp.Compare(b.score, a.score) })
	return sections
}

var (
	// questionWord matches words that say nothing about the subject. The manual seldom has them, so
	// they would count as much as the name of an option.
	questionWord = regexp.MustCompile(`^(how|why|what|which|where|do|does|should|i|me|my|we|our)$`)

	// wordEnding lets "rename" find "renaming".
	wordEnding = regexp.MustCompile(`^(.{4,})(ing|ed|e|y)$`)
)

// searchTerms returns the stem of each word, and each pair of neighbours. The pairs favour a section
// that has a name such as max-data, or a pasted message, as it was typed.
func searchTerms(words []string) (terms []string) {
	previous := ""
	for word := range strings.FieldsSeq(searchable(strings.Join(words, " "))) {
		if questionWord.MatchString(word) {
			previous = ""
			continue
		}

		stem := " " + wordEnding.ReplaceAllString(singular(word), "$1")
		terms = append(terms, stem, previous+stem)
		previous = " " + word
	}

	slices.Sort(terms)
	return slices.Compact(terms)
}

// searchable returns the words of a text in lower case, each between spaces. A term that begins with
// a space matches only at the start of a word: "rate" finds "rates", but not "separate".
func searchable(text string) string {
	isGap := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), isGap), " ") + " "
}
