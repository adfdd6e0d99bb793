package cli

import (
	"cmp"
	"strings"

	"github.com/coord-kv/coord/docs"
	"github.com/coord-kv/coord/internal/protocol/manual"
)

// readMoved returns the table of docs/moved.txt: the new link for each old link or title.
func readMoved() map[string]string {
	table, _ := docs.Pages.ReadFile("moved.txt") // embedded

	moved := map[string]string{}
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) == 2 && line[0] != '#' {
			moved[fields[0]] = fields[1]
		}
	}
	return moved
}

// follow returns the place to which the text has moved, or else p.
func (p place) follow(moved map[string]string) place {
	file := p.page + ".md"
	if link := cmp.Or(moved[file+"#"+p.anchor()], moved[file]); link != "" {
		return linkedPlace(link)
	}
	return p
}

func linkedPlace(link string) place {
	file, anchor, _ := strings.Cut(link, "#")
	return place{manual.Name(file), strings.Fields(anchor)}
}

// placesByTitle returns what the words may name, the likeliest first. The first words are a title
// or a name, in the singular or plural, and the others a section. The last resort is the only page
// whose title has the first word.
func placesByTitle(words []string, moved map[string]string) (places []place) {
	titles := pageTitles()

	for n := len(words); n > 0; n-- {
		typed := slug(strings.Join(words[:n], " "))
		if link := moved[typed]; link != "" {
			places = append(places, place{manual.Name(link), words[n:]})
		}
		for _, t := range titles {
			if one := singular(typed); one == singular(t.page) || one == singular(t.slug) {
				places = append(places, place{t.page, words[n:]})
			}
		}
	}

	var withWord []place
	for _, t := range titles {
		if strings.Contains("-"+t.slug+"-", "-"+slug(words[0])+"-") {
			withWord = append(withWord, place{t.page, words[1:]})
		}
	}
	if len(withWord) == 1 {
		places = append(places, withWord[0])
	}
	return places
}

type pageTitle struct{ page, slug string }

func pageTitles() (titles []pageTitle) {
	summary, _ := docs.Pages.ReadFile("SUMMARY.md") // embedded
	for _, m := range contentsEntry.FindAllStringSubmatch(string(summary), -1) {
		if m[3] != "" {
			titles = append(titles, pageTitle{manual.Name(m[3]), slug(m[2])})
		}
	}
	return titles
}
