package command

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// MaxTokenFile is far more than a token takes in any encoding.
const MaxTokenFile = 4096

// envToken returns COORD_TOKEN without the line end or byte order mark of a file that it was read from.
func envToken() string { return strings.Trim(os.Getenv("COORD_TOKEN"), " \t\r\n\ufeff") }

// TokenIn returns the token in the content of a file.
func TokenIn(raw []byte) (string, error) {
	text, err := userfile.Text(raw)
	text = strings.TrimSpace(text)
	if err != nil || spec.IsToken(text) {
		return text, err
	}

	err = fmt.Errorf("it must contain only a token: %s", spec.TokenForm)
	switch words := strings.Fields(text); {
	case len(words) == 0:
		err = fmt.Errorf("it is empty, and %w", err)
	case len(words) > 1 && spec.IsToken(words[0]) && spec.IsToken(words[1]):
		err = fmt.Errorf("it has several tokens (after >>, the last is the newest), and %w", err)
	}
	return text, err
}

func readToken(file string) (string, error) {
	raw, err := userfile.Read(file, MaxTokenFile)
	if err != nil {
		return "", err
	}
	return TokenIn(raw)
}

// prepareToken reads the token file, if there is one.
func (g *Globals) prepareToken() (err error) {
	if g.tokenFile == "" {
		return nil
	}
	if g.token, err = readToken(g.tokenFile); err != nil {
		return &Error{
			Code: ExitUsage, Err: fmt.Errorf("couldn't use the token file %s", g.tokenFile), Why: err.Error(),
			Next: "coord contexts explain",
		}
	}
	if info, err := os.Stat(g.tokenFile); err == nil && info.Mode().IsRegular() && g.newToken == nil { // a pipe can be read only once
		g.newToken = func() (string, error) { return readToken(g.tokenFile) }
	}
	return nil
}

// RereadsToken reports whether the token can be replaced while the command runs.
func (g *Globals) RereadsToken() bool { return g.newToken != nil && (g.User == "" || g.password == "") }

// contextToken reads the token of a context again. If the context has other endpoints than before, its token may belong
// to another cluster, and must not be sent to this one.
func contextToken(name string, endpoints []string) (string, error) {
	all, err := loadContexts()
	if err != nil {
		return "", err
	}
	switch cx := all.Contexts[name]; {
	case !slices.Equal(cx.Endpoints, endpoints):
		return "", fmt.Errorf("the context %q was removed, or has other endpoints now", name)
	case cx.TokenFile != "":
		return readToken(cx.TokenFile)
	default:
		return cx.Token, nil
	}
}
