package command

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
)

// TestOutOfTouch: a command that was paused doesn't report a failure of the service.
func TestOutOfTouch(t *testing.T) {
	if got := outOfTouch(-5 * time.Second).Error(); !regexp.MustCompile(`service could not be reached.* soon$`).MatchString(got) {
		t.Errorf("in time: %s", got)
	}
	if got := outOfTouch(time.Minute).Error(); !regexp.MustCompile(`stood still.* by now$`).MatchString(got) {
		t.Errorf("too late: %s", got)
	}
}

// TestTooLateToRun: a program isn't started under a session that is no longer valid, even if the loss of the lock isn't known yet.
func TestTooLateToRun(t *testing.T) {
	t.Parallel()
	cluster := coordtest.Start(t, 1, coordtest.InMemory())
	s, err := cluster.Client(t).Session(t.Context(), coord.TTL(5*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	cluster.PauseSession(s.ID())
	<-s.Context().Done()
	var out strings.Builder
	a := &Invocation{Globals: &Globals{Timeout: time.Minute}}
	a.IO.Out = &out
	released := false
	h := Hold{What: `lock "a"`, Ctx: t.Context(), Release: func(context.Context) error { released = true; return nil }}
	err = new(WrapFlags).RunProgram(t.Context(), a, s, h, []string{"echo", "ran"})
	e, ok := err.(*Error)
	if !ok || e.Code != ExitLost || e.Err.Error() != `lock "a" was lost before echo could start` || out.Len() > 0 || !released {
		t.Errorf("error %v, output %q, released: %t", err, &out, released)
	}
}
