package guards

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
)

// The stored response of a key has a result for each fencing token of the first request.
func TestRetryWithOtherTokens(t *testing.T) {
	samples := []sample{
		{"POST /queues/x/items?delay=1m new", nothing},
		// The state refuses these retries, so they have another form than the first request.
		{"POST /counters/x?add=1&max=1", nothing},
		{"POST /latches/x", after("PUT /latches/x?count=1")},
	}
	for r, s := range routes {
		if r.Headers.HasKey() && slices.Contains(r.Headers.Request, "fencingToken") {
			samples = append(samples, s)
		}
	}

	for _, s := range samples {
		t.Run(s.text, func(t *testing.T) { inWorld(t, write{scene: s.scene}, s.retryWithOtherTokens) })
	}
}

func (s sample) retryWithOtherTokens(w *world) {
	for _, first := range []int{0, 2} {
		token := w.begin(fence).value
		send := func(tokens int) string {
			response, _ := w.first.http(s.text, http.Header{
				"Idempotency-Key":     {fmt.Sprint("key-", first)},
				"Coord-Fencing-Token": slices.Repeat([]string{token}, tokens),
			})
			return fmt.Sprint(response.Code, " ", response.Body)
		}

		if got := send(first); got[0] != '2' {
			w.Errorf("with %d tokens: got %s", first, got)
		}
		want := send(first)
		for _, tokens := range []int{0, 1, 5} {
			if got := send(tokens); got != want {
				w.Errorf("with %d tokens, then with %d: got %s, want %s", first, tokens, got, want)
			}
		}
	}
}
