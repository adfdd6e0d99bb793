package command

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// clientTLS has the TLS flags of commands that need a service.
type clientTLS struct {
	files  certs.ClientFiles
	config *tls.Config // nil if no flag is set
}

func (t *clientTLS) register(f *pflag.FlagSet) {
	PathVar(f, &t.files.Dir, "tls-dir", "", "", "directory with ca.crt, and optionally the client's tls.crt and tls.key")
	PathVar(f, &t.files.CA, "cacert", "", "", "file with the CAs that verify the members (default: the CAs of the system)")
	PathVar(f, &t.files.Cert, "cert", "", "", "file with the client's certificate")
	PathVar(f, &t.files.Key, "cert-key", "", "", "file with the private key of --cert") // config rollback has a flag --key
}

// prepare reads the files, if any are set. The default endpoint and endpoints without a scheme then use HTTPS.
func (t *clientTLS) prepare(g *Globals) (err error) {
	if t.files == (certs.ClientFiles{}) {
		return nil
	}
	if t.config, err = t.files.Config(); err != nil {
		return TLSFilesError(ExitUsage, err)
	}
	if g.from["endpoints"] == byDefault {
		g.Endpoints = []string{localMember(os.Getenv("COORD_LISTEN"))}
	}
	for i, text := range g.Endpoints {
		if e, err := endpoint.Parse(text, true); err == nil { // checkEndpoints reports the errors
			g.Endpoints[i] = e.String()
		}
	}
	return nil
}

// localMember returns the address of a member on this machine with this listen option. The health check of a container
// has the member's environment, and a member that has switched to TLS usually has another port than the default.
func localMember(listen string) string {
	e := endpoint.Default
	if !strings.Contains(listen, ":") {
		listen = ":" + listen
	}
	if host, port, _ := net.SplitHostPort(listen); port != "" {
		e.Port = port
		if host != "" && !net.ParseIP(host).IsUnspecified() {
			e.Host = host
		}
	}
	return e.Authority()
}

// TLSFilesError returns the error for certificates or keys that can't be read or used.
func TLSFilesError(code int, err error) error {
	return &Error{Code: code, Err: errors.New("couldn't use the TLS files"), Why: err.Error(), Next: "coord tls init --help"}
}
