package api

import (
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

// The fast path can't flush or hijack.
func TestFrequentRoutesDontStream(t *testing.T) {
	for _, i := range spec.All() {
		if isFrequent(i.Path) && (newRoute(i, "").lasts || i == spec.WebSocket.Info) {
			t.Errorf("%s %s needs net/http", i.Method, i.Path)
		}
	}
}
