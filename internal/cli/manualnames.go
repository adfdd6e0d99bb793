package cli

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/suggest"
)

// pageOfWord has the words that would otherwise select no page, or a wrong one.
var pageOfWord = map[string]string{
	"application": "guide/config", "jobs": "guide/cron", "nodejs": "clients/node", "service": "guide/discovery",
}

// placesByTitle returns what the words may name, the likeliest first. The first words are a title
// or a name, perhaps after its folder, in the singular or plural. The others are a section. The
// last resort is the only page whose title has the first word, or else the only one whose topics
// have it.
func placesByTitle(words []string) (places []place) {
	const maxTitleWords = 20 // without it, the time would grow with the square of a pasted text

	for n := min(len(words), maxTitleWords); n > 0; n-- {
		typed := slug(strings.Join(words[:n], " "))
		if page := cmp.Or(pageOfWord[typed], pageOfWord[singular(typed)]); page != "" {
			places = append(places, place{page, words[n:]})
		}
		for _, p := range manualPages() {
			title, topics := p.titleSlugs()
			names := []string{path.Base(p.path), strings.ReplaceAll(p.path, "/", "-"), title, title + topics}
			if slices.ContainsFunc(names, func(name string) bool { return singulars(name) == singulars(typed) }) {
				places = append(places, place{p.path, words[n:]})
			}
		}
	}

	var inTitle, inTopics []place
	word := "-" + slug(words[0]) + "-"
	for _, p := range manualPages() {
		title, topics := p.titleSlugs()
		switch {
		case strings.Contains("-"+title+"-", word):
			inTitle = append(inTitle, place{p.path, words[1:]})
		case strings.Contains(topics+"-", word):
			inTopics = append(inTopics, place{p.path, words[1:]})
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
	for _, p := range manualPages() {
		title, _ := p.titleSlugs()
		pages[title] = p.name
		pages[path.Base(p.path)] = path.Base(p.path)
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

// titleSlugs returns the slug of a page's title, and that of its topics, which begins with a hyphen.
func (p manualPage) titleSlugs() (title, topics string) {
	title, _, _ = strings.Cut(p.title, ":")
	return slug(title), slug(p.title)[len(slug(title)):]
}
