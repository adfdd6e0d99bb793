package cli

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

type slowConn struct {
	net.Conn
	delay time.Duration
}

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(c.delay)
	return c.Conn.Write(p)
}

// dialSlowly returns a connection whose writes each take this long to reach the member.
//
// The connection itself arrives just as late, as the last packet of a TCP handshake does. Otherwise
// the delay would count towards header-timeout, and each retry of a request could get another spare
// connection that times out while the request is on its way.
func (d *drill) dialSlowly(delay time.Duration, addr string) net.Conn {
	client, relay := net.Pipe()
	time.AfterFunc(delay, func() {
		defer relay.Close()
		member, err := d.dial(nil, addr)
		if err != nil {
			return // the client sees a closed connection
		}

		go func() {
			defer member.Close()
			io.Copy(member, relay)
		}()
		io.Copy(relay, member)
	})
	return slowConn{client, delay}
}

// slowly runs a command whose requests each take this long to reach the member.
func (d *drill) slowly(delay time.Duration, args ...string) result {
	dialer := coord.WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		return d.dialSlowly(delay, addr), nil
	})
	return execute(command.WithClientOptions(d.Context(), dialer), "", args...)
}

// The delay of the network doesn't shorten the time in which a client may use a new connection.
func TestHeaderTimeoutOnSlowNetwork(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		for unused, want := range map[time.Duration]error{
			4 * time.Second: nil,
			6 * time.Second: io.ErrClosedPipe,
		} {
			conn := d.dialSlowly(3*time.Second, "n1:7070")
			time.Sleep(unused) // virtual time

			_, err := io.WriteString(conn, "GET /livez HTTP/1.0\r\n\r\n")
			if !errors.Is(err, want) {
				d.Errorf("a request after %v: got %v, want %v", unused, err, want)
			}
			conn.Close()
		}
	})
}
