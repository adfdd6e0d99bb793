package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
)

func TestManyLeasesRefused(t *testing.T) {
	const secret = "AAAAAAAAAAAAAAAAAAAAAA"
	f := newFixture(t, func(c *Config) { c.Limits.RequestTimeout, c.Limits.PipelinedRequests = 300*time.Millisecond, 3 })
	open := func() { f.must("POST", "/v1/leases", `{"secret":"`+secret+`"}`) }
	renew := func(leases, status int, text string) {
		t.Helper()
		in := spec.LeaseSecrets{Leases: map[string]string{}}
		for i := range leases {
			in.Leases[fmt.Sprintf("s-%x", i+1)] = secret
		}
		body, _ := json.Marshal(in)
		if r := f.send("PUT", "/v1/leases/keepalive", string(body)); r.StatusCode != status || !strings.Contains(string(r.body), text) {
			t.Errorf("%d leases: %s %s; want %d with %q", leases, r.Status, r.body, status, text)
		}
	}
	open()
	f.m.tell(func() { f.m.lagging = true })
	open()
	renew(2, http.StatusGatewayTimeout, "timeout") // the new lease must not count as ended
	f.m.tell(func() { f.m.lagging = false })
	renew(2, http.StatusOK, `"ended":[]`)
	renew(spec.MaxLeaseSecrets, http.StatusOK, `"ended":["s-3",`)
	renew(spec.MaxLeaseSecrets+1, http.StatusBadRequest, "at most 1000")

	f.m.tell(func() { f.m.unproven = true })
	renew(2, http.StatusGatewayTimeout, "timeout")
	renew(2, http.StatusTooManyRequests, "share") // the first two still wait in the member
}
