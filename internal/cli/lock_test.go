package cli

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/test/testenv"
)

// TestBusyLockNamesHolders: the error names the first holder, and counts the others.
func TestBusyLockNamesHolders(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	acquire := func(args string) (token string) {
		out := lockScript{t}.must(strings.Fields("locks acquire --ttl 1m -o raw " + args)...)
		return regexp.MustCompile(`COORD_FENCING_TOKEN='?(\d+)`).FindStringSubmatch(out)[1]
	}
	one := acquire("one --owner a")
	two := acquire("two --owner a --limit 2")
	acquire("two --owner b --limit 2")

	const held = `is held by a for [\d.]+m?s, token `
	for args, want := range map[string]string{
		"one":           held + one + `\n`,
		"two --limit 2": held + two + `, and by 1 more\n`,
	} {
		r := execute(t.Context(), "", strings.Fields("lock --try "+args+" -- true")...)
		if !regexp.MustCompile(want).MatchString(r.err) {
			t.Errorf("coord lock %s gives %s\nwant %s", args, r.show(), want)
		}
	}
}

// TestLockDoesNotWaitForItself: a command is refused exactly if the commands under which it runs
// would keep it waiting. It runs under "outer" and "inner".
func TestLockDoesNotWaitForItself(t *testing.T) {
	testenv.NeedProcesses(t)
	url := startMember(t)
	t.Setenv("COORD_ENDPOINTS", url)

	client, err := coord.Dial(t.Context(), coord.WithEndpoints(url))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	sessions := map[string]*coord.Session{}
	for _, name := range []string{"outer", "inner", "other"} {
		if sessions[name], err = client.Session(t.Context(), coord.TTL(time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("COORD_OUTER_SESSIONS", sessions["outer"].ID())
	t.Setenv("COORD_SESSION", sessions["inner"].ID())

	const busy, refused = 124, 125
	for i, c := range []struct {
		contenders string // in the order of their arrival
		flags      string
		want       int
	}{
		{"other:write", "", busy},
		{"inner:write", "", refused},
		{"other:read outer:read", "", refused},
		{"other:write", "--shared", busy},
		{"outer:write", "--shared", refused},
		{"outer:read", "--shared", 0},
		{"outer:read other:write", "--shared", refused},
		{"outer:slot other:slot", "--limit 2", busy},
		{"outer:slot inner:slot", "--limit 2", refused},
	} {
		name := fmt.Sprint("job", i)
		for contender := range strings.FieldsSeq(c.contenders) {
			who, mode, _ := strings.Cut(contender, ":")
			holdOrWait(t, sessions[who], name, mode)
		}

		r := execute(t.Context(), "", strings.Fields("lock --try "+name+" "+c.flags+" -- true")...)
		if r.code != c.want || strings.Contains(r.err, "wait for itself") != (c.want == refused) {
			t.Errorf("coord lock %s after %s gives %s\nwant exit %d", c.flags, c.contenders, r.show(), c.want)
		}
	}
}

// holdOrWait returns once the session holds the lock or is in its wait queue.
func holdOrWait(t *testing.T, s *coord.Session, name, mode string) {
	t.Helper()
	arrived := make(chan error, 2)
	waits := sync.OnceFunc(func() { arrived <- nil })
	onWait := lock.OnWait(func(int) { waits() })

	m := lock.New(s, name, onWait)
	switch mode {
	case "read":
		m = lock.NewRW(s, name, onWait).Reader()
	case "slot":
		m = lock.NewSemaphore(s, name, 2, onWait)
	}

	go func() {
		_, err := m.Lock(t.Context())
		arrived <- err
	}()
	if err := <-arrived; err != nil {
		t.Fatalf("asking for the lock %s: %v", name, err)
	}
}
