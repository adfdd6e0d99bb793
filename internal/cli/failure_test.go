package cli

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// TestClientFailed: hints refer to the command, not to the Go client.
func TestClientFailed(t *testing.T) {
	goNames := regexp.MustCompile(`[a-z][A-Z]|\bWith|\bIfMatch|\bOrSet|\bParents\b|\bRecursive\b|\bcontext\b|\bSession\b`)
	for _, code := range op.Codes() {
		err := clientFailed(fmt.Errorf("somewhere: %w", &op.Error{Code: code, Path: "/a/b"}), "do %q", "it").(*exitError)
		if err.next == "" || goNames.MatchString(err.next) || err.code != errcode.Of(code).Exit {
			t.Errorf("%v: exit %d, next: %s", code, err.code, err.next)
		}
	}
	late := clientFailed(&op.Error{Code: op.Timeout, Detail: "not done: " + context.DeadlineExceeded.Error()}, "do it").(*exitError)
	if late.why != "timeout: not done: gave up when --timeout was over" {
		t.Errorf("out of time: %s", late.why)
	}
}

// TestOutOfTouch: a command that was paused doesn't report a failure of the service.
func TestOutOfTouch(t *testing.T) {
	if got := outOfTouch(-5 * time.Second).Error(); !regexp.MustCompile(`service could not be reached.* soon$`).MatchString(got) {
		t.Errorf("in time: %s", got)
	}
	if got := outOfTouch(time.Minute).Error(); !regexp.MustCompile(`stood still.* by now$`).MatchString(got) {
		t.Errorf("too late: %s", got)
	}
}

// TestHeldBy: the error for a busy semaphore shows the number of holders.
func TestHeldBy(t *testing.T) {
	at := time.Now().Add(time.Hour) // so that it is held for 0s
	two := &lock.HeldError{Info: &lock.Info{Holders: []coord.Contender{{Owner: "a", Token: 3, Since: at}, {Owner: "b", Token: 4, Since: at}}}}
	if got := heldBy(two); got != "is held by a for 0s, token 3, and by 1 more" {
		t.Error(got)
	}
	two.Info.Holders = two.Info.Holders[:1]
	if got := heldBy(two); got != "is held by a for 0s, token 3" {
		t.Error(got)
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
	a := &invocation{globals: &globals{timeout: time.Minute}}
	a.io.out = &out
	released := false
	h := hold{what: `lock "a"`, ctx: t.Context(), release: func(context.Context) error { released = true; return nil }}
	err = new(wrapFlags).run(t.Context(), a, s, h, []string{"echo", "ran"})
	e, ok := err.(*exitError)
	if !ok || e.code != exitLost || e.err.Error() != `lock "a" was lost before echo could start` || out.Len() > 0 || !released {
		t.Errorf("error %v, output %q, released: %t", err, &out, released)
	}
}
