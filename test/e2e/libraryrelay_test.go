package e2e

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"sync/atomic"
)

// relay is a proxy with TLS that serves a member below a path.
type relay struct {
	url         string
	connections atomic.Int64
}

// startRelay shows each response to pass. If that returns false, it closes the connection instead.
func (s *stage) startRelay(p *process, pass func(*http.Response) bool) *relay {
	const prefix = "/below/coord"
	r := new(relay)
	quiet := log.New(io.Discard, "", 0)

	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: p.http})
	forward.Transport = p.https.Transport
	forward.ErrorLog = quiet
	forward.ModifyResponse = func(response *http.Response) error {
		if !pass(response) {
			return http.ErrAbortHandler
		}
		return nil
	}
	forward.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {
		panic(http.ErrAbortHandler)
	}

	dir := filepath.Join(s.certs, p.name)
	server := httptest.NewUnstartedServer(http.StripPrefix(prefix, forward))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{orPanic(tls.LoadX509KeyPair(dir+"/tls.crt", dir+"/tls.key"))}}
	server.Config.ErrorLog = quiet
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			r.connections.Add(1)
		}
	}
	server.StartTLS()
	s.t.Cleanup(func() { server.Config.Close() })

	r.url = server.URL + prefix
	return r
}

// relayed returns a client whose only endpoint is a new relay.
func (s *stage) relayed(pass func(*http.Response) bool) (reply, *relay) {
	r := s.startRelay(s.members[0], pass)
	return s.client(nil, "COORD_ENDPOINTS="+r.url), r
}

func passAll(*http.Response) bool { return true }
