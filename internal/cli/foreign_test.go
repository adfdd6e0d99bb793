package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// If a proxy answers for itself, the command says so, and doesn't blame the cluster.
func TestProxyAnswersItself(t *testing.T) {
	testenv.Long(t)
	for _, status := range []int{http.StatusNotFound, http.StatusServiceUnavailable} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer proxy.Close()
		for _, line := range []string{"get /a", "lock a -- true"} {
			r := execute(t.Context(), "", strings.Fields("-e "+proxy.URL+" --timeout 1s "+line)...)
			if !strings.Contains(r.err, http.StatusText(status)) || !strings.Contains(r.err, "prefix") || strings.Contains(r.err, "no_quorum") {
				t.Errorf("coord %s with the answer %d prints %q; want that answer and the advice about a prefix, without no_quorum", line, status, r.err)
			}
		}
	}
}
