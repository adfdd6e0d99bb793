package layers_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// globalGenerator matches the functions of math/rand that don't belong to a generator with a seed.
var globalGenerator = regexp.MustCompile(`\brand\.(N|Int\w*|Uint\w*|\w*Float\w*|Perm|Shuffle)[(\[].*`)

// A failed run can only be repeated if all its choices follow its seed.
func TestChoicesFollowTheSeed(t *testing.T) {
	choosesSeed := regexp.MustCompile(`// chooses the seed$`)
	for _, dir := range []string{"check", "sick", "sim", "whole", "workload"} {
		files, err := filepath.Glob(filepath.Join("..", dir, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("found %d files in test/%s: %v", len(files), dir, err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, use := range globalGenerator.FindAll(source, -1) {
				if !choosesSeed.Match(use) {
					t.Errorf("%s uses the global generator, want that of the run: %s", file, use)
				}
			}
		}
	}
}
