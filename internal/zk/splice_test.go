package zk

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

// addChildren creates a directory whose names have 200 KB, and returns them.
func (w *world) addChildren(dir string) (names []string) {
	for i := range 200 {
		names = append(names, fmt.Sprintf("%01000d", i))
		w.admin(&op.Create{Path: dir + "/" + names[i], Parents: true})
	}
	return names
}

// hangUpAll ends the goroutines of slow clients.
func (w *world) hangUpAll() {
	for _, c := range w.server.connected() {
		c.close(stopping)
	}
	time.Sleep(2 * time.Second)
}

// expectNoWait fails if a request of a new client takes virtual time.
func (w *world) expectNoWait(o jute.Opcode, body []byte) {
	w.Helper()
	neighbour, start := w.connect(), time.Now()
	neighbour.call(jute.OK, o, body)
	if took := time.Since(start); took > time.Second/10 {
		w.Errorf("the neighbour's %s took %v, want no wait", o, took)
	}
}

func smallShares(c *Config) { c.Limits.BodyBytes, c.Limits.AnswerBytes = 2<<20, 2<<20 }

// TestSlowReadersTakeNoShare: together they read ten times the share of their address, also of different values.
func TestSlowReadersTakeNoShare(t *testing.T) {
	for name, request := range map[string]func(i int) (jute.Opcode, []byte){
		"values":   func(i int) (jute.Opcode, []byte) { return jute.OpGetData, read(fmt.Sprint("/", i%20), false) },
		"children": func(int) (jute.Opcode, []byte) { return jute.OpGetChildren2, read("/dir", false) },
		"multiRead": func(int) (jute.Opcode, []byte) {
			return jute.OpMultiRead, multi(jute.OpGetData, read("/0", false), read("/1", false))
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, smallShares, func(w *world) {
				defer w.hangUpAll()
				w.addChildren("/dir")
				for i := range 20 {
					w.admin(&op.Create{Path: fmt.Sprint("/", i), Data: make([]byte, 200_000)})
				}
				for i := range 100 {
					slow := w.resume(zkclient.Session{Timeout: time.Minute})
					slow.Write(frame(request(i)))
					go func() {
						for err := error(nil); err == nil; time.Sleep(time.Second) {
							_, err = io.CopyN(io.Discard, slow.Conn.Conn, writePiece)
						}
					}()
				}
				synctest.Wait()
				w.expectNoWait(request(0))
				if used := w.server.pools.Answers.Usage().Used; used != 0 {
					w.Errorf("the slow readers count as %d bytes, want 0", used)
				}
			})
		})
	}
}

// TestSplicedResponses: values and lists around the threshold arrive whole and in order, also from a pipeline and from one multiRead.
func TestSplicedResponses(t *testing.T) {
	run(t, nil, func(w *world) {
		names, c := w.addChildren("/dir"), w.connect()
		var values, reads [][]byte
		for i, n := range []int{minSplice, 10, minSplice - 1, 3 * writePiece, minSplice + 1} {
			values, reads = append(values, bytes.Repeat([]byte{byte(i)}, n)), append(reads, read(fmt.Sprint("/", i), false))
			w.admin(&op.Create{Path: fmt.Sprint("/", i), Data: values[i]})
			c.Send(jute.OpGetData, reads[i])
			c.Send(jute.OpGetChildren2, read("/dir", false))
		}
		c.Flush()
		for i, want := range values {
			if got := c.next().Body.Buffer(); !bytes.Equal(got, want) {
				w.Errorf("value %d has %d bytes, want the %d that were stored", i, len(got), len(want))
			}
			if got := c.next().Body.Strings(); !slices.Equal(got, names) {
				w.Errorf("got %d children, want the %d that were created", len(got), len(names))
			}
		}
		reply, _ := c.call(jute.OK, jute.OpMultiRead, multi(jute.OpGetData, reads...))
		for i, want := range values {
			nextInMulti(reply.Body)
			if got := reply.Body.Buffer(); !bytes.Equal(got, want) {
				w.Errorf("value %d of the multiRead has %d bytes, want the %d that were stored", i, len(got), len(want))
			}
			reply.Body.Stat()
		}
	})
}

// TestListLargerThanTheShare: the list arrives whole, also beside clients that don't read theirs.
func TestListLargerThanTheShare(t *testing.T) {
	run(t, func(c *Config) { c.Limits.AnswerBytes = 100_000 }, func(w *world) {
		defer w.hangUpAll()
		names, list := w.addChildren("/dir"), read("/dir", false)
		w.admin(&op.Create{Path: "/value", Data: make([]byte, 200_000)})
		for range 20 {
			w.connect().Write(frame(jute.OpGetChildren, list))
		}
		synctest.Wait()
		w.expectNoWait(jute.OpGetChildren2, list)
		w.expectNoWait(jute.OpGetData, read("/value", false))

		c := w.connect()
		plain, _ := c.call(jute.OK, jute.OpGetChildren, list)
		if got := plain.Body.Strings(); !slices.Equal(got, names) {
			w.Errorf("getChildren has %d names, want the %d that were created", len(got), len(names))
		}
		batch, _ := c.call(jute.OK, jute.OpMultiRead, multi(jute.OpGetChildren, list, list))
		nextInMulti(batch.Body)
		if got := batch.Body.Strings(); !slices.Equal(got, names) {
			w.Errorf("the multiRead has %d names, want the %d that were created", len(got), len(names))
		}

		w.admin(&op.Create{Path: "/small", Data: make([]byte, minSplice-1)}) // which is copied
		c.call(jute.BadArguments, jute.OpMultiRead, multi(jute.OpGetData, slices.Repeat([][]byte{read("/small", false)}, 4)...))
	})
}

// The length of a frame is a signed number of 32 bits.
func TestListLargerThanAFrame(t *testing.T) {
	run(t, nil, func(w *world) {
		w.connect()
		for size, fits := range map[int]bool{math.MaxInt32 - 1: true, math.MaxInt32: false} {
			if err := w.server.connected()[0].checkSize(&reading{size: size, spliced: size}); (err == nil) != fits {
				w.Errorf("checkSize of a list of %d bytes = %v, want it to fit: %t", size, err, fits)
			}
		}
	})
}

// TestSlowUploads: frames count as they arrive. More than the share is announced, the neighbour never waits, and all frames complete.
func TestSlowUploads(t *testing.T) {
	// The uploads take turns in an order that the scheduler picks. One by one, they would need
	// 55 s, and a connection waits for at most two thirds of its session's timeout.
	const sessionTimeout = 90 * time.Second
	longSessions := func(c *Config) {
		smallShares(c)
		c.SessionMax = sessionTimeout
	}

	run(t, longSessions, func(w *world) {
		const clients, size = 10, 300_000
		request := frame(jute.OpSetData, set("/", make([]byte, size)))
		done := make(chan error, clients)
		for range clients {
			slow := w.resume(zkclient.Session{Timeout: sessionTimeout})
			go func() {
				for piece := range slices.Chunk(request, 30_000) {
					slow.Write(piece)
					time.Sleep(time.Second / 2)
				}
				reply, err := slow.Receive()
				if err == nil && reply.Code != jute.OK {
					err = fmt.Errorf("code %d", reply.Code)
				}
				done <- err
			}()
		}
		synctest.Wait()
		if used := w.server.pools.Bodies.Usage().Used; used > clients*firstPiece {
			w.Errorf("the first pieces count as %d bytes, want at most %d", used, clients*firstPiece)
		}
		for range 10 {
			w.expectNoWait(jute.OpSetData, set("/", make([]byte, 200_000)))
			time.Sleep(time.Second)
		}
		for range clients {
			if err := <-done; err != nil {
				w.Errorf("a slow write got %v", err)
			}
		}
		synctest.Wait()
		if used := w.server.pools.Bodies.Usage().Used; used != 0 {
			w.Errorf("in the end, %d bytes are counted", used)
		}
	})
}

// TestReaderOfOldState: a slow reader is disconnected only if memory is short and it may keep much of it.
func TestReaderOfOldState(t *testing.T) {
	run(t, nil, func(w *world) {
		defer w.hangUpAll()
		w.server.pools.OldStates.Limit = 1 << 20
		w.addChildren("/dir")
		big := []byte(strings.Repeat("v", 200_000))
		w.admin(&op.Create{Path: "/big", Data: big})
		w.connect().Write(frame(jute.OpGetChildren, read("/dir", false)))
		ofValue := w.connect()
		ofValue.Write(frame(jute.OpGetData, read("/big", false)))
		expect := func(tight bool, ended int) {
			w.Helper()
			synctest.Wait()
			if tight {
				w.server.pools.SetPressure(budget.Tight)
			}
			synctest.Wait()
			if got := 2 - len(w.server.connected()); got != ended {
				w.Errorf("with tight = %t, %d readers were disconnected, want %d", tight, got, ended)
			}
		}
		expect(true, 0)
		for range 10 {
			w.admin(&op.Set{Path: "/big", Data: make([]byte, len(big)), If: op.Always})
		}
		expect(false, 0)
		expect(true, 1)
		expect(true, 1)
		w.expectEnded(oldState, 1)
		if got := ofValue.next().Body.Buffer(); !bytes.Equal(got, big) {
			w.Errorf("the reader of a value got %.10q..., want the value from the time of its request", got)
		}
	})
}
