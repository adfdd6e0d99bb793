package api

import (
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

var largeValue = strings.Repeat("x", 500_000)

const (
	readLarge    = `"ops":[{"op":"get","path":"/big"}]`
	writeAndRead = `"ops":[{"op":"create","path":"/made"},{"op":"get","path":"/big"}]`
)

func (b *bubble) must(request string) {
	b.Helper()
	if got := b.send(request).body(); got[0] != '2' {
		b.Fatalf("%s: %s", firstLine(request), got)
	}
}

// takeAllRoom leaves no room for a large response, and no turn to build one.
func (b *bubble) takeAllRoom() (free func()) {
	empty, done := fillUp(b.s.frontend.Answers), make(chan struct{})
	emptyRooms := fillUp(b.s.frontend.Rooms)
	for range cap(b.s.builds) {
		b.s.builds <- struct{}{}
	}
	for range runtime.GOMAXPROCS(0) {
		go b.s.frontend.CatchUp(frontend.ManyEvents, func() { <-done })
	}
	synctest.Wait()

	return func() {
		empty()
		emptyRooms()
		close(done)
		for range cap(b.s.builds) {
			<-b.s.builds
		}
	}
}

// allocatedBy returns the bytes that are allocated until nothing can go on after f.
func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	synctest.Wait()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

type burstSocket struct {
	*websocket.Conn
	b *bubble
}

func (b *bubble) burstSocket() burstSocket {
	conn, err := wsOver(b.connect(), wsJSON)
	if err != nil {
		b.Fatal(err)
	}

	s := burstSocket{conn, b}
	s.say(1, `"op":"hello"`)
	s.expect(`"ok"`)
	return s
}

func (s burstSocket) say(id int, fields string) {
	s.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"id":%d,%s}`, id, fields))
	synctest.Wait()
}

func (s burstSocket) expect(want string) {
	s.b.Helper()
	if _, got, err := s.ReadMessage(); !strings.Contains(string(got), want) {
		s.b.Errorf("got %.300s and %v, want %.30s", got, err, want)
	}
}

func addLargeThings(b *bubble) {
	b.write(set("/big", largeValue))
	b.write(set("/big", largeValue), set("/big/a", largeValue))
	b.must("POST /v1/queues/big/items\n\n" + largeValue)
	b.must("PUT /v1/config/big\n\n" + `{"values":{"a":"` + largeValue[:200_000] + `"}}`)

	for i := range 500 {
		name := fmt.Sprint(i, largeValue[:200])
		b.write(set("/queues/"+name, ""), set("/latches/"+name, ""))
		b.must("POST /v1/leases\n\n" + `{"ttl":"1h","name":"` + name + `"}`)
	}
}

// A route that builds a large response without room or a turn allocates its size, or is refused.
func TestNoRouteBuildsWithoutRoom(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		addLargeThings(b)
		large := map[string]bool{
			"POST /v1/txn\n\n{" + readLarge + "}":                               true,
			"POST /v1/txn\n\n{" + writeAndRead + "}":                            true,
			"POST /v1/txn\n\n" + `{"ops":[{"op":"subtree","path":"/latches"}]}`: true,
			"POST /v1/queues/big/receive":                                       true,
		}
		for _, target := range []string{
			"nodes/big?children&data", "nodes/big?depth=0", "nodes/big?at=1", "nodes/big?at=1&raw",
			"watch/big?initial", "history/big", "leases?limit=1000", "queues?limit=1000",
		} {
			large["GET /v1/"+target] = true
		}

		// These have no end, aren't built for the request, or take their room before they begin.
		others := regexp.MustCompile(`watch|history|export|backup|openapi|debug|metrics`)
		for info := range b.s.routes {
			if info.Method == http.MethodGet && !others.MatchString(info.Path) {
				target := regexp.MustCompile(`\{.*?\}`).ReplaceAllString(info.Path, "big")
				large["GET "+target+"\nPrefer: wait=0"] = false
			}
		}

		for request, isLarge := range large {
			var c *conversation
			free, waits := b.takeAllRoom(), b.s.frontend.Rooms.Usage().Waits
			early := allocatedBy(func() { c = b.send(request) })
			free()

			got := c.body()
			switch small := len(got) < frontend.LargeAnswer; {
			case small && (isLarge || strings.Contains(got, `"overloaded"`)):
				t.Errorf("%q: got %.300s, want a large response once there is room", request, got)
			case regexp.MustCompile(`at=|history`).MatchString(request): // a scan has its own turns and buffers
				if b.s.frontend.Rooms.Usage().Waits == waits {
					t.Errorf("%q: loaded records without room", request)
				}
			case !small && early >= len(got):
				t.Errorf("%q: allocated %d bytes without room for its %d", request, early, len(got))
			}
			synctest.Wait()
		}

		if used := b.s.frontend.Answers.Usage().Used + b.s.frontend.Rooms.Usage().Used; used != 0 {
			t.Errorf("%d bytes are held for nobody", used)
		}
	})
}

func TestNoMessageIsBuiltWithoutRoom(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/big", largeValue))
		withoutRoom := func(what string, f func()) {
			defer b.takeAllRoom()()
			if early := allocatedBy(f); early >= len(largeValue) {
				t.Errorf("%s: allocated %d bytes without room", what, early)
			}
		}

		for _, request := range []string{
			`"op":"get","path":"/big"`, `"op":"subtree","path":"/big"`, `"op":"txn",` + writeAndRead,
			`"op":"watch","path":"/big","initial":true`, `"op":"watch","path":"/big","since":"0"`,
		} {
			s := b.burstSocket()
			withoutRoom(request, func() { s.say(2, request) })
			if strings.Contains(request, "watch") {
				s.expect(`"ok"`)
			}
			s.expect(largeValue)
			s.Close()
			synctest.Wait()
		}

		var c *conversation
		withoutRoom("an event stream", func() { c = b.events("/v1/watch/big?initial") })
		if got := c.message(); !strings.Contains(got, largeValue) {
			t.Errorf("the stream got %.200s, want the value", got)
		}
		c.conn.Close()
	})
}

func TestBurstOfTransactionsIsServed(t *testing.T) {
	inBubble(t, Limits{AnswerBytes: 2 << 20}, func(b *bubble) {
		b.write(set("/big", largeValue))
		var clients []*conversation
		bytes := allocatedBy(func() {
			for range 30 {
				clients = append(clients, b.send("POST /v1/txn\n\n{"+readLarge+"}"))
				synctest.Wait()
			}
		})
		if bytes > 4<<20 {
			t.Errorf("30 unread responses took %d bytes, want at most the budget", bytes)
		}

		b.must("GET /v1/nodes/big")
		b.must("POST /v1/txn\n\n" + `{"ops":[{"op":"create","path":"/a"},{"op":"get","path":"/a"}]}`)
		for _, c := range clients {
			if got := c.body(); !strings.Contains(got, largeValue) {
				t.Fatalf("got %.200s, want the value", got)
			}
		}
	})
}

func TestTransactionWithoutRoomHasNoEffect(t *testing.T) {
	inBubble(t, Limits{WriteTimeout: 15 * time.Second}, func(b *bubble) {
		b.write(set("/big", largeValue))
		empty := fillUp(b.s.frontend.Rooms)
		if got := b.send("POST /v1/txn\n\n{" + writeAndRead + "}").body(); !strings.Contains(got, `"overloaded"`) {
			t.Errorf("got %.200s, want overloaded", got)
		}

		s := b.burstSocket()
		s.say(2, `"op":"txn",`+writeAndRead)
		s.expect(`"overloaded"`)

		// A waiting transaction doesn't stop the reader, and ends with its connection.
		s.say(3, `"op":"txn",`+writeAndRead)
		s.say(10, `"op":"ping"`)
		s.expect(`"id":10`)
		s.Close()
		time.Sleep(2 * time.Second)

		empty()
		synctest.Wait()
		got := b.ask("/v1/nodes/made").body()
		if used := b.s.frontend.Rooms.Usage().Used; used != 0 || !strings.HasPrefix(got, "404") {
			t.Errorf("%d bytes are held, and the node is %s; want neither", used, got)
		}
	})
}

func TestJSONWritesKeepOrderWithoutRoom(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/big", largeValue))
		s := b.burstSocket()
		defer s.Close()

		empty := fillUp(b.s.frontend.Rooms)
		s.say(2, `"op":"txn",`+writeAndRead)
		s.say(3, `"op":"create","path":"/made/later"`)
		s.expect(largeValue)
		s.expect(`"ok"`)

		// With room, it stays taken until the client has the response.
		empty()
		s.say(4, `"op":"txn",`+readLarge)
		unread := b.s.frontend.Rooms.Usage().Used
		s.expect(largeValue)
		synctest.Wait()
		if read := b.s.frontend.Rooms.Usage().Used; unread == 0 || read != 0 {
			t.Errorf("the response holds %d bytes before it is read and %d afterwards, want some and none", unread, read)
		}
	})
}

// A pipeline is served although others keep all room, and queues for one room at a time.
func TestPipelineGoesOnWithoutRoom(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/big", largeValue))
		s := b.burstSocket()
		defer s.Close()

		fillUp(b.s.frontend.Rooms)
		go func() {
			for id := range 20 {
				s.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"id":%d,"op":"txn",%s}`, 2+id, readLarge))
			}
		}()

		for range 20 {
			s.expect(largeValue)
		}
	})
}

func TestStopSkipsNoWaitingTransaction(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/big", largeValue))
		s := b.burstSocket()
		defer s.Close()

		fillUp(b.s.frontend.Rooms)
		s.say(2, `"op":"txn",`+writeAndRead)
		s.say(3, `"op":"create","path":"/made/later"`)
		b.s.frontend.StartDraining()
		synctest.Wait()

		if err := b.m.try(&op.Get{Path: "/made/later"}).Err; err != nil {
			t.Errorf("got %v, want both writes in their order", err)
		}
	})
}

func TestRemovedTokenEndsWaitForRoom(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/big", largeValue))
		for _, o := range []op.Op{&op.SetAccount{Name: "shop"}, addToken("shop", 0)} {
			b.m.try(o)
		}

		empty := fillUp(b.s.frontend.Rooms)
		c := b.send("POST /v1/txn\n" + as("shop") + "\n\n{" + writeAndRead + "}")
		synctest.Wait()
		b.m.try(&op.RemoveAccount{Name: "shop"})
		time.Sleep(2 * time.Second)
		empty()

		got, node := c.body(), b.ask("/v1/nodes/made").body()
		if b.s.frontend.Rooms.Usage().Waits != 1 || !strings.HasPrefix(got, "401") || !strings.HasPrefix(node, "404") {
			t.Errorf("got %.100s, and the node is %.100s; want 401 after a wait, and no node", got, node)
		}
	})
}

func TestSlowReadsDelayNoWrite(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/big", largeValue))
		b.must("POST /v1/queues/big/items\n\n" + largeValue)

		fillUp(b.s.frontend.Answers)
		b.must("POST /v1/txn\n\n{" + writeAndRead + "}")
		b.must("POST /v1/queues/big/receive")
	})
}

// Both receivers ask for room, so the first doesn't keep the queue's turn while it has none.
func TestReceiveWithoutRoomPassesItsTurn(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		fillUp(b.s.frontend.Rooms)
		first, second := b.send("POST /v1/queues/big/receive?wait=2s"), b.send("POST /v1/queues/big/receive?wait=2s")
		synctest.Wait()

		b.must("POST /v1/queues/big/items\n\n" + largeValue)
		for _, c := range []*conversation{first, second} {
			if got := c.body(); !strings.Contains(got, `"overloaded"`) {
				t.Errorf("got %.200s, want overloaded", got)
			}
		}
	})
}

// The state can't tell the size of a response that has what its own transaction writes.
func TestUnexpectedResponseIsNeverRefused(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		ops := `"ops":[{"op":"create","path":"/a","data":"` + largeValue + `"},{"op":"get","path":"/a"},{"op":"delete","path":"/a"}]`
		s := b.burstSocket()
		defer s.Close()

		fillUp(b.s.frontend.Answers)
		for _, want := range []string{largeValue, `"outcome_unknown"`} {
			if got := b.send("POST /v1/txn\n\n{" + ops + "}").body(); !strings.Contains(got, want) {
				t.Errorf("got %.200s, want %.20s", got, want)
			}
			s.say(2, `"op":"txn",`+ops)
			s.expect(want)

			synctest.Wait()
			for ok := true; ok; {
				_, ok = b.s.frontend.Overdraw(frontend.Operator().Client, nil, frontend.LargeAnswer)
			}
		}
	})
}

func TestBinaryWritePassesWaitingTransaction(t *testing.T) {
	f := newFixture(t)
	f.must("PUT", "/v1/nodes/big", largeValue)
	b := f.dialBin()
	b.plain()

	empty := fillUp(f.s.frontend.Rooms)
	b.send(&frame.Write{ID: 1, Op: &op.Txn{Then: []op.Op{&op.Get{Path: "/big"}}}})
	b.send(&frame.Write{ID: 4, Op: set("/a", "")})
	if r := next[*frame.Reply](b); r.ID != 4 || r.Result.Err != nil {
		t.Fatalf("the first response is to %d with %v, want the small write's", r.ID, r.Result.Err)
	}

	empty()
	if res := next[*frame.Reply](b).Result; res.Err != nil || len(res.Results[0].Data) != len(largeValue) {
		t.Errorf("with room, a transaction got %v, want the value", res.Err)
	}
}
