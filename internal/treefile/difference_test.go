package treefile

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// TestDifferenceHidesNothing: each changed word is shown, or the bounded result says that it is cut.
func TestDifferenceHidesNothing(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		lineWords, rarity := 1<<r.IntN(10), 1<<r.IntN(9)
		var from, to strings.Builder
		var changed []string
		for i := range 500 {
			old, now := fmt.Sprintf("é%d.", i), fmt.Sprintf("é%d.", i)
			if r.IntN(rarity) == 0 {
				now = fmt.Sprintf("è%d!", i)
				changed = append(changed, old, now)
			}
			separator := " "
			if r.IntN(lineWords) == 0 {
				separator = "\n"
			}
			from.WriteString(old + separator)
			to.WriteString(now + separator)
		}

		for _, complete := range []bool{true, false} {
			lines, cut := TextDifference(from.String(), to.String(), complete)
			text := strings.Join(lines, "\n")
			if (complete && cut) || (!complete && len(lines) > 5*previewLines) {
				t.Fatalf("seed %d, complete %t: %d lines, cut %t", seed, complete, len(lines), cut)
			}
			for _, word := range changed {
				if !cut && !strings.Contains(text, word) {
					t.Fatalf("seed %d, complete %t: %s isn't in\n%s", seed, complete, word, text)
				}
			}
		}
	}
}
