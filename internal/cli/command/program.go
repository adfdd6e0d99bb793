package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/protocol/outer"
	"github.com/coord-kv/coord/internal/server/config"
)

// StartProgram starts a program with the cluster and the caller of this command. All commands start
// their programs here. c.Env has precedence, except for the endpoints.
func (g *Globals) StartProgram(c child.Command) (*child.Process, error) {
	variables := g.callerVariables()
	if token := g.tokenWithoutFile(); token != "" {
		c.Secrets = append(c.Secrets, child.Secret{Variable: outer.TokenFile, Data: []byte(token + "\n")})
	}

	var env []string
	for name, value := range variables {
		if value != os.Getenv(name) {
			env = append(env, name+"="+value)
		}
	}
	slices.Sort(env)

	c.Env = append(append(env, c.Env...), "COORD_ENDPOINTS="+g.sharedEndpoints(), outer.Endpoints+"="+g.sharedEndpoints())
	return child.Start(c)
}

// callerVariables returns the variables that give a program the caller of this command.
//
// What the program doesn't inherit anyway goes into the variables of package outer. Those only fill
// gaps, so a usual variable that this command has overridden must not stay as it is.
func (g *Globals) callerVariables() map[string]string {
	env := map[string]string{outer.Context: "", outer.User: "", outer.TokenFile: ""}

	if g.inContext != nil && g.from["user"] != byFlag && g.from["token-file"] != byFlag {
		env[outer.Context] = g.context
	}
	if os.Getenv("COORD_CONTEXT") != "" {
		env["COORD_CONTEXT"] = env[outer.Context]
	}

	if g.from["user"] != byVariable && g.from["password"] != byContext { // with another password, it would be another identity
		env[outer.User] = g.User
	}
	if g.from["token-file"] != byVariable && g.sharesTokenFile() {
		env[outer.TokenFile] = absolute(g.tokenFile)
	}
	files := g.tls.files.Resolved()
	env[outer.CA] = absolute(files.CA)
	env[outer.Cert], env[outer.Key] = absolute(files.Cert), absolute(files.Key)

	for _, name := range g.overridden {
		env[config.EnvName(name)] = ""
	}
	isSet := func(name string) bool {
		return os.Getenv(config.EnvName(name)) != "" && !slices.Contains(g.overridden, name)
	}

	hasOwn := isSet("user") || isSet("token") || isSet("token-file")
	if hasOwn && g.from["user"] == byFlag {
		env["COORD_USER"] = g.User
	}
	if from := g.from["token-file"]; hasOwn && g.tokenFile != "" && (from == byFlag || from == byVariable) {
		env["COORD_TOKEN"], env["COORD_TOKEN_FILE"] = "", ""
		if g.sharesTokenFile() {
			env["COORD_TOKEN_FILE"] = absolute(g.tokenFile)
		}
	}
	for _, name := range tlsSettings {
		if from := g.from[name]; from == byVariable || (from == byFlag && (isSet(name) || isSet("tls-dir"))) {
			env[config.EnvName(name)] = absolute(*g.setting(name))
		}
	}
	return env
}

// sharesTokenFile reports whether the token has a file that another process can read again.
func (g *Globals) sharesTokenFile() bool {
	return g.tokenFile != "" && g.newToken != nil && outer.Lasting(g.tokenFile)
}

// tokenWithoutFile returns the token if a program can get it neither from a file nor from its
// environment. It must not go there, because programs pass their environment on, and log it.
func (g *Globals) tokenWithoutFile() string {
	if g.from["token"] == byVariable || g.sharesTokenFile() {
		return ""
	}
	if g.newToken != nil { // a worker may have run for longer than its first token was valid
		if token, err := g.newToken(); err == nil && token != "" { // its client reports the error
			return token
		}
	}
	return g.token
}

// maxSocketPath is the length of a socket's path that all systems allow.
const maxSocketPath = 103

// sharedEndpoints returns the endpoints in a form that is also right in another directory.
func (g *Globals) sharedEndpoints() string {
	list := slices.Clone(g.Endpoints)
	for i, text := range list {
		if path, ok := strings.CutPrefix(text, "unix:"); ok && len(absolute(path)) <= maxSocketPath {
			list[i] = "unix:" + absolute(path)
		}
	}
	return strings.Join(list, ",")
}

// absolute returns a path that survives a change of the directory, if there is one. "" stays.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil && path != "" {
		return whole
	}
	return path
}
