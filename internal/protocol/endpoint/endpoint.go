// Package endpoint reads the addresses at which clients find members.
package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// DefaultPort is where members listen for clients.
const DefaultPort = 7070

// Endpoint is the address of a member, or of a name that stands for several.
type Endpoint struct {
	Secure     bool // HTTPS
	Host, Port string
	Prefix     string // escaped path below which a proxy serves the member, such as /coord
	Socket     string // path of a Unix socket, to connect to instead of Host and Port
}

// Default is the endpoint of a member on this machine.
var Default = Endpoint{Host: "127.0.0.1", Port: strconv.Itoa(DefaultPort)}

// String returns the form that Parse reads.
func (e Endpoint) String() string {
	if e.Socket != "" {
		return "unix:" + e.Socket
	}
	return e.URL()
}

// URL returns what the URLs of requests begin with.
func (e Endpoint) URL() string { return scheme(e.Secure) + e.Authority() + e.Prefix }

func scheme(secure bool) string {
	if secure {
		return "https://"
	}
	return "http://"
}

// Authority returns host:port, which requests name as their host.
func (e Endpoint) Authority() string { return net.JoinHostPort(e.Host, e.Port) }

// Redacted returns the text of an endpoint for messages: without credentials or a query, which may be secret.
func Redacted(s string) string {
	if strings.HasPrefix(s, "unix:/") {
		return s
	}
	if at := strings.LastIndexByte(s, '@'); at >= 0 {
		start := 0
		if i := strings.Index(s[:at], "://"); i >= 0 {
			start = i + len("://")
		}
		s = s[:start] + "xxx" + s[at:]
	}
	if i := strings.IndexAny(s, "?#"); i >= 0 {
		s = s[:i+1] + "xxx"
	}
	return s
}

var (
	// ownPath matches paths that were copied from a request or a browser, also behind a proxy. With the prefix
	// /coord/v1/nodes/a, a write to /b would go to the node /a/v1/nodes/b.
	ownPath = lazy.Regexp(`/(v1|ui)(/|$)`)
	// mistyped matches what is left of a second URL or a misplaced port, and dot segments, which a proxy may resolve.
	mistyped = lazy.Regexp(`//|[:,;]|/\.\.?(/|$)`)
)

// CheckScheme is for a client with credentials and without TLS settings. It returns an error for an
// endpoint on another machine that has no scheme. Plain HTTP would show the credentials to the
// network, and a guess of HTTPS would fail late in a cluster without TLS.
func CheckScheme(s string) error {
	e, err := Parse(s, false)
	ip := net.ParseIP(e.Host)
	local := strings.EqualFold(e.Host, "localhost") || ip.IsLoopback() || ip.IsUnspecified()
	if err != nil || local || strings.Contains(s, "://") { // Parse reports its own errors
		return nil
	}
	return fmt.Errorf("with credentials, the endpoint %s needs a scheme: write https://%[1]s, "+
		"or http://%[1]s to send them unencrypted", strings.TrimSpace(s))
}

// Parse reads "host", "host:port", "http[s]://host[:port][/prefix]" or "unix:PATH". Without a scheme, secure says whether it is
// HTTPS.
func Parse(s string, secure bool) (Endpoint, error) {
	s = strings.TrimSpace(s)
	if path, ok := strings.CutPrefix(s, "unix:"); ok && strings.Trim(path, "0123456789") != "" { // unix:7070 is a host
		return Endpoint{Host: Default.Host, Port: Default.Port, Socket: strings.TrimPrefix(path, "//")}, nil
	}
	text, schemed := s, strings.Contains(s, "://")
	if !schemed {
		text = scheme(secure) + s
	}
	u, err := url.Parse(text)
	credentials := strings.Contains(s, "@")
	s = Redacted(s)
	switch {
	case s == "":
		return Endpoint{}, errors.New("an endpoint is empty")
	case credentials:
		return Endpoint{}, fmt.Errorf("endpoint %q contains credentials; give them apart from it", s)
	case err != nil, u.Hostname() == "":
		return Endpoint{}, fmt.Errorf("endpoint %q is not a URL such as %s", s, Default)
	case u.Scheme != "http" && u.Scheme != "https":
		return Endpoint{}, fmt.Errorf("endpoint %q has the scheme %s; it is http or https", s, u.Scheme)
	case u.RawQuery != "" || u.Fragment != "":
		return Endpoint{}, fmt.Errorf("endpoint %q has more than a scheme, a host, a port and a prefix", s)
	case !schemed && strings.Trim(u.Path, "/") != "":
		return Endpoint{}, fmt.Errorf("endpoint %q has a path, so it must begin with http:// or https://", s)
	case mistyped().MatchString(strings.TrimRight(u.Path, "/")):
		return Endpoint{}, fmt.Errorf("endpoint %q has a path that isn't a prefix such as /coord", s)
	case ownPath().MatchString(u.Path):
		return Endpoint{}, fmt.Errorf("endpoint %q has a path of the API or the console; leave out /v1 or /ui and what follows", s)
	}
	e := Endpoint{Secure: u.Scheme == "https", Host: u.Hostname(), Port: cmp.Or(u.Port(), Default.Port)}
	e.Prefix = strings.TrimRight(u.EscapedPath(), "/")
	if n, err := strconv.ParseUint(e.Port, 10, 16); err != nil || n == 0 {
		return Endpoint{}, fmt.Errorf("endpoint %q has a port that is not 1 to 65535", s)
	}
	return e, nil
}
