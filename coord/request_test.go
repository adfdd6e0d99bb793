package coord

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

var readRoot = &Request{Method: "GET", Path: "/v1/nodes/"}

func clientWith(t *testing.T, opts ...Option) *Client {
	t.Helper()
	c, err := New(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAnswerZxid(t *testing.T) {
	for header, want := range map[string]Zxid{"41": 41, "": 0, "soon": 0} {
		e := newEndpoint(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Coord-Zxid", header) })
		if a, err := clientWith(t, WithEndpoints(e.URL)).Do(t.Context(), readRoot); err != nil || a.Zxid() != want {
			t.Errorf("header %q: %+v, %v", header, a, err)
		}
	}
}

// TestWithToken: the token is sent without the white space that a file adds, and an empty token isn't sent.
func TestWithToken(t *testing.T) {
	for token, want := range map[string]string{"abc\n": "Bearer abc", " ": ""} {
		e := newEndpoint(t, good("{}"))
		if _, err := clientWith(t, WithEndpoints(e.URL), WithToken(token)).Do(t.Context(), readRoot); err != nil {
			t.Fatal(err)
		}
		if got := e.requests()[0].Header.Get("Authorization"); got != want {
			t.Errorf("token %q was sent as %q", token, got)
		}
	}
}

// TestWithTLS: an endpoint without a scheme uses HTTPS, and must have a certificate of the given CA.
func TestWithTLS(t *testing.T) {
	s := httptest.NewUnstartedServer(good("{}"))
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.StartTLS()
	defer s.Close()
	read := func(roots *x509.CertPool) error {
		c := clientWith(t, WithEndpoints(s.Listener.Addr().String()), WithTLS(&tls.Config{RootCAs: roots}), WithSingleAttempt())
		_, err := c.Do(t.Context(), readRoot)
		return err
	}
	if err := read(x509.NewCertPool()); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("without the CA: %v", err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	if err := read(roots); err != nil {
		t.Errorf("with the CA: %v", err)
	}
}

func TestWithSingleAttempt(t *testing.T) {
	busy := trouble(http.StatusServiceUnavailable, op.Overloaded, op.Refused)
	a, b := newEndpoint(t, busy, good("{}")), newEndpoint(t, busy, good("{}"))
	c := clientWith(t, WithEndpoints(a.URL, b.URL), WithSingleAttempt())
	c.cfg.comparison = nil // its requests would use up the scripted responses
	_, err := c.Do(t.Context(), readRoot)
	if !errors.Is(err, &Error{Code: op.Overloaded}) || len(a.requests()) != 1 || len(b.requests()) != 1 {
		t.Errorf("%d and %d requests: %v", len(a.requests()), len(b.requests()), err)
	}
}

// TestBackup: Backup retries until a member sends. The download outlives the context, and Close ends it.
func TestBackup(t *testing.T) {
	proceed := make(chan struct{}, 1)
	e := newEndpoint(t, trouble(http.StatusServiceUnavailable, op.Overloaded, op.Refused), func(w http.ResponseWriter, r *http.Request) {
		for {
			w.(http.Flusher).Flush()
			select {
			case <-proceed:
				io.WriteString(w, "state")
			case <-r.Context().Done():
				return
			}
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	body, err := clientWith(t, WithEndpoints(e.URL)).Backup(ctx)
	cancel()
	if err != nil {
		t.Fatal(err)
	}
	proceed <- struct{}{}
	data := make([]byte, len("state"))
	if _, err := io.ReadFull(body, data); err != nil || string(data) != "state" {
		t.Errorf("after the end of the context: %q, %v", data, err)
	}
	go body.Close()
	if _, err := io.ReadAll(body); err == nil {
		t.Error("a download that was closed ended like a complete one")
	}
}

func TestBackupDenied(t *testing.T) {
	e := newEndpoint(t, trouble(http.StatusForbidden, op.Denied, op.Refused))
	if body, err := clientWith(t, WithEndpoints(e.URL)).Backup(t.Context()); body != nil || !errors.Is(err, ErrDenied) {
		t.Errorf("%v, %v", body, err)
	}
}
