package api

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The client's share has four rooms, and nine of its responses stay unread.
func TestFrozenReadersStopNoWorker(t *testing.T) {
	const frozen, txn = 9, `"op":"txn",` + readLarge
	overHTTP := func(request string) func(*bubble) io.Closer {
		return func(b *bubble) io.Closer { return b.send(request).conn }
	}
	overSocket := func(b *bubble) io.Closer {
		s := b.burstSocket()
		s.say(2, txn)
		return s
	}
	behindEvent := func(b *bubble) io.Closer {
		s := b.burstSocket()
		s.say(2, `"op":"watch","path":"/big/a"`)
		s.expect(`"ok"`)
		b.write(set("/big/a", ""))
		synctest.Wait()
		s.say(3, txn)
		return s
	}

	for name, freeze := range map[string]func(*bubble) io.Closer{
		"transaction":     overHTTP("POST /v1/txn\n\n{" + readLarge + "}"),
		"receive":         overHTTP("POST /v1/queues/big/receive"),
		"history":         overHTTP("GET /v1/history/big"),
		"old value":       overHTTP("GET /v1/nodes/big?at=1"),
		"raw old value":   overHTTP("GET /v1/nodes/big?at=1&raw"),
		"socket":          overSocket,
		"behind an event": behindEvent,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, Limits{AnswerBytes: 4 << 20, WriteTimeout: time.Hour}, func(b *bubble) {
				addLargeThings(b)
				for range frozen {
					b.must("POST /v1/queues/big/items\n\n" + largeValue)
				}

				for range frozen {
					defer freeze(b).Close()
				}
				synctest.Wait()

				if got := b.send("POST /v1/queues/big/receive?wait=2s").body(); !strings.Contains(got, largeValue) {
					b.Errorf("the healthy worker got %.200s, want an item", got)
				}
				if got := b.send("GET /v1/nodes/big").body(); !strings.Contains(got, largeValue) {
					b.Errorf("the healthy reader got %.200s, want the value", got)
				}
			})
		})
	}
}

func TestUnreadItemCountsBeyondShare(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.must("POST /v1/queues/big/items\n\n" + largeValue)
		answers := b.s.frontend.Answers
		fillUp(answers)
		before := answers.Usage().Used

		c := b.send("POST /v1/queues/big/receive")
		synctest.Wait()
		if counted := answers.Usage().Used - before; counted < int64(len(largeValue)) {
			t.Errorf("the unread item counts as %d bytes, want its size", counted)
		}
		c.body()
	})
}
