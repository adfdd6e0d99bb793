package api

import (
	"bufio"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

// sendJSON returns the status and the body of the response.
func (b *bubble) sendJSON(request string, in any) string {
	body, _ := json.Marshal(in)
	conn := b.connect()
	go fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", request, len(body), body)
	return (&conversation{b: b, conn: conn, in: bufio.NewReader(conn)}).body()
}

func TestManyLeasesRefused(t *testing.T) {
	const secret = "AAAAAAAAAAAAAAAAAAAAAA"
	inBubble(t, Limits{PipelinedRequests: 3}, func(b *bubble) {
		open := func() { b.sendJSON("POST /v1/leases", map[string]string{"secret": secret}) }
		renew := func(leases int, status, text string) {
			b.Helper()
			in := spec.LeaseSecrets{Leases: map[string]string{}}
			for i := range leases {
				in.Leases[fmt.Sprintf("s-%x", i+1)] = secret
			}
			if got := b.sendJSON("PUT /v1/leases/keepalive", in); !strings.HasPrefix(got, status) || !strings.Contains(got, text) {
				b.Errorf("%d leases: %s; want %s with %q", leases, got, status, text)
			}
		}
		open()
		b.m.tell(func() { b.m.lagging = true })
		open()
		renew(2, "504", "timeout") // the new lease must not count as ended
		b.m.tell(func() { b.m.lagging = false })
		renew(2, "200", `"ended":[]`)
		renew(spec.MaxLeaseSecrets, "200", `"ended":["s-3",`)
		renew(spec.MaxLeaseSecrets+1, "400", "at most 1000")

		b.m.tell(func() { b.m.unproven = true })
		renew(2, "504", "timeout")
		renew(2, "429", "per-client limit") // the first two still wait in the member
	})
}
