package doctest

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// shownProgram matches a link to a program that ends its paragraph, and the block after it.
var shownProgram = regexp.MustCompile(`(?s)(\]\(\.\./(examples/[\w/.]+)\):\n\n` + "```\\w+\n).*?```")

// TestShownPrograms: the guides show the programs that CI runs. The pages have copies, because
// they are also read in the repository and in a terminal, where nothing can include a file.
func TestShownPrograms(t *testing.T) {
	shown := map[string]bool{}
	for _, page := range pages(t, userPages...) {
		old := readPage(t, page)
		current := shownProgram.ReplaceAllStringFunc(old, func(block string) string {
			parts := shownProgram.FindStringSubmatch(block)
			shown[parts[2]] = true
			return parts[1] + readPage(t, root+"/docs/"+parts[2]) + "```"
		})

		if current == old {
			continue
		}
		if !*update {
			t.Errorf("%s differs from docs/examples; run tools/generate", page)
		} else if err := os.WriteFile(page, []byte(current), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	for _, file := range pages(t, "docs/examples/python/*.py", "docs/examples/node/*js") {
		if !shown[strings.TrimPrefix(file, root+"/docs/")] {
			t.Errorf("no guide shows %s", file)
		}
	}
}
