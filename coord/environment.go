package coord

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// WithEnvironment takes credentials and TLS files from the environment variables of the command coord:
//
//   - COORD_TOKEN or COORD_TOKEN_FILE, as with WithToken and WithTokenFile. Two different tokens are an error
//   - COORD_USER and COORD_PASSWORD, as with WithBasicAuth
//   - COORD_TLS_DIR, COORD_CACERT, COORD_CERT and COORD_CERT_KEY. Each connection reads the certificate again
//
// Other options for credentials or TLS have precedence, in any order. COORD_ENDPOINTS needs no option. The contexts of the
// command aren't read. But under a command such as coord lock, the client takes that command's
// credentials and TLS files, if all its endpoints are the command's.
func WithEnvironment() Option { return func(c *config) { c.environment = true } }

var (
	credentialVariables = []string{"COORD_TOKEN", "COORD_TOKEN_FILE", "COORD_USER"}
	tlsVariables        = []string{"COORD_TLS_DIR", "COORD_CACERT", "COORD_CERT", "COORD_CERT_KEY"}
)

func (c *config) hasCredentials() bool { return c.header != "" || c.token != nil }

// readEnvironment sets what no option has set.
func (c *config) readEnvironment() error {
	caller, _ := callerenv.For(c.endpoints, c.tls != nil || firstSet(tlsVariables) != "", c.hasCredentials())
	if !c.hasCredentials() {
		if err := c.credentialsFromEnvironment(caller); err != nil {
			return err
		}
	}
	if c.tls != nil || cmp.Or(firstSet(tlsVariables), caller.CA, caller.Cert) == "" {
		return nil
	}

	var files certs.ClientFiles
	for i, to := range []*string{&files.Dir, &files.CA, &files.Cert, &files.Key} {
		var err error
		if *to, err = pathIn(tlsVariables[i]); err != nil {
			return err
		}
	}
	files.CA = cmp.Or(caller.CA, files.CA)
	if caller.Cert != "" {
		files.Cert, files.Key = caller.Cert, caller.Key
	}

	t, err := files.Config()
	if err != nil {
		return fmt.Errorf("couldn't use the TLS files of the environment: %w", err)
	}
	WithTLS(t)(c)
	return nil
}

func (c *config) credentialsFromEnvironment(caller callerenv.Caller) error {
	user := os.Getenv("COORD_USER")
	password, hasPassword := os.LookupEnv("COORD_PASSWORD")
	token := strings.Trim(os.Getenv("COORD_TOKEN"), " \t\r\n\ufeff")
	file, err := pathIn("COORD_TOKEN_FILE")
	user = cmp.Or(caller.User, user)
	if caller.Token != "" || caller.TokenFile != "" {
		token, file = caller.Token, caller.TokenFile
		err = nil
	} else if err := callerenv.CheckTokenVariables(); err != nil {
		return err
	}

	switch {
	case token != "" && !spec.IsToken(token):
		return fmt.Errorf("COORD_TOKEN is not a token: %s", spec.TokenForm)
	case strings.Contains(user, ":"):
		return errors.New("COORD_USER contains a password; use only the name, and set COORD_PASSWORD")
	case token == "" && err != nil:
		return err
	case token == "" && file != "" && (user == "" || password == ""):
		WithTokenFile(file)(c)
	case user != "" && token == "" && !hasPassword: // an empty password makes another identity
		return errors.New("COORD_USER needs COORD_PASSWORD")
	case user != "":
		WithBasicAuth(user, cmp.Or(password, token))(c)
	default:
		WithToken(token)(c)
	}
	return nil
}

func pathIn(variable string) (string, error) {
	path, err := userfile.Path(os.Getenv(variable))
	if err != nil {
		return "", fmt.Errorf("%s: %s", variable, spec.HideTokens(err.Error()))
	}
	return path, nil
}

func firstSet(variables []string) string {
	if i := slices.IndexFunc(variables, func(name string) bool { return os.Getenv(name) != "" }); i >= 0 {
		return variables[i]
	}
	return ""
}

// withUnusedVariable adds to a failure to connect the variable that could have prevented it.
func (c *config) withUnusedVariable(err error) error {
	unused := ""
	switch {
	case !c.hasCredentials() && errors.Is(err, ErrUnauthenticated):
		unused = cmp.Or(firstSet(credentialVariables), firstSet([]string{callerenv.TokenFile}))
	case c.tls == nil && (errors.Is(err, endpoint.NeedsTLS) || handshakeFailed(err)):
		unused = cmp.Or(firstSet(tlsVariables), firstSet([]string{callerenv.CA}))
	}
	if unused == "" || c.environment {
		return err
	}
	return fmt.Errorf("%w (%s is set, but needs the option coord.WithEnvironment)", err, unused)
}
