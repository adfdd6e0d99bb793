package coord_test

import (
	"context"
	"errors"
	"go/parser"
	"go/token"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord/coordtest"
)

// Every Go block of the manual has valid syntax, and is also in the examples. Package doctest runs
// the blocks that are whole programs.
func TestTour(t *testing.T) {
	examples := readMatching(t, "example*_test.go", "*/example_test.go", "*/*/example_test.go", "../test/otel/*_test.go")
	pages := readMatching(t, "../README.md", "../docs/*.md", "../docs/*/*.md")
	blocks := strings.Split(pages, "\n```go\n")[1:]
	if len(blocks) < 30 {
		t.Errorf("the pages have %d blocks of Go, want at least 30", len(blocks))
	}

	for _, b := range blocks {
		code, _, _ := strings.Cut(b, "```")
		if strings.HasPrefix(code, "package main\n") {
			continue
		}
		if !strings.Contains(examples, "\n"+code) {
			t.Errorf("this is in no example:\n%s", code)
		}

		declarations := code
		if strings.HasPrefix(code, "\t") {
			declarations = "func _() {" + code + "}"
		}
		if _, err := parser.ParseFile(token.NewFileSet(), "", "package p;"+declarations, 0); err != nil {
			t.Errorf("%v in this block:\n%s", err, code)
		}
	}
}

// readMatching returns the joined text of the files that match the patterns.
func readMatching(t *testing.T, patterns ...string) string {
	var all strings.Builder
	for _, pattern := range patterns {
		names, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(text)
		}
	}
	return all.String()
}

// The guide's loop handles each job once, although it is stopped and started again. The test isn't
// parallel, because it reads the standard log.
func TestGuideWatchResumes(t *testing.T) {
	defer log.SetOutput(log.Writer())
	synctest.Test(t, func(t *testing.T) {
		client := coordtest.Start(t, 1, coordtest.InMemory()).Client(t)
		store(t.Context(), client, "/jobs/old", "")
		position = client.Zxid()

		for _, job := range []string{"/jobs/1", "/jobs/2"} {
			last := store(t.Context(), client, job, "").Stat.Mzxid
			time.AfterFunc(time.Second, func() { store(t.Context(), client, "/elsewhere", "") }) // for a bookmark

			var output strings.Builder
			log.SetOutput(&output)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err := followJobs(ctx, client)
			cancel()

			if !errors.Is(err, context.DeadlineExceeded) || position <= last {
				t.Errorf("followJobs ended with %v at %d; want the deadline, after %d", err, position, last)
			}
			handled := regexp.MustCompile(`/jobs\S*`).FindAllString(output.String(), -1)
			if len(handled) != 1 || handled[0] != job {
				t.Errorf("followJobs handled %v, want only %s", handled, job)
			}
		}
	})
}
