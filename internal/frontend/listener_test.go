package frontend

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
)

// TestListener: a client that has too many connections gets a reason, and a closed connection makes room for another.
func TestListener(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	var open atomic.Int64
	l := &Listener{
		Listener: ln, Conns: newPool(2), Count: func(by int) { open.Add(int64(by)) },
		Refuse: func(conn net.Conn, err error) { io.WriteString(conn, err.Error()) },
	}
	dial := func() net.Conn {
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	accept := func() net.Conn {
		c, err := l.Accept()
		if err != nil {
			t.Error(err)
		}
		return c
	}
	dial()
	first := accept()
	refused := dial()
	accepted := make(chan net.Conn)
	go func() { accepted <- accept() }()
	if text, _ := io.ReadAll(refused); string(text) != "overloaded: 127.0.0.1 has reached its per-client limit of 1 things at this member" {
		t.Errorf("the second connection got %q", text)
	}
	first.Close()
	first.Close() // has no effect
	dial()
	second := <-accepted
	if used := l.Conns.Usage().Used; used != 1 || open.Load() != 1 {
		t.Errorf("%d connections are counted, and %d by Count", used, open.Load())
	}
	if c := second.(*Conn).Client; c != ClientAt(AddrOf(second.RemoteAddr())) {
		t.Errorf("the client is %s", c.Value())
	}
	second.Close()
	if u := l.Conns.Usage(); u.Used != 0 || open.Load() != 0 || u.Over != 1 {
		t.Errorf("in the end: %+v, %d", u, open.Load())
	}
}

// TestSpareMakesRoom: a flood from one address closes its own connections, and otherwise the oldest one goes.
func TestSpareMakesRoom(t *testing.T) {
	l := &Listener{Spare: &Spare{places: 3}}
	var conns []*Conn
	for _, step := range []struct{ client, closes int }{{1, -1}, {2, -1}, {2, -1}, {2, 1}, {3, 2}, {4, 0}} {
		end, _ := net.Pipe()
		c := &Conn{Conn: end, Client: testClient(step.client), Refusal: io.ErrShortBuffer, listener: l}
		conns = append(conns, c)
		l.Spare.add(c)
		if open := len(l.Spare.conns); open != min(len(conns), 3) || (step.closes >= 0 && !conns[step.closes].closed) {
			t.Fatalf("after connection %d, %d are open; want connection %d closed", len(conns)-1, open, step.closes)
		}
	}
}
