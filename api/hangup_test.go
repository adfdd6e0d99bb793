package api

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestHangUpIsNoFailure: what fails because its client has left is no error in the log, and has no
// code that counts for the alert CoordRequestErrors.
func TestHangUpIsNoFailure(t *testing.T) {
	failure := regexp.MustCompile(`coord_requests_total\{code="(internal|no_quorum|no_leader|outcome_unknown)".*`)
	for _, test := range []struct {
		name, method, target string
		refuse               *op.Error
		counts               bool
	}{
		{name: "write", method: "PUT", target: "/v1/nodes/a"},
		{name: "read", method: "GET", target: "/v1/nodes/a", refuse: &op.Error{Code: op.NoQuorum}},
		{name: "export", method: "GET", target: "/v1/export/latches"},
		{name: "latch", method: "GET", target: "/v1/latches/a?wait=1m"},
		{name: "outage", method: "GET", target: "/v1/nodes/a", refuse: &op.Error{Code: op.NoLeader}, counts: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var log lockedBuffer
			f := newFixture(t, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
			f.must("PUT", "/v1/latches/a?count=1", "")
			f.m.tell(func() { f.m.silent, f.m.refuse = true, test.refuse })

			ctx, hangUp := context.WithCancel(t.Context())
			hangUp()
			r := httptest.NewRequestWithContext(ctx, test.method, "http://localhost"+test.target, nil)
			f.s.Handler().ServeHTTP(httptest.NewRecorder(), r)

			if got := failure.Find(f.must("GET", "/metrics", "").body); (got != nil) != test.counts {
				t.Errorf("the metrics have the failure %q; want one: %t", got, test.counts)
			}
			if got := log.String(); got != "" {
				t.Errorf("the log has %q, want nothing", got)
			}
		})
	}
}
