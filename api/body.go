package api

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// readBody reads the whole body. Only after that can net/http notice that the client has
// disconnected.
func (c *call) readBody() error {
	if c.r.ContentLength == 0 || c.r.Body == http.NoBody {
		return nil
	}
	limit, err := c.bodyLimit()
	if err != nil {
		return err
	}
	limit = min(limit, c.s.frontend.Bodies.Alone())
	if c.r.ContentLength > limit {
		return c.tooLarge(c.r.ContentLength, limit)
	}
	pool, err := c.takeOne(c.s.frontend.Uploads)
	if err != nil {
		return err
	}
	defer pool.Give(c.who.Client, 1)
	c.body, err = c.readAll(limit)
	return err
}

// unreadBodyTime is how long a response waits for a body that the server doesn't read. Clients
// often send the whole body before they read the response, so net/http first reads up to 256 KiB of
// it. Without a deadline, it could wait for ever.
const unreadBodyTime = time.Second

// limitUnreadBody sets this deadline. net/http sets a new one for the next request.
func (c *call) limitUnreadBody() {
	if c.r.ContentLength != 0 && c.r.Body != http.NoBody && !c.bodyOver {
		http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(unreadBodyTime))
	}
}

// bodyLimit returns the maximum length of the body, or an error if such a body isn't supported.
func (c *call) bodyLimit() (int64, error) {
	if enc := c.r.Header.Get("Content-Encoding"); enc != "" && !strings.EqualFold(enc, "identity") {
		c.setHeader("Accept-Encoding", "identity")
		return 0, problem.WithHint(http.StatusUnsupportedMediaType, op.BadRequest, "Send the body as it is, without Content-Encoding.",
			"the body is encoded as %.64q", enc)
	}
	if len(c.r.Header["Content-Range"]) > 0 {
		return 0, op.Errorf(op.BadRequest, "partial writes (Content-Range) aren't supported; send the whole body")
	}
	if strings.HasPrefix(strings.ToLower(c.r.Header.Get("Content-Type")), "multipart/") {
		return 0, problem.WithHint(http.StatusUnsupportedMediaType, op.BadRequest,
			"Send the bytes alone, with curl --data-binary instead of -F.", "the body is multipart")
	}
	limit := c.requestBytes
	switch c.route.body {
	case noBody:
		return 0, op.Errorf(op.BadRequest, "%s has no body here; put the parameters into the query of the URL", c.r.Method)
	case jsonBody:
		limit *= 2 // escapes and base64
	}
	return limit, nil
}

// readAll reads the body within BodyTimeout. Then it removes the deadline, because net/http
// continues to read, to notice a client that disconnects.
func (c *call) readAll(limit int64) ([]byte, error) {
	rc := http.NewResponseController(c.w)
	rc.SetReadDeadline(time.Now().Add(c.s.limits.BodyTimeout))
	body, err := c.receive(limit)
	c.bodyOver = err == nil || errors.Is(err, os.ErrDeadlineExceeded)
	if err != nil {
		return nil, c.bodyError(err)
	}
	rc.SetReadDeadline(time.Time{})
	return body, nil
}

// shortBody is the maximum length of a body whose buffer is allocated before the body arrives. A
// client that sends nothing takes as much memory anyway.
const shortBody = 1024

func (c *call) receive(limit int64) ([]byte, error) {
	n := c.r.ContentLength
	if n < 0 || n > memory.MaxReused {
		return io.ReadAll(meteredBody{&c.footprint, http.MaxBytesReader(c.w, c.r.Body, limit)})
	}
	r := meteredBody{&c.footprint, c.r.Body}

	// The memory doubles as the body arrives. Only the last step becomes garbage.
	start := memory.Borrow(0)
	defer func() { start.Release() }()
	for size := shortBody; size < int(n); size *= 2 {
		longer := memory.Borrow(size)
		got := copy(longer.Bytes, start.Bytes)
		start.Release()
		start = longer
		if _, err := io.ReadFull(r, start.Bytes[got:]); err != nil {
			return nil, err
		}
	}
	body := make([]byte, n)
	_, err := io.ReadFull(r, body[copy(body, start.Bytes):])
	return body, err
}

func (c *call) bodyError(err error) error {
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return c.tooLarge(e.Limit+1, e.Limit)
	}
	if _, ok := errors.AsType[*frontend.Refusal](err); ok {
		return err
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return problem.WithHint(http.StatusRequestTimeout, op.Timeout, "Send the whole body within that time, or raise --body-timeout.",
			"the body did not come within %s", c.s.limits.BodyTimeout)
	}
	return op.Errorf(op.BadRequest, "the body could not be read: %s", err)
}

// tooLarge returns the error for a body that has at least have bytes.
func (c *call) tooLarge(have, limit int64) error {
	name := "request_bytes"
	switch {
	case limit == c.s.frontend.Bodies.Alone():
		name = "option max-body-memory, and a 32nd of the member's memory"
	case c.route.body == jsonBody:
		name = "twice request_bytes"
	}
	e := op.Errorf(op.TooLarge, "the body has at least %d bytes, and the limit is %d (%s)", have, limit, name)
	e.Have, e.Limit = have, limit
	return e
}
