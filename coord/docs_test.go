package coord_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Every Go block in the client's documentation is also in the examples. Package doctest runs the blocks that are whole
// programs.
func TestTour(t *testing.T) {
	pages := ""
	for _, name := range []string{
		"go-client.md", "test-your-program.md", "locks.md", "elections.md", "cron.md", "outside-resources.md",
		"queues.md", "barriers.md", "../README.md",
	} {
		text, err := os.ReadFile("../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		pages += string(text)
	}
	files, err := filepath.Glob("*/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	examples := ""
	for _, name := range append(files, "example_test.go") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		examples += string(text)
	}
	blocks := strings.Split(pages, "\n```go\n")[1:]
	if len(blocks) < 10 {
		t.Errorf("the pages have %d blocks of Go", len(blocks))
	}
	for _, b := range blocks {
		code, _, _ := strings.Cut(b, "```")
		if !strings.HasPrefix(code, "package main\n") && !strings.Contains(examples, "\n"+code) {
			t.Errorf("this is in no example:\n%s", code)
		}
	}
}
