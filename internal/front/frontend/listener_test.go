package frontend

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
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
	if text, _ := io.ReadAll(refused); string(text) != "overloaded: 127.0.0.1 has used up its share of 1 things at this member" {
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

// TestRefusalFollowsRequest: the reason comes after the client's first bytes, or after a moment if it sends none.
func TestRefusalFollowsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &Listener{ReadFirst: true, Refuse: func(conn net.Conn, err error) { io.WriteString(conn, err.Error()) }}
		for _, request := range []string{"GET", ""} {
			client, server := net.Pipe()
			l.refuse(server, io.ErrShortBuffer)
			if request != "" {
				if _, err := io.WriteString(client, request); err != nil {
					t.Errorf("the connection ended before the request: %v", err)
				}
			}
			if text, _ := io.ReadAll(client); string(text) != io.ErrShortBuffer.Error() {
				t.Errorf("after %q, the client got %q", request, text)
			}
		}
	})
}
