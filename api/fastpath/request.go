package fastpath

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// request is the memory for the requests of one connection.
type request struct {
	http.Request
	blank  *http.Request // what all requests have in common
	values []string      // of the headers
	body   body
}

type body struct{ strings.Reader }

func (*body) Close() error { return nil }

func (r *request) init(ctx context.Context, remote string) {
	r.blank = (&http.Request{
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody, RemoteAddr: remote,
	}).WithContext(ctx)
}

// parse reads the request at the start of input, and returns its length, or 0 if it isn't simple. A simple request has arrived
// completely. Its head is printable ASCII in the usual form, and has no header twice and none that changes how the message or the
// connection is read. FuzzParse checks that net/http would give the handler the same request.
func (r *request) parse(input []byte) int {
	head, rest, complete := bytes.Cut(input, []byte("\r\n\r\n"))
	if !complete {
		return 0
	}
	r.Request, r.values = *r.blank, r.values[:0]
	clear(r.Header)
	line, lines, _ := strings.Cut(string(head), "\r\n")
	if !r.parseStart(line) {
		return 0
	}
	for line := range strings.SplitSeq(lines, "\r\n") {
		if !r.parseHeader(line) {
			return 0
		}
	}
	if r.Host == "" || r.ContentLength > int64(len(rest)) {
		return 0
	}
	if r.ContentLength > 0 {
		r.body.Reset(string(rest[:r.ContentLength]))
		r.Body = &r.body
	}
	return len(input) - len(rest) + int(r.ContentLength)
}

func (r *request) parseStart(line string) bool {
	method, rest, _ := strings.Cut(line, " ")
	target, proto, _ := strings.Cut(rest, " ")
	switch method {
	case http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete:
	default:
		return false
	}
	u, err := url.ParseRequestURI(target)
	r.Method = method
	r.RequestURI = target
	r.URL = u
	return err == nil && proto == r.Proto && target[0] == '/' && printable(target)
}

func (r *request) parseHeader(line string) bool {
	name, value, ok := strings.Cut(line, ":")
	if !ok || !isWord(name, "-") || !printable(value) {
		return false
	}
	name, value = http.CanonicalHeaderKey(name), strings.TrimSpace(value)
	switch name {
	case "Transfer-Encoding", "Trailer", "Expect", "Upgrade", "Pragma":
		return false
	case "Host":
		ok, r.Host = r.Host == "" && isWord(value, "-._:[]"), value
		return ok
	case "Connection":
		ok = strings.EqualFold(value, "keep-alive")
	case "Content-Length":
		n, err := strconv.ParseUint(value, 10, 16)
		ok, r.ContentLength = err == nil, int64(n)
	}
	n := len(r.values)
	r.values = append(r.values, value)
	r.Header[name] = r.values[n : n+1 : n+1]
	return ok && len(r.Header) == n+1
}

func printable(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// isWord reports whether s isn't empty, and has only ASCII letters, digits and these other characters.
func isWord(s, others string) bool {
	for _, c := range []byte(s) {
		if lower := c | 0x20; (lower < 'a' || lower > 'z') && (c < '0' || c > '9') && strings.IndexByte(others, c) < 0 {
			return false
		}
	}
	return s != ""
}
