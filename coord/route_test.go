package coord_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
)

// tunnelTo returns a proxy that connects the address example.com:1 to another one.
func tunnelTo(t *testing.T, addr string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != "example.com:1" {
			http.Error(w, r.Method+" "+r.Host, http.StatusForbidden)
			return
		}
		there, err := net.Dial("tcp", addr)
		if err != nil {
			t.Error(err)
			return
		}
		defer there.Close()
		w.WriteHeader(http.StatusOK)
		here, buffered, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer here.Close()
		go func() {
			io.Copy(there, buffered)
			there.Close()
		}()
		io.Copy(here, there)
	})
}

// likeSSH is a connection without deadlines.
type likeSSH struct{ net.Conn }

func (likeSSH) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (likeSSH) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (likeSSH) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// TestRoutes: TLS settings, proxies and dialers work both for requests and for the WebSocket.
func TestRoutes(t *testing.T) {
	behind := ok(url.Parse(coordtest.Start(t, 1).Endpoints()[0]))(t)
	member := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(behind) }})
	member.EnableHTTP2, member.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	member.StartTLS()
	defer member.Close()
	addr := member.Listener.Addr().String()
	plain, secure := httptest.NewServer(tunnelTo(t, addr)), httptest.NewTLSServer(tunnelTo(t, addr))
	defer plain.Close()
	defer secure.Close()
	settings := &tls.Config{RootCAs: x509.NewCertPool(), NextProtos: []string{"h2", "http/1.1"}} // as net/http leaves them
	settings.RootCAs.AddCert(member.Certificate())

	// dial opens only the addresses of this test. example.com is the name in the certificate.
	dial := func(addrs map[string]string) coord.Option {
		return coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, addrs[addr])
			return likeSSH{c}, err
		})
	}
	through := func(s *httptest.Server) []coord.Option {
		u := ok(url.Parse(s.URL))(t)
		return []coord.Option{coord.WithEndpoints("example.com:1"), coord.WithProxy(http.ProxyURL(u)), dial(map[string]string{u.Host: u.Host})}
	}
	for name, opts := range map[string][]coord.Option{
		"direct":      {coord.WithEndpoints(addr)},
		"dialer":      {coord.WithEndpoints("example.com:1"), dial(map[string]string{"example.com:1": addr})},
		"HTTP proxy":  through(plain),
		"HTTPS proxy": through(secure),
	} {
		t.Run(name, func(t *testing.T) {
			c := ok(coord.Dial(t.Context(), append(opts, coord.WithTLS(settings))...))(t)
			defer c.Close()
			ok(c.Get(t.Context(), "/"))(t)
			if _, _, err := coord.Ask(t.Context(), c, spec.WhoAmI, &spec.None{}); err != nil {
				t.Error(err)
			}
		})
	}
	if !slices.Equal(settings.NextProtos, []string{"h2", "http/1.1"}) {
		t.Errorf("the settings have changed: %q", settings.NextProtos)
	}
}
