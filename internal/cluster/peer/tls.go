package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/coord-kv/coord/internal/base/certs"
)

// TLS says how members encrypt their connections and prove their names. The zero value means plain TCP.
type TLS struct {
	Certs *certs.Store

	// Optional also allows plain connections, for the time in which a cluster switches to TLS. It gives no protection
	// against a false member.
	Optional bool
}

// tlsHandshake is the first byte of a TLS connection. It differs from the first byte of magic.
const tlsHandshake = 0x16

// dialer returns a Dial that accepts only the certificate of this member.
func (t TLS) dialer(dial Dial, member string) Dial {
	if t.Certs == nil {
		return dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		raw, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		config := t.Certs.Peer()
		config.ServerName = certs.MemberHost(member)
		conn := tls.Client(raw, config)
		if err = conn.HandshakeContext(ctx); err == nil {
			return tlsConn{conn}, nil
		}
		raw.Close()
		// A member without TLS closes the connection. Other errors never lead to a plain connection: that would hide a
		// wrong certificate until TLS is required.
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
			return nil, err
		}
		if t.Optional {
			return dial(ctx, addr)
		}
		return nil, fmt.Errorf("%s closed the connection during the TLS handshake; check that it has tls-dir: %w", member, err)
	}
}

// accept makes the TLS handshake if the dialler begins one, and reads the first opening. The returned connection
// replaces raw. The caller must call verify before it acts on the opening.
func (t TLS) accept(raw net.Conn) (net.Conn, opening, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(raw, first); err != nil {
		return nil, opening{}, err
	}
	all := io.MultiReader(bytes.NewReader(first), raw)
	if first[0] != tlsHandshake {
		o, err := readOpening(all)
		return raw, o, err
	}
	if t.Certs == nil {
		return nil, opening{}, errors.New("the connection uses TLS, but this member has no tls-dir")
	}
	conn := tlsConn{tls.Server(peekedConn{raw, all}, t.Certs.Peer())}
	o, err := readOpening(conn)
	return conn, o, err
}

// verify returns an error unless an accepted connection may act as this member.
func (t TLS) verify(conn net.Conn, member string) error {
	if c, ok := conn.(tlsConn); ok {
		return certs.VerifyMember(c.ConnectionState().PeerCertificates[0], member)
	}
	if t.Certs != nil && !t.Optional {
		return errors.New("TLS is required between members: set tls-dir on all of them, and tls-peers to optional while they switch")
	}
	return nil
}

// tlsConn is a TLS connection whose Close never blocks. The Close of tls.Conn sends an alert, and can wait for seconds
// if the other member is frozen. Frames have lengths, so truncation is detected without the alert.
type tlsConn struct{ *tls.Conn }

func (c tlsConn) Close() error { return c.NetConn().Close() }

// peekedConn is a connection that returns its first byte again.
type peekedConn struct {
	net.Conn
	all io.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.all.Read(p) }
