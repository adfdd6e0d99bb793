package fastpath

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// response is an http.ResponseWriter that sends a response with one write. If the handler has set Content-Length, a long body is
// sent at once instead of being copied: the handler counts its memory only until Write returns.
type response struct {
	to      io.Writer
	failed  error       // of a write
	expired atomic.Bool // SetWriteDeadline has ended this response
	*draft              // nil between requests

	date   string
	second int64 // of date
}

// draft is the unsent part of a response. Connections share drafts, which therefore stay in the processor's cache.
type draft struct {
	header     http.Header
	fields     []field
	begun      bool // the status is set
	head, body []byte
	framed     bool // head is complete, because it has a Content-Length or needs none
	empty      bool // the status allows no body
	last       bool // the connection must be closed afterwards
}

type field struct {
	name   string
	values []string
}

var drafts = sync.Pool{New: func() any { return &draft{header: http.Header{}} }}

// maxCopied is the length of a body up to which a copy is cheaper than another write.
const maxCopied = 16 << 10

func (w *response) start() {
	w.draft = drafts.Get().(*draft)
	w.expired.Store(false)
}

func (w *response) Header() http.Header { return w.header }

// SetReadDeadline is for http.ResponseController. The body has already arrived.
func (w *response) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline is for http.ResponseController too. It takes only a deadline that has passed,
// with which another goroutine ends the response: from then on, each write that has to wait fails.
// No route of the fast path needs more time than the server gives it.
func (w *response) SetWriteDeadline(t time.Time) error {
	if c, ok := w.to.(net.Conn); ok && !t.IsZero() && t.Before(time.Now()) {
		w.expired.Store(true)
		return c.SetWriteDeadline(t)
	}
	return nil
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

func (w *response) WriteHeader(status int) {
	if w.begun {
		return
	}
	w.begun = true
	w.empty = status == http.StatusNoContent || status == http.StatusNotModified
	w.sortFields()
	b := strconv.AppendInt(append(w.head, "HTTP/1.1 "...), int64(status), 10)
	b = append(append(append(b, ' '), http.StatusText(status)...), "\r\n"...)
	for _, f := range w.fields {
		for _, value := range f.values {
			if !printable(value) {
				value = oneLine.Replace(value)
			}
			b = appendField(b, f.name, value)
			w.framed = w.framed || f.name == "Content-Length"
			w.last = w.last || (f.name == "Connection" && value == "close")
		}
	}
	if now := time.Now(); now.Unix() != w.second {
		w.date, w.second = now.UTC().Format(http.TimeFormat), now.Unix()
	}
	w.head = appendField(b, "Date", w.date)
	w.framed = w.framed || w.empty
	if w.framed {
		w.head = append(w.head, "\r\n"...)
	}
}

// sortFields lists the headers in the order of their names. These are usually the names of the previous answer.
func (w *response) sortFields() {
	same := len(w.fields) == len(w.header)
	for i := 0; same && i < len(w.fields); i++ {
		w.fields[i].values, same = w.header[w.fields[i].name]
	}
	if same {
		return
	}
	w.fields = w.fields[:0]
	for name, values := range w.header {
		w.fields = append(w.fields, field{name, values})
	}
	slices.SortFunc(w.fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
}

func appendField(b []byte, name, value string) []byte {
	return append(append(append(append(b, name...), ": "...), value...), "\r\n"...)
}

func (w *response) Write(p []byte) (n int, err error) {
	w.WriteHeader(http.StatusOK)
	switch {
	case w.empty:
		return 0, http.ErrBodyNotAllowed
	case !w.framed || len(w.body)+len(p) <= maxCopied:
		w.body = append(w.body, p...)
		return len(p), nil
	}
	if w.flush() == nil {
		n, w.failed = w.to.Write(p)
	}
	return n, w.failed
}

func (w *response) flush() error {
	w.head = append(w.head, w.body...)
	if len(w.head) > 0 && w.failed == nil {
		_, w.failed = w.to.Write(w.head)
	}
	w.head, w.body = w.head[:0], w.body[:0]
	return w.failed
}

// finish sends the rest of the response, and reports whether another one may follow.
func (w *response) finish() bool {
	w.WriteHeader(http.StatusOK)
	if !w.framed {
		w.head = append(strconv.AppendInt(append(w.head, "Content-Length: "...), int64(len(w.body)), 10), "\r\n\r\n"...)
	}
	more := w.flush() == nil && !w.last
	clear(w.header)
	for i := range w.fields {
		w.fields[i].values = nil
	}
	*w.draft = draft{header: w.header, fields: w.fields, head: w.head, body: w.body}
	drafts.Put(w.draft)
	w.draft = nil
	return more
}
