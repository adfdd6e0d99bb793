package zk

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// Requests keep their bytes while they wait, although later frames reuse memory. The first write is
// delayed, so the others are refused and submitted again.
func TestWaitingRequestsKeepTheirBytes(t *testing.T) {
	for _, size := range []int{100, 2 * largeFrame, 2 * firstPiece} {
		run(t, nil, func(w *world) {
			const n = 5
			path := func(i int) string { return fmt.Sprint("/", i) }
			value := func(i int) string { return strings.Repeat(fmt.Sprint(i), size) }
			c := w.connect()
			for i := range n {
				c.call(jute.OK, jute.OpCreate, newNode(path(i), jute.Persistent))
			}

			release := w.holdNextWrite()
			for i := range n {
				c.Send(jute.OpSetData, set(path(i), []byte(value(i))))
				c.Send(jute.OpSync, text("/"+value(i)))
				c.Flush()
				synctest.Wait()
			}
			release()

			for i := range n {
				written, synced := c.next(), c.next()
				if written.Code != jute.OK || synced.Body.String() != "/"+value(i) {
					w.Errorf("%d bytes: set %d has code %d, or its sync another path", size, i, written.Code)
				}
			}
			for i := range n {
				reply, _ := c.call(jute.OK, jute.OpGetData, read(path(i), false))
				if got := reply.Body.Buffer(); !bytes.Equal(got, []byte(value(i))) {
					w.Errorf("%d bytes: node %d has %.20q, want %.20q", size, i, got, value(i))
				}
			}
		})
	}
}
