package ws

import (
	"slices"
	"time"
)

// A watch that starts at an earlier zxid replays the history until it has caught up. A client that
// reconnects starts thousands at once, so they take turns, and all other output goes between these.
//
// The watches of holders are exempt. A pong lets a holder go on working, so the news of a loss must
// not wait for other replays while pongs don't.

// replayTime is the time after which replays give way to other output. A number of turns wouldn't
// do: one takes microseconds if it skips its part of the history, and far longer if it reads a disk.
const replayTime = 10 * time.Millisecond

// deliverInTurn sends the next message of a watch, unless the watch has to wait for its turn.
func (c *conn) deliverInTurn(w *subscription) error {
	if !w.replays {
		return c.deliverOrPostpone(w)
	}

	if len(c.out.replays) > 2*c.s.limits.ConnWatches { // watches may end faster than their turns come
		c.out.replays = slices.DeleteFunc(c.out.replays, func(x *subscription) bool { return x.stream == nil })
	}
	if !w.inLine {
		w.inLine = true
		c.out.replays = append(c.out.replays, w)
	}
	return nil
}

// replay gives the next replays their turns.
func (c *conn) replay() error {
	if len(c.out.replays) == 0 {
		return nil
	}

	for end := c.s.uptime() + replayTime; len(c.out.replays) > 0 && c.s.uptime() < end; {
		w := c.out.replays[0]
		c.out.replays[0] = nil
		c.out.replays = c.out.replays[1:]
		w.inLine = false

		err := c.deliverOrPostpone(w)
		w.replays = w.stream != nil && len(w.stream.Ready()) > 0
		if err != nil {
			return err
		}
	}
	return nil
}
