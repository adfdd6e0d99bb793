package router

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/op"
)

// nodePath returns the path of a node from an escaped URL path: the part after /v1/nodes. An empty path and "/" mean the root.
//
// %2F is a slash: names can't contain one, and generated clients encode the slashes of a path parameter. They may also encode the
// first slash, as in /v1/nodes/%2Fa%2Fb.
//
// Any other path that isn't in canonical form is refused. ServeMux of net/http would instead redirect "/a//b" and "/a/../b" to
// another node, and curl -L would repeat a PUT there.
func nodePath(escaped string) (string, error) {
	if escaped == "" || escaped == op.Root {
		return op.Root, nil
	}
	if len(escaped) > 3*op.MaxPathBytes {
		return "", op.Errorf(op.BadPath, "the path is longer than %d bytes", op.MaxPathBytes)
	}
	if !strings.Contains(escaped, "%") {
		return escaped, op.CheckPath(escaped)
	}
	path, err := unescape(escaped)
	if err != nil {
		return "", err
	}
	if strings.HasPrefix(path, "//") && !strings.HasPrefix(escaped, "//") {
		path = path[1:]
	}
	return path, op.CheckPath(path)
}

func unescape(s string) (string, error) {
	plain, err := url.PathUnescape(s)
	if err != nil {
		return "", op.Errorf(op.BadPath, "the path has %s, which is not a percent-encoding", err.(url.EscapeError))
	}
	return plain, nil
}

// pathSegment decodes one segment of a URL path: the name of a lock, a queue or the like. With paths, the name may also be
// a path that begins with a slash.
func pathSegment(seg string, paths bool) (string, error) {
	if !strings.Contains(seg, "%") {
		return seg, nil
	}
	name, err := unescape(seg)
	if err != nil {
		return "", err
	}
	if strings.Contains(name, "/") && !(paths && name[0] == '/') {
		return "", op.Errorf(op.BadPath, "a name can't contain a slash, which %%2F stands for")
	}
	return name, nil
}

// SentPath returns the path of a request as the client sent it. If that has a character that should have been escaped,
// URL.EscapedPath encodes the decoded path again, and a %2F in it is lost.
func SentPath(u *url.URL) string {
	if u.RawPath != "" {
		return u.RawPath
	}
	return u.EscapedPath()
}

// OriginalPath returns the URL path that the client has sent, given the one that has arrived and the values of spec.PathHeader. The
// header only confirms what a proxy can have made of that path. Otherwise it would get around a proxy that blocks some paths.
func OriginalPath(arrived string, header []string) (string, error) {
	if len(header) == 0 {
		return arrived, nil
	}
	sent := header[0]
	if len(header) > 1 || !mayArriveAs(sent, arrived) {
		return "", problem.WithHint(0, op.BadRequest, "A proxy must pass the path on as it is, apart from a prefix that it removes.",
			"a proxy has changed the URL: its path is %.200q, but %s says that it was %.200q", arrived, spec.PathHeader, strings.Join(header, ", "))
	}
	return sent, nil
}

var slashes = lazy.Regexp(`//+`)

// mayArriveAs reports whether a proxy can turn the path sent into the one that has arrived, without losing a character of a name.
// A proxy may encode a name in another way, decode %2F, turn backslashes into slashes, and merge slashes. None does the reverse.
func mayArriveAs(sent, arrived string) bool {
	want, sentOK := segments(sent)
	got, arrivedOK := segments(arrived)
	if !sentOK || !arrivedOK {
		return false
	}
	if slices.Equal(got, want) {
		return true
	}
	decoded := strings.Join(want, "/")
	for _, path := range []string{decoded, strings.ReplaceAll(decoded, `\`, "/")} {
		merged := slashes().ReplaceAllString(path, "/")
		if slices.Equal(got, strings.Split(path, "/")) || slices.Equal(got, strings.Split(merged, "/")) {
			return true
		}
	}
	return false
}

// segments splits a URL path at its slashes, and decodes each part.
func segments(escaped string) (parts []string, ok bool) {
	for seg := range strings.SplitSeq(escaped, "/") {
		part, err := url.PathUnescape(seg)
		if err != nil {
			return nil, false
		}
		parts = append(parts, part)
	}
	return parts, true
}

// plainPath decodes characters of a URL path that need no percent-encoding (RFC 3986, 6.2.2.2). For example, /v1/node%73 becomes
// /v1/nodes.
func plainPath(escaped string) string {
	if !strings.Contains(escaped, "%") {
		return escaped
	}
	b := make([]byte, 0, len(escaped))
	for i := 0; i < len(escaped); i++ {
		if i+2 < len(escaped) && escaped[i] == '%' {
			n, err := strconv.ParseUint(escaped[i+1:i+3], 16, 8)
			if err == nil && isUnreserved(byte(n)) {
				b = append(b, byte(n))
			} else {
				b = append(b, escaped[i:i+3]...)
			}
			i += 2
			continue
		}
		b = append(b, escaped[i])
	}
	return string(b)
}

func isUnreserved(c byte) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || strings.IndexByte("-._~", c) >= 0
}
