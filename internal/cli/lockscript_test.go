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

func (s lockScript) failToRelease(name string, flags ...string) {
	s.Helper()
	if r := execute(s.Context(), "", append([]string{"locks", "release", name}, flags...)...); r.code == 0 {
		s.Fatalf("the release of %q has succeeded; want an error", name)
	}
}

// TestNextLockOfScript: after its session has ended, a script gets a new one, unless it would then
// go on without a lock on which it still relies.
func TestNextLockOfScript(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Setenv("COORD_TIMEOUT", slowest.String())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("COORD_TOKEN", "")
	t.Setenv("TMPDIR", t.TempDir())

	for i, c := range []struct {
		name    string
		before  func(s lockScript, a, b string)
		again   []string // unless nil, the next lock is a, with these flags
		refusal string   // part of the message; "" if the next lock gets a new session
	}{
		{name: "loop that unsets the session", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
			s.Setenv("COORD_SESSION", "")
		}},
		{name: "session of the user", again: []string{}, refusal: "session_expired", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.Setenv("COORD_LOCK_SESSION", "")
			s.loseSession()
			s.failToRelease(a)
		}},
		{name: "second slot after a lost one", again: []string{"--limit", "2"}, refusal: "was lost", before: func(s lockScript, a, _ string) {
			s.acquire(a, "--limit", "2")
			s.loseSession()
		}},
		{name: "inner loop under a lost lock", again: []string{}, refusal: "was lost", before: func(s lockScript, a, b string) {
			s.acquire(b)
			s.acquire(a)
			s.loseSession()
			s.failToRelease(a)
		}},
		{name: "one of two lost slots released", refusal: "was lost", before: func(s lockScript, a, _ string) {
			s.acquire(a, "--limit", "2")
			token := s.acquire(a, "--limit", "2")
			s.loseSession()
			s.failToRelease(a)
			s.failToRelease(a, "--token", token)
		}},
		{name: "release of another grant", refusal: "was lost", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
			s.failToRelease(a, "--token", "1")
		}},
		{name: "shared after a lost exclusive lock", again: []string{"--shared"}, refusal: "was lost", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
		}},
		{name: "loop that lets its shared lock expire", again: []string{"--shared"}, before: func(s lockScript, a, _ string) {
			s.acquire(a, "--shared")
			s.loseSession()
		}},
		{name: "late release", before: func(s lockScript, a, b string) {
			token := s.acquire(a, "--limit", "2")
			s.acquire(b)
			s.loseSession()
			s.failToRelease(b)
			s.failToRelease(a, "--token", token)
		}},
		{name: "late release without the list", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.Setenv("COORD_SESSION_LOCKS", "")
			s.loseSession()
			s.failToRelease(a)
		}},
		{name: "release during an outage", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.failToRelease(a, "--timeout", "1ns")
			s.loseSession()
		}},
		{name: "release of a broken lock", before: func(s lockScript, a, b string) {
			s.acquire(a)
			s.acquire(b)
			s.must("locks", "break", a, "-y")
			s.failToRelease(a)
			s.release(b)
		}},
		{name: "loop that lets its lock expire", again: []string{}, before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
		}},
		{name: "lost, acquired again and released", before: func(s lockScript, a, _ string) {
			s.acquire(a)
			s.loseSession()
			s.acquire(a)
			s.release(a)
		}},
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
			a, next := fmt.Sprint("a, b=", i), fmt.Sprint("next", i)
			c.before(lockScript{t}, a, fmt.Sprint("b", i))
			if c.again != nil {
				next = a
			}

			want := 0
			if c.refusal != "" {
				want = 3
			}
			r := execute(t.Context(), "", append([]string{"locks", "acquire", next}, c.again...)...)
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
