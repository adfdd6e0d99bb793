package e2e

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// relay is a proxy with TLS that serves a member below a path.
type relay struct {
	url         string
	connections atomic.Int64
	refusal     atomic.Pointer[func(*http.Request) int]
	onHandshake atomic.Pointer[func()] // runs while the client waits for the certificate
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

	serve := http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if refusal := r.refusal.Load(); refusal != nil {
			if status := (*refusal)(request); status != 0 {
				writePage(w, status)
				return
			}
		}
		forward.ServeHTTP(w, request)
	})

	dir := filepath.Join(s.certs, p.name)
	server := httptest.NewUnstartedServer(http.StripPrefix(prefix, serve))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{orPanic(tls.LoadX509KeyPair(dir+"/tls.crt", dir+"/tls.key"))}}
	server.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if hook := r.onHandshake.Load(); hook != nil {
			(*hook)()
		}
		return nil, nil
	}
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

// jsonPage stands for the status 200 with a JSON object, such as a gateway sends in maintenance.
const jsonPage = -1

func writePage(w http.ResponseWriter, status int) {
	if status != jsonPage {
		http.Error(w, "a page of the proxy", status)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	io.WriteString(w, `{"message":"maintenance","service":"gateway","id":"7","path":"/"}`)
}

// refuse lets the relay respond by itself. Only requests with the status 0 reach the member.
func (r *relay) refuse(status func(*http.Request) int) { r.refusal.Store(&status) }

func (r *relay) reopen() { r.refusal.Store(nil) }

// relayed returns a client whose only endpoint is a new relay.
func (s *stage) relayed(pass func(*http.Response) bool) (reply, *relay) {
	r := s.startRelay(s.members[0], pass)
	return s.client(nil, r.only()), r
}

// only returns the variable that makes the relay a program's only endpoint.
func (r *relay) only() string { return "COORD_ENDPOINTS=" + r.url }

func refuseAll(*http.Request) int { return http.StatusServiceUnavailable }

// ignoreAll acts like a frozen member.
func ignoreAll(r *http.Request) int {
	io.Copy(io.Discard, r.Body) // or the server doesn't notice a hang-up
	<-r.Context().Done()
	panic(http.ErrAbortHandler)
}

func passAll(*http.Response) bool { return true }

// stripHeaders acts like a proxy that passes on none of coord's own headers.
func stripHeaders(r *http.Response) bool {
	maps.DeleteFunc(r.Header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Coord-") })
	return true
}

// replaceField changes a field of a successful response for this path. It reports whether the
// response is fit to pass.
func replaceField(r *http.Response, path, field string, value any) bool {
	if r.Request.URL.Path != path || r.StatusCode >= 300 {
		return true
	}
	defer r.Body.Close()

	var fields dict
	if json.NewDecoder(r.Body).Decode(&fields) != nil {
		return false
	}
	fields[field] = value
	r.Body = io.NopCloser(bytes.NewReader(orPanic(json.Marshal(fields))))
	r.Header.Del("Content-Length")
	return true
}
