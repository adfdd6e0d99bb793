package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// lockScript is a shell that evaluates the output of coord locks acquire.
type lockScript struct{ *testing.T }

func (s lockScript) must(args ...string) string {
	s.Helper()
	r := execute(s.Context(), "", args...)
	if r.code != 0 {
		s.Fatalf("coord %s: %s", strings.Join(args, " "), r.show())
	}
	return r.out
}

// acquire returns the token.
func (s lockScript) acquire(name string, flags ...string) string {
	s.Helper()
	out := s.must(append([]string{"locks", "acquire", name, "-o", "raw"}, flags...)...)
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		s.Setenv(key, strings.Trim(value, "'"))
	}
	return os.Getenv("COORD_FENCING_TOKEN")
}

func (s lockScript) release(name string, flags ...string) {
	s.Helper()
	s.must(append([]string{"locks", "release", name}, flags...)...)
}

// loseSession ends the script's session as another client does, which its locks can't tell from an
// expiry.
func (s lockScript) loseSession() {
	s.Helper()
	s.must("sessions", "kill", os.Getenv("COORD_SESSION"))
}

// TestNextLockOfScript: the next lock gets a new session only if the script has released all locks
// of the session that has ended.
func TestNextLockOfScript(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Setenv("COORD_TIMEOUT", slowest.String())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("COORD_TOKEN", "")
	t.Setenv("TMPDIR", t.TempDir())

	for i, c := range []struct {
		name    string
		before  func(s lockScript, a, b string)
		refusal string // part of the message; "" if the next lock gets a new session
	}{
		{name: "released", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.release(a)
		}},
		{name: "both released", before: func(s lockScript, a, b string) {
			s.acquire(a)
			s.acquire(b)
			s.release(a)
			s.release(b)
		}},
		{name: "session closed by the script", before: func(s lockScript, a, b string) {
			s.acquire(a)
			s.acquire(b)
			s.must("sessions", "close")
		}},
		{name: "released in two sessions", before: func(s lockScript, a, b string) {
			s.acquire(a)
			s.acquire(b)
			s.loseSession()
			s.Setenv("COORD_SESSION", "")
			s.acquire(b)
			s.release(b)
		}},
		{name: "released locks aren't listed", before: func(s lockScript, a, b string) {
			s.acquire(a)
			for range 3 {
				s.acquire(b)
				s.release(b)
			}
			if got := os.Getenv("COORD_SESSION_LOCKS"); strings.Count(got, ",") > 1 {
				s.Errorf("COORD_SESSION_LOCKS is %q; want only the lock that is held, and the last one", got)
			}
			s.release(a)
		}},
		{name: "lost", refusal: "was lost", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
		}},
		{name: "broken", refusal: "was lost", before: func(s lockScript, a, b string) {
			s.acquire(a)
			s.acquire(b)
			s.must("locks", "break", a, "-y")
			s.release(b)
		}},
		{name: "first lost, last released", refusal: "was lost", before: func(s lockScript, a, b string) {
			s.acquire(a)
			s.acquire(b)
			s.release(b)
			s.loseSession()
		}},
		{name: "one of two slots lost", refusal: "was lost", before: func(s lockScript, a, _ string) {
			s.acquire(a, "--limit", "2")
			s.release(a, "--token", s.acquire(a, "--limit", "2"))
			s.loseSession()
		}},
		{name: "released, and the history gone", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.release(a)
			s.must("rm", "-R", "/history/locks/"+a)
		}},
		{name: "released without a temporary directory", before: func(s lockScript, a, _ string) {
			s.Setenv("TMPDIR", os.DevNull)
			s.acquire(a)
			s.release(a)
		}},
		{name: "one slot lost, and the history gone", refusal: "may have been lost", before: func(s lockScript, a, _ string) {
			s.acquire(a, "--limit", "2")
			s.release(a, "--token", s.acquire(a, "--limit", "2"))
			s.loseSession()
			s.must("rm", "-R", "/history/locks/"+a)
		}},
		{name: "released, and the token unset", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.release(a)
			s.Setenv("COORD_FENCING_TOKEN", "")
		}},
		{name: "variables unset", refusal: "COORD_SESSION_LOCKS", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
			s.Setenv("COORD_LOCK", "")
			s.Setenv("COORD_SESSION_LOCKS", "")
		}},
		{name: "too much to list", refusal: "session_expired", before: func(s lockScript, _, b string) {
			s.acquire("/" + strings.Repeat("é", 100) + strings.Repeat("/"+strings.Repeat("é", 100), 7))
			s.acquire(b)
			s.release(b)
			s.loseSession()
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, name := range []string{"COORD_SESSION", "COORD_LOCK_SESSION", "COORD_SESSION_LOCKS"} {
				t.Setenv(name, "")
			}
			c.before(lockScript{t}, fmt.Sprint("a, b=", i), fmt.Sprint("b", i))

			want := 0
			if c.refusal != "" {
				want = 3
			}
			r := execute(t.Context(), "", "locks", "acquire", fmt.Sprint("next", i))
			if r.code != want || !strings.Contains(r.err, c.refusal) {
				t.Errorf("the next acquire:\n%s\nwant the exit code %d, and %q", r.show(), want, c.refusal)
			}
		})
	}
}

func TestImportKeepsParentsOfLock(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	s := lockScript{t}
	s.must("locks", "acquire", "/app/listed/other/lock")
	s.must("create", "/app/box", "--container")

	importFile := func(flag string) {
		if r := execute(t.Context(), "listed: null\nbox: null\n", "import", "/app", "-", flag); r.code != 0 {
			t.Fatalf("the import has failed: %s", r.show())
		}
	}
	expect := func(kind string, paths ...string) {
		for _, path := range paths {
			if got := s.must("stat", path, "-o", "json"); !strings.Contains(got, kind) {
				t.Errorf("the stat of %s is %s; want the kind %s", path, got, kind)
			}
		}
	}

	importFile("--dry-run")
	expect("container", "/app/listed")

	importFile("--yes")
	expect("persistent", "/app", "/app/listed")
	expect("container", "/app/listed/other", "/app/box")
}
