package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/server/config"
)

// StartProgram starts a program with the cluster and the caller of this command. c.Env has
// precedence, except for the endpoints.
func (g *Globals) StartProgram(c child.Command) (*child.Process, error) {
	variables := g.callerVariables()
	if g.exportedFor() == forProgram {
		g.leaveIdentity(variables)
	} else if token := g.tokenWithoutFile(); token != "" {
		c.Secrets = append(c.Secrets, child.Secret{Variable: callerenv.TokenFile, Data: []byte(token + "\n")})
	}

	var env []string
	for name, value := range variables {
		if value != os.Getenv(name) {
			env = append(env, name+"="+value)
		}
	}
	slices.Sort(env)

	c.Env = append(append(env, c.Env...), "COORD_ENDPOINTS="+g.sharedEndpoints(), callerenv.Endpoints+"="+g.sharedEndpoints())
	c.Warn = g.Warn
	return child.Start(c)
}

// StartHook is StartProgram for a program that needs no session of this command.
func (g *Globals) StartHook(c child.Command) (*child.Process, error) {
	// The program finds the socket too, unless it has credentials, or a library that can't use it.
	if g.from["endpoints"] == byDataDir {
		c.Warn = g.Warn
		return child.Start(c)
	}
	return g.StartProgram(c)
}

// callerVariables returns the variables that give a program the caller of this command.
//
// The user's own variables stay as they are, because a job under su or for another cluster may need
// them. Only those go that a context of another cluster has overridden.
func (g *Globals) callerVariables() map[string]string {
	files := g.tls.files.Resolved()
	env := map[string]string{
		callerenv.Context: "", callerenv.User: "", callerenv.TokenFile: "",
		callerenv.CA: absolute(files.CA), callerenv.Cert: absolute(files.Cert), callerenv.Key: absolute(files.Key),
	}

	fromElsewhere := func(name string) bool { return g.from[name] != byDefault && g.from[name] != byContext }
	if g.inContext != nil && !slices.ContainsFunc([]string{"user", "token", "token-file"}, fromElsewhere) {
		env[callerenv.Context] = g.context
	}
	if g.from["password"] != byContext { // without that password, the user would be another identity
		env[callerenv.User] = g.User
	}
	if g.sharesTokenFile() {
		env[callerenv.TokenFile] = absolute(g.tokenFile)
	}

	for _, name := range g.withheld {
		env[config.EnvName(name)] = ""
	}
	if g.from["context"] == byFlag && os.Getenv("COORD_CONTEXT") != "" {
		env["COORD_CONTEXT"] = g.context
	}

	getenv := getenvWith(env)
	env[callerenv.Digests] = callerenv.Digest(getenv, callerenv.IdentityVariables...) + "," +
		callerenv.Digest(getenv, callerenv.TrustVariables...) + "," + callerenv.Digest(getenv, callerenv.ContextVariable)
	return env
}

// getenvWith returns a function that reads the environment as it is with these variables.
func getenvWith(variables map[string]string) func(string) string {
	return func(name string) string {
		if value, ok := variables[name]; ok {
			return value
		}
		return os.Getenv(name)
	}
}

// sharesTokenFile reports whether the token has a file that another process can read again.
func (g *Globals) sharesTokenFile() bool {
	return g.tokenFile != "" && g.newToken != nil && callerenv.Lasting(g.tokenFile)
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
	list := g.ClusterEndpoints()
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
