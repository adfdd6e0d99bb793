package console

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/internal/base/iolock"
)

// A message is one line of JSON, a request or a response, followed by the body.

type request struct {
	ID            uint64 `json:"id"`
	Method        string `json:"method"`
	URL           string `json:"url"`
	Authorization string `json:"authorization"`
	IfMatch       string `json:"if_match"`
	IfNoneMatch   string `json:"if_none_match"`
	Unless        string `json:"unless"` // tag of an earlier response; the same body isn't sent again
}

type answer struct {
	ID     uint64 `json:"id"`
	Status int    `json:"status"`
	Tag    string `json:"tag"`
	Zxid   string `json:"zxid,omitempty"`
}

// Limits of one connection.
const (
	maxRequestLine = 32 << 10 // enough for the longest path, escaped
	maxRequests    = 32       // in progress; the connection isn't read beyond that
)

// Socket serves one WebSocket connection of the page.
type Socket struct {
	API          http.Handler
	Conn         *websocket.Conn
	Handshake    *http.Request // each request has its context, host, address and client certificate
	IdleTimeout  time.Duration
	BodyTimeout  time.Duration
	WriteTimeout time.Duration

	writing iolock.Mutex
}

// Serve returns when the connection has ended or stop is closed. It closes the connection.
func (s *Socket) Serve(stop <-chan struct{}) {
	var requests errgroup.Group
	requests.SetLimit(maxRequests)
	defer requests.Wait()
	ctx, cancel := context.WithCancel(s.Handshake.Context())
	defer cancel()
	go func() {
		select {
		case <-stop:
		case <-ctx.Done():
		}
		s.Conn.Close()
	}()
	message := bufio.NewReaderSize(nil, maxRequestLine)
	for {
		s.Conn.SetReadDeadline(time.Now().Add(s.IdleTimeout))
		_, next, err := s.Conn.NextReader()
		if err != nil {
			return
		}
		s.Conn.SetReadDeadline(time.Now().Add(s.BodyTimeout))
		message.Reset(next)
		if err := s.start(ctx, &requests, message); err != nil {
			reason := websocket.FormatCloseMessage(websocket.ClosePolicyViolation, "invalid request")
			s.Conn.WriteControl(websocket.CloseMessage, reason, time.Now().Add(s.WriteTimeout))
			return
		}
	}
}

// start starts the request of a message. The API reads the body straight from the connection, within its own limits.
func (s *Socket) start(ctx context.Context, requests *errgroup.Group, message *bufio.Reader) error {
	line, err := message.ReadSlice('\n')
	if err != nil {
		return err
	}
	var in request
	if err := json.Unmarshal(line, &in); err != nil {
		return err
	}
	r, err := s.newRequest(ctx, &in)
	if err != nil {
		return err
	}
	serve := func() error { s.serve(&in, r); return nil }
	if _, err := message.Peek(1); err == io.EOF {
		requests.Go(serve)
		return nil
	} else if err != nil {
		return err
	}
	body, feed := io.Pipe()
	r.Body, r.ContentLength = body, -1
	requests.Go(serve)
	_, err = io.Copy(feed, message)
	return feed.CloseWithError(err) // a message that breaks off must not look like a shorter body
}

func (s *Socket) newRequest(ctx context.Context, in *request) (*http.Request, error) {
	if !strings.HasPrefix(in.URL, "/v1/") && !strings.HasPrefix(in.URL, ViewsPath) {
		return nil, fmt.Errorf("%q is neither a route of the API nor a view", in.URL)
	}
	r, err := http.NewRequestWithContext(ctx, in.Method, in.URL, http.NoBody)
	if err != nil {
		return nil, err
	}
	r.Host = s.Handshake.Host
	r.RemoteAddr = s.Handshake.RemoteAddr
	r.TLS = s.Handshake.TLS
	for name, value := range map[string]string{"Authorization": in.Authorization, "If-Match": in.IfMatch, "If-None-Match": in.IfNoneMatch} {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	return r, nil
}

func (s *Socket) serve(in *request, r *http.Request) {
	defer r.Body.Close()
	defer func() {
		if recover() != nil { // http.ErrAbortHandler
			s.Conn.Close()
		}
	}()
	w := &response{socket: s, to: in, header: http.Header{}, status: http.StatusOK}
	s.API.ServeHTTP(w, r)
	if !w.sent {
		w.Write(nil)
	}
}

// response sends each Write as a message; the API writes a whole response at once. It doesn't buffer, so a response counts
// against the client's share of memory until it is sent.
type response struct {
	socket *Socket
	to     *request
	header http.Header
	status int
	sent   bool
}

func (w *response) Header() http.Header    { return w.header }
func (w *response) WriteHeader(status int) { w.status = status }

func (w *response) Write(body []byte) (int, error) {
	w.sent = true
	out := answer{
		ID: w.to.ID, Status: w.status, Tag: fmt.Sprintf("%.12x", sha256.Sum256(body)), Zxid: w.header.Get("Coord-Zxid"),
	}
	n := len(body)
	if out.Tag == w.to.Unless {
		out.Status, body = http.StatusNotModified, nil
	}
	if err := w.socket.send(&out, body); err != nil {
		w.socket.Conn.Close()
		return 0, err
	}
	return n, nil
}

func (s *Socket) send(out *answer, body []byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.Conn.SetWriteDeadline(time.Now().Add(s.WriteTimeout))
	w, err := s.Conn.NextWriter(websocket.BinaryMessage)
	if err != nil {
		return err
	}
	json.NewEncoder(w).Encode(out)
	w.Write(body)
	return w.Close() // also returns the errors of earlier writes
}
