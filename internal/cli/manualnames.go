package cli

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/suggest"
)

// pageOfWord has the words that would otherwise select no page, or a wrong one.
var pageOfWord = map[string]string{
	"application": "app-config", "counters": "barriers", "for": "runbooks", "groups": "barriers", "jobs": "cron",
	"nodejs": "node", "nodes": "concepts", "service": "discovery", "share": "teams",
}

// placesByTitle returns what the words may name, the likeliest first. The first words are a title
// or a name, in the singular or plural, and the others a section. The last resort is the only page
// whose title has the first word, or else the only one whose topics have it.
func placesByTitle(words []string) (places []place) {
	const maxTitleWords = 20 // without it, the time would grow with the square of a pasted text
	titles := pageTitles()

	for n := min(len(words), maxTitleWords); n > 0; n-- {
		typed := slug(strings.Join(words[:n], " "))
		if page := cmp.Or(pageOfWord[typed], pageOfWord[singular(typed)]); page != "" {
			places = append(places, place{page, words[n:]})
		}
		for _, t := range titles {
			if one := singulars(typed); one == singulars(t.page) || one == singulars(t.slug) || typed == t.slug+t.topics {
				places = append(places, place{t.page, words[n:]})
			}
		}
	}

	var inTitle, inTopics []place
	word := "-" + slug(words[0]) + "-"
	for _, t := range titles {
		switch {
		case strings.Contains("-"+t.slug+"-", word):
			inTitle = append(inTitle, place{t.page, words[1:]})
		case strings.Contains(t.topics+"-", word):
			inTopics = append(inTopics, place{t.page, words[1:]})
		}
	}
	if len(inTitle) == 0 {
		inTitle = inTopics
	}
	if len(inTitle) == 1 {
		places = append(places, inTitle[0])
	}
	return places
}

// misspeltPage returns the page of whose name or title the word is a typo, or "". A word that the
// manual has is no typo: whoever looks for "lacks" doesn't mean the page locks.
func misspeltPage(word string) string {
	pages := map[string]string{}
	for _, t := range pageTitles() {
		pages[t.slug] = t.page
		pages[t.page] = t.page
	}

	nearest := suggest.Nearest(word, slices.Sorted(maps.Keys(pages)))
	phrase := searchable(word)
	hasWord := func(s searchedSection) bool { return strings.Contains(s.text, phrase) }
	if nearest == "" || slices.ContainsFunc(searchedSections(), hasWord) {
		return ""
	}
	return pages[nearest]
}

// singulars returns a slug with each word in the singular.
func singulars(slug string) string {
	words := strings.Split(slug, "-")
	for i, word := range words {
		words[i] = singular(word)
	}
	return strings.Join(words, "-")
}

// pageTitle is an entry of the contents. It may list topics after a colon, as in "Locks: mutex".
type pageTitle struct {
	page, slug string
	topics     string // "", or a slug after a hyphen
}

func pageTitles() (titles []pageTitle) {
	summary, _ := docs.Pages.ReadFile("SUMMARY.md") // embedded
	for _, m := range contentsEntry().FindAllStringSubmatch(string(summary), -1) {
		if m[3] != "" {
			title, _, _ := strings.Cut(m[2], ":")
			titles = append(titles, pageTitle{manual.Name(m[3]), slug(title), slug(m[2])[len(slug(title)):]})
		}
	}
	return titles
}
