package e2e

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// startLinked starts three members that reach each other only through the test. Nothing passes from
// or to the member in cut.
func (c *cluster) startLinked() (cut *atomic.Pointer[process]) {
	cut = new(atomic.Pointer[process])
	for range 3 {
		c.add(c.t)
	}

	for _, from := range c.members {
		// A member announces this address, so it must lead nowhere.
		from.list = from.name + "=" + testenv.FreeAddr(c.t)
		for _, to := range c.others(from) {
			isCut := func() bool { return cut.Load() == from || cut.Load() == to }
			from.list += "," + to.name + "=" + startLink(c.t, to.peers, isCut).addr
		}
		c.start(from)
	}
	c.t.Cleanup(c.stop)

	for _, p := range c.members {
		c.waitReady(p)
	}
	return cut
}

// link relays TCP connections. While it is cut, their data waits, as if TCP repeated it.
type link struct {
	t     *testing.T
	addr  string
	isCut func() bool
	open  sync.Map // has each net.Conn as a key

	congestedUp, congestedDown atomic.Bool // up is towards the target
}

// congestionDelay is how long data waits behind other traffic on a congested link.
const congestionDelay = 1500 * time.Millisecond

func startLink(t *testing.T, target string, isCut func() bool) *link {
	ln := orPanic(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { ln.Close() })
	l := &link{t: t, addr: ln.Addr().String(), isCut: isCut}

	go func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}

			if far, err := net.Dial("tcp", target); err != nil {
				near.Close()
			} else {
				go l.carry(near, far, &l.congestedUp)
				go l.carry(far, near, &l.congestedDown)
			}
		}
	}()
	return l
}

func (l *link) carry(from, to net.Conn, congested *atomic.Bool) {
	l.open.Store(to, nil)
	defer l.open.Delete(to)
	defer to.Close()

	for b := make([]byte, 32<<10); ; {
		n, err := from.Read(b)
		if congested.Load() {
			time.Sleep(congestionDelay)
		}
		for l.isCut() && l.t.Context().Err() == nil {
			time.Sleep(100 * time.Millisecond)
		}

		to.Write(b[:n])
		if err != nil {
			return
		}
	}
}

// disconnect closes the open connections.
func (l *link) disconnect() {
	for conn := range l.open.Range {
		conn.(net.Conn).Close()
	}
}
