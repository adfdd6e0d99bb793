package cli

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/cli/command"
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

// searchedSection is a passage of the manual. Its texts have the form that searchable returns.
type searchedSection struct {
	args                 string // of the command that prints it
	title, heading, text string // the title includes the page's name
	score                float64
}

var linkTarget = lazy.Regexp(`\]\([^)\s]*\)`)

// searchedSections leaves out the changelog, because its history would crowd out the pages that
// describe this release. Its callers share the result, and must not change it.
var searchedSections = sync.OnceValue(func() (sections []searchedSection) {
	for _, page := range manualPages() {
		if page.path == changelogPage {
			continue
		}
		all := passages(readPage(page.path))
		for _, p := range all {
			s := searchedSection{
				args:    page.name,
				title:   searchable(manual.Name(page.path) + " " + all[0].anchor),
				heading: searchable(p.anchor),
				text:    searchable(linkTarget().ReplaceAllString(p.text, " ")),
			}
			if p.depth > 1 {
				s.args += " " + p.anchor
			}
			sections = append(sections, s)
		}
	}
	return sections
})

// frequency counts a term in the section. A mention counts less in a long text, but a heading names
// the subject however long its text is.
func (s searchedSection) frequency(term string) float64 {
	const lengthWeight, usualBytes = 0.3, 700

	n := float64(strings.Count(s.text, term)) / (1 - lengthWeight + lengthWeight*float64(len(s.text))/usualBytes)
	if strings.Contains(s.title, term) {
		n++
	}
	if strings.Contains(s.heading, term) {
		n += 3
	}
	return n
}

// searchManual returns the sections that have any of the words, ranked by BM25. A section needn't
// have all words, because people type questions, and the manual may use a synonym for one word.
func searchManual(words []string) []searchedSection {
	const saturation = 3 // with the usual 1.2, a mention in passing counts almost like a heading

	sections := slices.Clone(searchedSections())
	frequencies := make([]float64, len(sections))
	weights := searchTerms(words)
	for _, term := range slices.Sorted(maps.Keys(weights)) { // the order of a sum can decide a tie
		found := 0.0
		for i, s := range sections {
			frequencies[i] = s.frequency(term)
			if frequencies[i] > 0 {
				found++
			}
		}

		rarity := math.Log((float64(len(sections)) + 2) / (found + 1))
		for i, n := range frequencies {
			sections[i].score += weights[term] * rarity * n / (n + saturation)
		}
	}

	sections = slices.DeleteFunc(sections, func(s searchedSection) bool { return s.score == 0 })
	slices.SortStableFunc(sections, func(a, b searchedSection) int { return cmp.Compare(b.score, a.score) })
	return sections
}

var (
	// questionWord matches words that say little about the subject. The manual seldom has them, so
	// they would otherwise count as much as the name of an option.
	questionWord = lazy.Regexp(`^(how|why|what|which|where|do|does|should|i|me|my|we|our)$`)

	// wordEnding lets "rename" find "renaming".
	wordEnding = lazy.Regexp(`^(.{4,})(ing|ed|e|y)$`)
)

// searchTerms returns the stem of each word and each pair of neighbours, with their weights. The
// pairs favour a section that has a name such as max-data, or a pasted message, as it was typed.
func searchTerms(words []string) map[string]float64 {
	weights := map[string]float64{}
	previous := ""
	for word := range strings.FieldsSeq(searchable(strings.Join(words, " "))) {
		if questionWord().MatchString(word) {
			weights[" "+word+" "], previous = 0.1, ""
			continue
		}

		stem := " " + word
		if len(word) > 3 { // "tls" and "dns" are no plurals
			stem = " " + wordEnding().ReplaceAllString(singular(word), "$1")
		}

		weights[stem] = 1
		if previous != "" {
			weights[" "+previous+stem] = 0.3
		}
		previous = word
	}
	return weights
}

// searchable returns the words of a text in lower case, each between spaces. A term begins with a
// space, so it matches only at the start of a word: "rate" finds "rates", but not "separate".
func searchable(text string) string {
	isGap := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), isGap), " ") + " "
}
