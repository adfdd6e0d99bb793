// Package callerenv has the variables by which a command such as coord lock gives its caller to the
// program that it runs. The command and the Go client read them here. The libraries for Python and
// Node.js have twins in their settings.
//
// They override COORD_TOKEN_FILE and its like, but only for the command's endpoints, only if the
// program can read the file, and only while it leaves those variables as it got them. In every other
// case, the program works as it would without them. The command sets no credentials in them if the
// program has its own for this cluster. ADR 32 has the reasons.
package callerenv

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// The names of the variables. An empty one is the same as none.
const (
	Endpoints = "COORD_OUTER_ENDPOINTS"
	Context   = "COORD_OUTER_CONTEXT" // unless the credentials come from elsewhere
	User      = "COORD_OUTER_USER"    // of the password in COORD_PASSWORD
	TokenFile = "COORD_OUTER_TOKEN_FILE"
	CA        = "COORD_OUTER_CACERT"
	Cert      = "COORD_OUTER_CERT"
	Key       = "COORD_OUTER_CERT_KEY"

	// Digests has the digests of IdentityVariables, TrustVariables and ContextVariable as the program
	// got them, with commas between.
	Digests = "COORD_OUTER_DIGESTS"

	ContextVariable = "COORD_CONTEXT"
)

// A program that changes one of these variables chooses its own identity, or its own CA. The
// password is left out, because its digest would allow guesses.
var (
	IdentityVariables = []string{"COORD_TOKEN", "COORD_TOKEN_FILE", "COORD_USER", "COORD_TLS_DIR", "COORD_CERT", "COORD_CERT_KEY"}
	TrustVariables    = []string{"COORD_TLS_DIR", "COORD_CACERT"}
)

// Digest returns an element of Digests. A copy of the values would keep a token in the environment
// of a program that has unset it.
func Digest(getenv func(string) string, variables ...string) string {
	h := sha256.New()
	for _, name := range variables {
		fmt.Fprintln(h, getenv(name))
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}

// Caller is what a program can use of the settings of its command. Each field may be empty.
type Caller struct {
	CA string

	// These are empty if the program has its own identity, because it would get the rights of both.
	Context, User    string
	Token, TokenFile string // at most one is set
	Cert, Key        string

	Denied bool // this user may not read the command's token or key, as under su
}

// For returns the caller for a client with these endpoints. It reports false unless all of them are
// the command's. secure says that the client has TLS settings, and ownIdentity that its flags or
// options have credentials.
func For(endpoints []string, secure, ownIdentity bool) (c Caller, ok bool) {
	digests := append(strings.Split(os.Getenv(Digests), ","), "")
	if digests[1] == Digest(os.Getenv, TrustVariables...) {
		c.CA = readable(CA)
	}
	if InheritsIdentity() && !ownIdentity {
		c.Context, c.User = os.Getenv(Context), os.Getenv(User)
		c.TokenFile = readable(TokenFile)
		if readable(Cert) != "" && readable(Key) == os.Getenv(Key) {
			c.Cert, c.Key = os.Getenv(Cert), os.Getenv(Key)
		}
		c.Denied = denied(TokenFile) || denied(Cert) || denied(Key)
	}

	if !endpoint.Covers(strings.Split(os.Getenv(Endpoints), ","), endpoints, secure || c.CA != "" || c.Cert != "") {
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

// InheritsIdentity reports whether this process runs under a command, and has left
// IdentityVariables as it got them.
func InheritsIdentity() bool {
	first, _, _ := strings.Cut(os.Getenv(Digests), ",")
	return first == Digest(os.Getenv, IdentityVariables...)
}

// ChoseContext reports whether this process runs under a command, and has set ContextVariable to
// another value than it got, but has left the endpoints.
func ChoseContext() bool {
	digests := strings.Split(os.Getenv(Digests), ",")
	changed := len(digests) > 2 && digests[2] != Digest(os.Getenv, ContextVariable)
	return changed && os.Getenv(ContextVariable) != "" && os.Getenv("COORD_ENDPOINTS") == os.Getenv(Endpoints)
}

// CheckContext is for a library that takes its endpoints from the environment. It reads no
// contexts, so it would use the command's cluster although the program has asked for another.
func CheckContext() error {
	if !ChoseContext() || os.Getenv(ContextVariable) == os.Getenv(Context) {
		return nil
	}
	return errors.New("COORD_CONTEXT may name another cluster than the outer command's, and the library reads no contexts; " +
		"set COORD_ENDPOINTS to that cluster, or unset COORD_CONTEXT")
}

// Lasting reports whether a path means the same file for other processes, and later.
func Lasting(path string) bool {
	return !strings.HasPrefix(path, "/proc/") && !strings.HasPrefix(path, "/dev/fd/") && path != "/dev/stdin"
}

// readable returns the file that a variable names, or "" if this process can't read it.
func readable(variable string) string {
	if tryToOpen(os.Getenv(variable)) != nil {
		return ""
	}
	return os.Getenv(variable)
}

func denied(variable string) bool { return errors.Is(tryToOpen(os.Getenv(variable)), fs.ErrPermission) }

func tryToOpen(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return cmp.Or(err, fs.ErrInvalid)
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}
