package bind

import (
	"net/http"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

// TestPreferred: the examples of RFC 9110, 12.5.1, and what browsers and libraries send.
func TestPreferred(t *testing.T) {
	for _, test := range []struct {
		accept []string
		want   spec.Format
	}{
		{nil, spec.JSON},
		{[]string{""}, spec.JSON},
		{[]string{"*/*"}, spec.JSON},
		{[]string{"application/*"}, spec.JSON},
		{[]string{"application/octet-stream"}, spec.Raw},
		{[]string{"Application/Octet-Stream ; Q=0.5"}, spec.Raw},
		{[]string{"application/json;q=0.1, application/octet-stream"}, spec.Raw},
		{[]string{"application/octet-stream;q=0.1, application/json"}, spec.JSON},
		{[]string{"application/octet-stream, application/json"}, spec.JSON}, // the server's choice
		{[]string{"*/*;q=0.1, application/octet-stream;q=0.9, text/plain;q=0"}, spec.Raw},
		{[]string{"application/json;q=0, */*"}, spec.Raw}, // anything but JSON
		{[]string{"application/*;q=0.2", "application/octet-stream;q=0.3"}, spec.Raw},
		{[]string{"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"}, spec.JSON},
		{[]string{"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"}, spec.JSON}, // Java's URLConnection
		{[]string{"text/html"}, spec.JSON},                                            // none that there is
		{[]string{"application/octet-stream;q=much"}, spec.Raw},
	} {
		if got := Preferred(http.Header{"Accept": test.accept}, spec.JSON, spec.Raw); got != test.want {
			t.Errorf("%q: %s, want %s", test.accept, got, test.want)
		}
	}
}
