package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

// The fast path can't flush or hijack.
func TestFrequentRoutesDontStream(t *testing.T) {
	for _, i := range spec.All() {
		fast := slices.ContainsFunc(frequent, func(prefix string) bool { return strings.HasPrefix(i.Path, prefix) })
		if fast && (new(newRoute(i, "", nil, nil)).has(lasts) || i == spec.WebSocket.Info) {
			t.Errorf("%s %s needs net/http", i.Method, i.Path)
		}
	}
}
