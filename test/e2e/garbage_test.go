package e2e

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// TestGarbage counts what a member allocates for a set and a get of 100 bytes, from socket to socket. The member's other work
// grows with the time, so each figure is the best of several attempts. The member is built without the race detector, which
// would empty its pools, and runs without collections, which would too.
func TestGarbage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const together, messages = 100, 50
	p := startWithoutCollections(t, nil)
	ws, _, err := (&websocket.Dialer{Subprotocols: []string{frame.Subprotocol}}).Dial("ws://"+p.http+"/v1/ws", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ws.Close()
	exchange := func(n int, request func(i int) frame.Frame, check func(*frame.Reply) bool) {
		var message []byte
		for i := range n {
			message = frame.Append(message, request(i))
		}
		ws.SetReadDeadline(time.Now().Add(slowest))
		err := ws.WriteMessage(websocket.BinaryMessage, message)
		for n > 0 && err == nil {
			_, message, err = ws.ReadMessage()
			d := frame.FromServer(message)
			for f, end := d.Next(); end == nil; f, end = d.Next() {
				if r, ok := f.(*frame.Reply); f.Kind() != frame.KindWelcome && (!ok || r.Result.Err != nil || !check(r)) {
					t.Fatalf("wrong answer: %+v", f)
				}
				n--
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	seq, path := uint64(0), func(i int) string { return fmt.Sprint("/garbage-", i) }
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 100) }
	write := func(i int, o op.Op) frame.Frame {
		seq++
		return &frame.Write{ID: uint64(1 + i), Seq: seq, Ack: seq - uint64(i), Op: o}
	}
	exchange(1, func(int) frame.Frame {
		return &frame.Hello{ID: 1, Open: &frame.Open{Secret: make([]byte, 16), TTL: time.Hour}}
	}, nil)
	exchange(together, func(i int) frame.Frame { return write(i, &op.Create{Path: path(i)}) },
		func(r *frame.Reply) bool { return r.Result.Path == path(int(r.ID-1)) })

	for _, c := range []struct {
		name           string
		bytes, objects float64
		request        func(i int) frame.Frame
		check          func(*frame.Reply) bool
	}{
		{"set", 600, 7, func(i int) frame.Frame { return write(i, &op.Set{Path: path(i), Data: value(i), If: op.Always}) },
			func(r *frame.Reply) bool { return r.Result.Stat.Mzxid == r.Result.Zxid }},
		{"get", 160, 3, func(i int) frame.Frame {
			return &frame.Read{ID: uint64(1 + i), Options: op.ReadOptions{Level: op.Eventual}, Op: &op.Get{Path: path(i)}}
		}, func(r *frame.Reply) bool { return bytes.Equal(r.Result.Data, value(int(r.ID-1))) }},
	} {
		var bytes, objects float64
		for attempt := 1; attempt == 1 || bytes > c.bytes || objects > c.objects; attempt++ {
			if attempt > 20 {
				t.Fatalf("a %s allocates %.0f bytes in %.1f objects, want at most %.0f in %.0f", c.name, bytes, objects, c.bytes, c.objects)
			}
			bytesBefore, objectsBefore := p.allocated(t)
			for range messages {
				exchange(together, c.request, c.check)
			}
			bytes, objects = p.allocated(t)
			bytes, objects = (bytes-bytesBefore)/(together*messages), (objects-objectsBefore)/(together*messages)
			t.Logf("a %s allocates %.0f bytes in %.1f objects", c.name, bytes, objects)
		}
	}
}

// A large value is allocated twice: for the log entry, and for the node. HTTP also allocates
// the body.
func TestGarbageOfLargeValues(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	p := startWithoutCollections(t, withZooKeeperPort(t))
	zk := p.connectZK(t, withoutPings)
	callZK(t, zk, jute.OpCreate, zkCreate("/large", jute.Persistent))

	const size, sets = 24 << 10, 50
	value := make([]byte, size)
	text := string(value)
	for _, c := range []struct {
		port   string
		copies float64
		set    func()
	}{
		{"ZooKeeper", 2, func() {
			callZK(t, zk, jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, "/large"), value), -1))
		}},
		{"HTTP", 3, func() { p.must(t, "PUT", "/v1/nodes/large", text, nil) }},
	} {
		var copies float64
		for attempt := 1; attempt == 1 || copies >= c.copies+1; attempt++ {
			if attempt > 20 {
				t.Fatalf("a set over %s allocates %.1f times its value, want less than %.0f", c.port, copies, c.copies+1)
			}
			before, _ := p.allocated(t)
			for range sets {
				c.set()
			}
			after, _ := p.allocated(t)
			idle, _ := p.allocated(t) // asking allocates too
			copies = (after - before - (idle - after)) / (sets * size)
			t.Logf("a set over %s allocates %.1f times its value", c.port, copies)
		}
	}
}

func startWithoutCollections(t *testing.T, prepare func(*process)) *process {
	env := append([]string{"GODEBUG=memprofilerate=0", "GOGC=off"}, steady...)
	return (&cluster{t: t, env: env, prepare: prepare}).startMembers(t, 1).members[0]
}

// allocated returns what the member has allocated since its start.
func (p *process) allocated(t *testing.T) (bytes, objects float64) {
	text, _ := p.must(t, "GET", "/debug/pprof/allocs?debug=1", "", nil)
	number := func(name string) float64 {
		n, _ := strconv.ParseFloat(regexp.MustCompile(`# ` + name + ` = (\d+)`).FindStringSubmatch(text)[1], 64)
		return n
	}
	return number("TotalAlloc"), number("Mallocs")
}
