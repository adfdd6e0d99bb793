package coord

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
)

type dnsReply struct {
	after time.Duration
	addr  string
	err   error
}

func TestLastAnswer(t *testing.T) {
	unknown, broken := &net.DNSError{IsNotFound: true}, &net.DNSError{IsTemporary: true}
	for name, x := range map[string]struct {
		reply      dnsReply
		now, later string // later is after 5 s
		expires    bool
	}{
		"new address":  {dnsReply{addr: "new"}, "new", "new", false},
		"slow":         {dnsReply{after: time.Second, addr: "new"}, "old", "new", false},
		"failure":      {dnsReply{err: broken}, "old", "old", true},
		"silence":      {dnsReply{after: time.Hour}, "old", "old", true},
		"no such name": {dnsReply{err: unknown}, "old", "old", true}, // also Go's error after a SERVFAIL
	} {
		synctest.Test(t, func(t *testing.T) {
			var reply atomic.Pointer[dnsReply]
			var running atomic.Int32
			reply.Store(&dnsReply{addr: "old"})
			n := newNameCache(func(ctx context.Context, _ string) ([]string, error) {
				if running.Add(1) > 1 {
					t.Errorf("%s: two lookups run at once", name)
				}
				defer running.Add(-1)
				r := reply.Load()
				if err := wakeup.Sleep(ctx, r.after); err != nil {
					return nil, err
				}
				return []string{r.addr}, r.err
			})
			defer n.close()
			resolve := func(after time.Duration) string {
				time.Sleep(after)
				addrs, _ := n.resolve(t.Context(), "a")
				return strings.Join(addrs, " ")
			}

			n.follow("a")
			time.Sleep(time.Hour + time.Second)
			reply.Store(&x.reply)
			began := time.Now()
			if got := resolve(0); got != x.now || time.Since(began) > lookupTime {
				t.Errorf("%s: got %q after %s, want %q within %s", name, got, time.Since(began), x.now, lookupTime)
			}
			if got := resolve(5 * time.Second); got != x.later {
				t.Errorf("%s: later got %q, want %q", name, got, x.later)
			}
			if got := resolve(maxAnswerAge); (got == "") != x.expires {
				t.Errorf("%s: in the end got %q; should it have expired: %t", name, got, x.expires)
			}
		})
	}
}

// A round waits for slow DNS until it has one address, and no longer.
func TestNoNameWaitsForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := must(newConfig([]Option{WithEndpoints("silent", "slow"), WithProxy(nil)}))(t).finder
		defer f.names.close()
		f.learn([]string{"silent.learned"})
		f.names.lookup = func(ctx context.Context, host string) ([]string, error) {
			if host == "slow" {
				return []string{"192.0.2.1"}, wakeup.Sleep(ctx, 5*time.Second)
			}
			return nil, wakeup.Sleep(ctx, time.Hour)
		}

		for _, want := range []time.Duration{5 * time.Second, lookupTime} {
			began := time.Now()
			all := f.round(t.Context(), "")
			if !slices.ContainsFunc(all, func(x target) bool { return x.err == nil }) || time.Since(began) != want {
				t.Errorf("got %+v after %s, want an address after %s", all, time.Since(began), want)
			}
		}
	})
}
