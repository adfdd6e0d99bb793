package core

import "slices"

// window has the value of a measurement in each of the latest ticks: those of 20 election timeouts, 10 s by default.
//
// It tells a fault from a hiccup by the time that both take in total. So it doesn't matter whether a fault is steady or comes in
// bursts. An average would make one long hiccup look like a fault, and a few samples would miss the bursts.
type window struct {
	ring   []uint64
	next   int      // position of the oldest value in ring
	sorted []uint64 // the same values
}

// Parts of a window in percent.
const (
	// A member that leads is slow if it has been so for lastingPart. As a successor it already counts as slow after recentPart. So if all
	// members are slow alike, no leader finds a faster one just because that one's fault began later or was a little shorter.
	lastingPart = 25
	recentPart  = 12

	// A condition begins at conditionPart, and ends below recentPart.
	conditionPart = 30

	// One pause of the process counts for at most this part, however long it was.
	maxPausePart = 10
)

func newWindow(electionTicks int) window {
	return window{ring: make([]uint64, 20*electionTicks), sorted: make([]uint64, 20*electionTicks)}
}

// add records the value of this tick. It also stands for the ticks that a pause has skipped.
func (w *window) add(v uint64, skipped int) {
	for range min(1+skipped, w.ticks(maxPausePart)) {
		if old := w.ring[w.next]; old != v {
			i, _ := slices.BinarySearch(w.sorted, old)
			w.sorted = slices.Delete(w.sorted, i, i+1)
			i, _ = slices.BinarySearch(w.sorted, v)
			w.sorted = slices.Insert(w.sorted, i, v)
		}
		w.ring[w.next] = v
		w.next = (w.next + 1) % len(w.ring)
	}
}

// reached returns the highest value that the measurement had or exceeded during that part of the window.
func (w *window) reached(part int) uint64 { return w.sorted[len(w.sorted)-w.ticks(part)] }

func (w *window) ticks(part int) int { return max(1, len(w.ring)*part/100) }
