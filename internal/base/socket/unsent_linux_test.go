package socket

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestIsSending: that ends when the other side doesn't read.
func TestIsSending(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	go func() {
		for err := error(nil); err == nil; {
			_, err = conn.Write(make([]byte, 1<<16))
		}
	}()
	if !IsSending(conn, time.Hour) {
		t.Error("a new connection hasn't sent for an hour")
	}
	for tick, giveUp := time.Tick(10*time.Millisecond), time.After(time.Minute); IsSending(conn, 50*time.Millisecond); {
		select {
		case <-tick:
		case <-giveUp:
			t.Fatal("the connection sends although nothing is read")
		}
	}
}

func TestIsSendingWithoutData(t *testing.T) {
	if isSending(&unix.TCPInfo{State: 1, Rtt: 100, Snd_cwnd: 10}, time.Second) {
		t.Error("isSending is true for a system that doesn't report what it has sent, want false")
	}
}
