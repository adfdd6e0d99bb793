package watch

import "testing"

// The array of the open chunk isn't reused while a reader may have it, even if its stream is closed by then.
func TestOpenEventsOutlastTheirChunk(t *testing.T) {
	h := New(Limits{}, nil, 0, 0)
	publish(h, "/a")
	s := subscribe(t, h, everything, 0)
	p, _, _ := h.seek(s)
	s.Close()
	h.Cut()
	publish(h, "/b")
	h.Cut()
	publish(h, "/c")
	events, _ := p.events()
	want(t, events, "1 /a")
	events, _ = takeAll(t, subscribe(t, h, everything, 0))
	want(t, events, "1 /a, 2 /b, 3 /c")
}
