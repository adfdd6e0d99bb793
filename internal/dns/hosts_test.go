package dns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// A host keeps its addresses while the resolver fails, and loses them if the name no longer exists.
func TestLookupFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h hosts
		for _, step := range []struct {
			after time.Duration
			addr  string
			err   error
			want  string
		}{
			{0, "10.0.0.1", nil, "[10.0.0.1]"},
			{hostTime, "", &net.DNSError{IsTemporary: true}, "[10.0.0.1]"},
			{hostTime, "", context.DeadlineExceeded, "[10.0.0.1]"},
			{retryTime, "10.0.0.2", nil, "[10.0.0.2]"},
			{retryTime, "10.0.0.3", nil, "[10.0.0.2]"},
			{hostTime, "", &net.DNSError{IsNotFound: true}, "[]"},
		} {
			time.Sleep(step.after)
			h.lookup = func(context.Context, string, string) ([]netip.Addr, error) {
				if step.err != nil {
					return nil, step.err
				}
				return []netip.Addr{netip.MustParseAddr(step.addr)}, nil
			}
			e := h.ask("backend.example.com")
			<-e.done
			if fmt.Sprint(e.now()) != step.want {
				t.Errorf("%+v: the addresses are %v", step, e.now())
			}
		}
	})
}

func TestSlowLookupIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hosts{lookup: func(ctx context.Context, _, _ string) ([]netip.Addr, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		ctx, cancel := context.WithTimeout(t.Context(), lookupWait)
		defer cancel()

		e := h.ask("backend.example.com")
		if addrs, known := e.addresses(ctx); known {
			t.Errorf("before the resolver's answer, the addresses are known to be %v", addrs)
		}
		<-e.done
	})
}
