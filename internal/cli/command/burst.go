package command

import (
	"math/rand/v2"
	"time"
)

// maxSettles limits the wait for the end of a burst, as a multiple of settle.
const maxSettles = 10

// Burst is a series of changes that follow each other quickly. The zero value has none.
type Burst struct {
	First time.Time
	Delay time.Duration // random, so that not all machines restart at once
}

// Changed returns how long to wait after a change: until there was no other one for settle, or at
// most maxSettles times as long if the changes don't end, plus the random delay.
func (b *Burst) Changed(now time.Time, settle, spread time.Duration) time.Duration {
	if b.First.IsZero() {
		b.First = now
		if spread > 0 {
			b.Delay = rand.N(spread)
		}
	}

	return min(settle, b.First.Add(maxSettles*settle).Sub(now)) + b.Delay
}
