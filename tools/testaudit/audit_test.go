package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const ordinaryTests = `package p

import (
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

func TestPlain(t *testing.T)   {}
func TestLong(t *testing.T)    { testenv.Long(t) }
func TestSampled(t *testing.T) { testenv.Sample(t) }
func TestPartly(t *testing.T)  { t.Run("long", func(t *testing.T) { testenv.Long(t) }) }
func TestDisk(t *testing.T)    { testenv.Long(t); t.Skip("needs ext4") }
func Testimony()               {}
`

const hiddenTest = `//go:build hidden

package p

func TestHidden(t *testing.T) {}
`

// TestAudit uses the real go command and the real test/testenv, whose output the tool depends on.
func TestAudit(t *testing.T) {
	size, err := os.ReadFile("../../test/testenv/size.go")
	if err != nil {
		t.Fatal(err)
	}

	t.Chdir(t.TempDir())
	write(t, "go.mod", "module github.com/coord-kv/coord\ngo 1.26\n")
	write(t, "test/testenv/size.go", string(size)+"\nconst raceDetector = false\n")
	write(t, "p/p_test.go", ordinaryTests)
	write(t, "p/hidden_test.go", hiddenTest)

	pending := strings.Join(record(t, "plain", "./...").pending(), "\n")
	if want := "./p -run=^(TestDisk|TestLong|TestPartly|TestSampled)$"; pending != want {
		t.Fatalf("after the plain tests, pending returns %q, want %q", pending, want)
	}

	all := record(t, "long", strings.Fields(pending)...)
	for _, file := range []string{"p/p_test.go", "p/hidden_test.go", "p/deleted_test.go"} {
		if err := all.declare(file); err != nil {
			t.Fatal(err)
		}
	}

	const (
		disk   = "p TestDisk: needs ext4 | the test takes long, so it needs -run, without -short\n"
		hidden = "p TestHidden: no check that passed has run this test of hidden_test.go\n"
	)
	for _, c := range []struct{ exceptions, listed, verdict string }{
		{"", disk + hidden, "failed"},
		{"machine ext4", hidden, "failed"},
		{"# a comment\r\nmachine\text4\r\nomitted ^p TestHidden:", disk, "skipped"},
		{"omitted ^p Test(Disk|Hidden):", "", "passed"},
		{"omitted", "", "failed"}, // an empty pattern would match every test
	} {
		write(t, "exceptions", c.exceptions)

		var out strings.Builder
		verdict := "passed"
		if err := all.audit(&out, "exceptions"); errors.Is(err, errMachine) {
			verdict = "skipped"
		} else if err != nil {
			verdict = "failed"
		}

		if _, listed, _ := strings.Cut(out.String(), "\n"); listed != c.listed || verdict != c.verdict {
			t.Errorf("with the exceptions %q, the audit has %s with %q, want %s with %q",
				c.exceptions, verdict, listed, c.verdict, c.listed)
		}
	}
}

func TestUnusableRecords(t *testing.T) {
	for content, want := range map[string]string{
		"":              "has no record of a test",
		`{"Action":"pa`: "unexpected EOF",
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "record.json"), content)
		if _, err := readRecords(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the record %q gives the error %v, want %q", content, err, want)
		}
	}
}

// record runs go test, and returns the results of all runs so far.
func record(t *testing.T, name string, args ...string) results {
	t.Helper()
	out, err := exec.Command("go", append([]string{"test", "-json"}, args...)...).Output()
	if err != nil {
		t.Fatalf("go test %s: %v\n%s", args, err, out)
	}
	write(t, "records/"+name+".json", string(out))

	all, err := readRecords("records")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}
