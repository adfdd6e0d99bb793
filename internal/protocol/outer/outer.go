// Package outer has the variables by which a command such as coord lock gives its caller to the
// program that it runs. The command and the Go client read them here. The libraries for Python and
// Node.js have twins in their settings.
//
// They are separate from COORD_TOKEN_FILE and its like, because they apply only to the command's
// endpoints, and because a file that the program can't read is no error. ADR 32 has the reasons.
package outer

import (
	"cmp"
	"os"
	"strings"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// The names of the variables. An empty one is the same as none.
const (
	Endpoints = "COORD_OUTER_ENDPOINTS"
	Context   = "COORD_OUTER_CONTEXT" // unless a flag has replaced its credentials
	User      = "COORD_OUTER_USER"    // of the password in COORD_PASSWORD
	TokenFile = "COORD_OUTER_TOKEN_FILE"
	CA        = "COORD_OUTER_CACERT"
	Cert      = "COORD_OUTER_CERT"
	Key       = "COORD_OUTER_CERT_KEY"
)

// Caller is what a program can use of the settings of its command.
type Caller struct {
	User             string
	Token, TokenFile string            // at most one is set
	TLS              certs.ClientFiles // only what the program's own files lack
}

// For returns the caller for a client with these endpoints and TLS files. It reports false unless
// all endpoints are the command's. secure says that the client uses TLS also without files.
func For(endpoints []string, own certs.ClientFiles, secure bool) (Caller, bool) {
	c := Caller{User: os.Getenv(User), TokenFile: readable(TokenFile)}

	own = own.Resolved()
	if own.CA == "" {
		c.TLS.CA = readable(CA)
	}
	if own.Cert == "" && own.Key == "" && readable(Cert) != "" && readable(Key) == os.Getenv(Key) {
		c.TLS.Cert, c.TLS.Key = os.Getenv(Cert), os.Getenv(Key)
	}

	secure = secure || cmp.Or(own, c.TLS) != certs.ClientFiles{}
	if !endpoint.Covers(strings.Split(os.Getenv(Endpoints), ","), endpoints, secure) {
		return Caller{}, false
	}

	// A daemon outlives its command. The path may then lead to any file of another process.
	if c.TokenFile != "" && !Lasting(c.TokenFile) {
		const maxBytes = 64
		raw, _ := userfile.Read(c.TokenFile, maxBytes) // such a file is like a missing one
		c.TokenFile = ""
		if strings.HasPrefix(string(raw), "coord-") {
			c.Token = strings.TrimSpace(string(raw))
		}
	}
	return c, true
}

// Lasting reports whether a path means the same file for other processes, and later.
func Lasting(path string) bool {
	return !strings.HasPrefix(path, "/proc/") && !strings.HasPrefix(path, "/dev/fd/") && path != "/dev/stdin"
}

// readable returns the file that a variable names, or "" if this process can't read it.
func readable(variable string) string {
	path := os.Getenv(variable)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return ""
	}

	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	f.Close()
	return path
}
