package differential

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
)

// TestDistant compares the responses at a follower whose leader is far away. Many requests are then in progress at once.
func TestDistant(t *testing.T) {
	t.Parallel()
	p := startPair(t, 3, 10*time.Millisecond)
	p.connect(0, hello{})
	p.connect(1, hello{})
	largeRequests(p)
	p.reset()

	g := generator{pair: p, Rand: rand.New(rand.NewPCG(*seed, 0)), codes: map[jute.Code]int{}}
	for client := range clients {
		g.connect(client, hello{}, g.greeting()...)
	}
	for i := 0; i < clients && !t.Failed(); i++ {
		var pipeline []request
		for len(pipeline) < 1500 { // more than a connection may have in progress
			if r := g.request(); !endsBatch(r) {
				pipeline = append(pipeline, r)
			}
		}
		g.send(i, pipeline...)
	}
	g.reset()
}

// largeRequests sends the largest requests that ZooKeeper accepts by default.
func largeRequests(p *pair) {
	ping, long := request{Op: jute.OpPing}, "/"+string(bytes.Repeat([]byte("n"), 20_000))
	p.send(1, addWatch("/", recursive))
	requests := []request{create("/a", jute.Persistent), create(long, jute.Ephemeral), watch(jute.OpGetData, long), set(long)}
	for i := range 12 {
		const others = 22 // bytes of the frame
		data := bytes.Repeat([]byte{byte(i)}, jute.DefaultMaxFrame-others)
		requests = append(requests, request{Op: jute.OpSetData, Path: "/a", Data: data, Number: anyVersion}, ping, watch(jute.OpGetData, "/a"))
	}
	var creates, deletes []request
	for i := range 12_000 {
		path := fmt.Sprintf("/a/%066d", i)
		creates, deletes = append(creates, create(path, jute.Ephemeral)), append(deletes, remove(path))
	}
	p.send(0, append(requests, multi(creates[:6000]...), multi(creates[6000:]...), ping, multi(deletes...))...)
	p.settleAll()
}

// TestWhoIsDisconnected lets clients that are slow or quiet use both servers, and compares what becomes of them. They all run at
// once. Each keeps seconds away from its session's timeout, so that a busy machine doesn't change its fate.
func TestWhoIsDisconnected(t *testing.T) {
	t.Parallel()
	p := startPair(t, 3, 10*time.Millisecond)
	var all sync.WaitGroup
	for _, x := range []struct {
		name    string
		timeout time.Duration
		act     func(c *zkclient.Conn, addr string) error
		stays   bool
	}{
		{"pings late", 36 * time.Second, pingsLate, true},
		{"reads slowly", 18 * time.Second, readsSlowly, true},
		{"writes slowly", 30 * time.Second, writesSlowly, true},
		{"is silent", 20 * time.Second, isSilent, false},
		{"sends too much", time.Hour, sendsTooMuch, false},
	} {
		for i, s := range p.sides {
			all.Go(func() {
				c, err := openSession(s.addr, x.timeout)
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				if err = x.act(c, s.addr); err == nil {
					_, _, err = c.Call(jute.OpPing, nil)
				}
				if e, ok := err.(net.Error); (err == nil) != x.stays || (ok && e.Timeout()) {
					t.Errorf("%s, a client that %s: the error is %v", []string{"ZooKeeper", "coord"}[i], x.name, err)
				}
			})
		}
	}
	all.Wait()
}

func openSession(addr string, timeout time.Duration) (*zkclient.Conn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(*patience))
	conn.(*net.TCPConn).SetReadBuffer(64 << 10) // as on a slow link, the kernel doesn't take megabytes at once
	return zkclient.Connect(conn, zkclient.Session{Timeout: timeout})
}

func call(c *zkclient.Conn, r request) error {
	reply, _, err := c.Call(r.Op, r.appendTo(nil, 0))
	if err == nil && reply.Code != jute.OK {
		return fmt.Errorf("%v gets error %d", r, reply.Code)
	}
	return err
}

// pingsLate sends nothing for more than two thirds of its timeout, and then expects a notification without having asked.
func pingsLate(c *zkclient.Conn, addr string) error {
	other, err := openSession(addr, time.Hour)
	if err != nil {
		return err
	}
	defer other.Close()
	if err := call(c, addWatch("/quiet", persistent)); err != nil {
		return err
	}
	time.Sleep(c.Session.Timeout*2/3 + time.Second)
	if err := call(other, create("/quiet", jute.Persistent)); err != nil {
		return err
	}
	_, err = c.Receive()
	return err
}

// readsSlowly asks for more than it can take within its timeout, and pings meanwhile. The responses have the order of
// the requests, so those to the pings come last.
func readsSlowly(c *zkclient.Conn, _ string) error {
	const reads, pause = 400, time.Second
	node := request{Op: jute.OpCreate, Path: "/cached", Data: make([]byte, 100_000), ACL: open}
	if err := call(c, node); err != nil {
		return err
	}
	var due []int32
	for range reads {
		due = append(due, c.Send(jute.OpGetData, new(read(jute.OpGetData, node.Path)).appendTo(nil, 0)))
	}
	for start := time.Now(); len(due) > 0; due = due[1:] {
		if time.Since(start) < 2*c.Session.Timeout {
			if len(due)%3 == 0 {
				c.Send(jute.OpPing, nil)
			}
			time.Sleep(pause)
		}
		if err := c.Flush(); err != nil {
			return err
		}
		if reply, err := c.Receive(); err != nil || reply.Xid != due[0] {
			return fmt.Errorf("%d replies are missing, and the next has xid %d: %w", len(due), reply.Xid, err)
		}
	}
	return nil
}

// writesSlowly takes half of its timeout to send one large request.
func writesSlowly(c *zkclient.Conn, _ string) error {
	const pieces = 50
	r := request{Op: jute.OpCreate, Path: "/uploaded", Data: make([]byte, 1_000_000), ACL: open}
	frame := jute.EndFrame(r.appendTo(jute.AppendInt(jute.AppendInt(jute.BeginFrame(nil), 1), r.Op), 0), 0)
	start, sent := time.Now(), 0
	for piece := range slices.Chunk(frame, len(frame)/pieces) {
		sent++
		time.Sleep(time.Until(start.Add(c.Session.Timeout / 2 * time.Duration(sent) / pieces)))
		if _, err := c.Write(piece); err != nil {
			return err
		}
	}
	_, err := c.Receive()
	return err
}

func isSilent(c *zkclient.Conn, _ string) error {
	_, err := c.Receive()
	return err
}

func sendsTooMuch(c *zkclient.Conn, _ string) error {
	_, _, err := c.Call(jute.OpSetData, make([]byte, jute.DefaultMaxFrame-7)) // one byte too many, with the header
	return err
}
