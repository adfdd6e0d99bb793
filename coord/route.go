package coord

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// This file makes the TLS settings, proxies and dialers that net/http accepts work for the WebSocket too.

// ownTLS returns a copy of a caller's settings without HTTP/2, which a WebSocket can't use. net/http adds HTTP/2 to the
// settings that it gets.
func ownTLS(t *tls.Config) *tls.Config {
	t = t.Clone()
	if t != nil {
		t.NextProtos = slices.Clip(slices.DeleteFunc(slices.Clone(t.NextProtos), func(p string) bool { return p == "h2" }))
	}
	return t
}

// proxyOf returns the proxy for an endpoint, or nil.
func (c *config) proxyOf(e endpoint.Endpoint) (*url.URL, error) {
	if c.proxyFor == nil || e.Socket != "" {
		return nil, nil
	}
	req, err := http.NewRequest(http.MethodGet, e.URL()+wsPath, nil)
	if err != nil {
		return nil, err
	}
	return c.proxyFor(req)
}

// tunnel returns the proxy of t in a form that the WebSocket library accepts. The library has no TLS for proxies: connect
// adds it.
func (t target) tunnel(*http.Request) (*url.URL, error) {
	if t.proxy == nil {
		return nil, nil
	}
	u := *t.proxy
	switch u.Scheme {
	case "https":
		u.Scheme = "http"
		if u.Port() == "" {
			u.Host = net.JoinHostPort(u.Hostname(), "443")
		}
	case "socks5h":
		u.Scheme = "socks5" // the library always lets the proxy resolve names
	}
	return &u, nil
}

// connect opens a connection to t, or to its proxy at addr.
func (c *config) connect(ctx context.Context, t target, network, addr string) (net.Conn, error) {
	switch {
	case t.Socket != "":
		network, addr = "unix", t.Socket
	case t.proxy == nil:
		addr = t.addr
	}
	conn, err := c.dialer(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	if conn.SetDeadline(time.Time{}) != nil {
		conn = withoutDeadlines{conn}
	}
	if t.proxy == nil || t.proxy.Scheme != "https" {
		return conn, nil
	}
	settings := new(tls.Config)
	if c.tls != nil {
		settings = c.tls.Clone()
	}
	if settings.ServerName == "" {
		settings.ServerName = t.proxy.Hostname()
	}
	return tls.Client(conn, settings), nil
}

// withoutDeadlines is a connection that doesn't support deadlines, such as a channel of SSH.
type withoutDeadlines struct{ net.Conn }

func (withoutDeadlines) SetDeadline(time.Time) error { return nil }

func (c withoutDeadlines) Write(p []byte) (int, error) {
	defer time.AfterFunc(clientWrite, func() { c.Close() }).Stop()
	return c.Conn.Write(p)
}
