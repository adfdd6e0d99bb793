package command

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server/config"
)

// This file decides the cluster and the caller of a command, and records where each setting comes
// from. The help of coord contexts has the order. program.go passes the result on to programs, and
// advice.go to advised commands.

// source is where the value of a setting comes from.
type source int

const (
	byDefault source = iota
	byFlag
	byVariable
	byContext // Globals.context names it
	byOuter   // the command whose program has started this one
	byDataDir
)

// The settings of the caller, by the names of their flags. The password and the token have no flag.
var (
	credentialSettings = []string{"user", "password", "token", "token-file"}
	tlsSettings        = []string{"tls-dir", "cacert", "cert", "cert-key"}
	callerSettings     = slices.Concat(credentialSettings, tlsSettings)
	identitySettings   = []string{"user", "token-file", "tls-dir", "cert"} // the flags that can name a caller
)

// setting returns the field of one of callerSettings.
func (g *Globals) setting(name string) *string {
	t := &g.tls.files
	return map[string]*string{
		"user": &g.User, "password": &g.password, "token": &g.token, "token-file": &g.tokenFile,
		"tls-dir": &t.Dir, "cacert": &t.CA, "cert": &t.Cert, "cert-key": &t.Key,
	}[name]
}

// fill sets a setting that has no value yet.
func (g *Globals) fill(name, value string, from source) {
	if field := g.setting(name); *field == "" && value != "" {
		*field, g.from[name] = value, from
	}
}

func (g *Globals) hasCredentials() bool {
	return g.from["user"] != byDefault || g.token != "" || g.tokenFile != ""
}

func (g *Globals) hasTLS() bool { return g.tls.files != certs.ClientFiles{} }

// usesSocket reports whether the only endpoint is the socket of a member, which needs no token.
func (g *Globals) usesSocket() bool { return isSocket(g.Endpoints) }

func isSocket(endpoints []string) bool {
	return len(endpoints) == 1 && strings.HasPrefix(endpoints[0], "unix:")
}

// readSettings takes the settings from all their sources.
func (g *Globals) readSettings(c *cobra.Command) error {
	if err := g.readFlagsAndVariables(c); err != nil {
		return UsageError(c, err)
	}
	if err := g.readContext(); err != nil {
		return err
	}

	// With credentials, the caller wants their rights and no more.
	if g.from["endpoints"] == byDefault && !g.hasCredentials() {
		if socket := localEndpoint(); socket != "" {
			g.Endpoints, g.from["endpoints"] = []string{socket}, byDataDir
		}
	}
	if g.usesSocket() { // it must work for an operator whose token is no longer valid
		g.token, g.tokenFile = "", ""
		g.newToken = nil
	} else if g.from["token"] == byVariable {
		if err := callerenv.CheckTokenVariables(); err != nil {
			return &Error{Code: ExitUsage, Err: errors.New("it is unclear which token is meant"), Why: err.Error(), Next: "or choose one with --token-file"}
		}
	}

	g.isRead, g.givenEndpoints = true, shownEndpoints(g.Endpoints)
	return nil
}

func (g *Globals) readFlagsAndVariables(c *cobra.Command) error {
	g.from = map[string]source{}
	g.flags.VisitAll(func(f *pflag.Flag) {
		if twin := c.Flags().Lookup(f.Name); twin != nil && twin.Changed && IsGlobal(twin) {
			f.Changed = true // a copy without a letter isn't in g.flags
		}

		if f.Changed {
			g.from[f.Name] = byFlag
		} else if os.Getenv(config.EnvName(f.Name)) != "" {
			g.from[f.Name] = byVariable
		}
	})
	if err := FromEnvironment(g.flags); err != nil {
		return err
	}

	g.fill("password", os.Getenv("COORD_PASSWORD"), byVariable)
	if g.from["token-file"] != byFlag {
		g.fill("token", envToken(), byVariable)
	}
	if g.token != "" {
		g.forget("token-file")
	}
	return nil
}

// forget takes back the value of a setting.
func (g *Globals) forget(name string) {
	*g.setting(name) = ""
	delete(g.from, name)
}

// readContext applies the context of the command, or else the settings of an outer command.
func (g *Globals) readContext() error {
	chosen := g.from["context"] == byVariable && callerenv.ChoseContext()
	if chosen && g.from["endpoints"] == byVariable {
		delete(g.from, "endpoints")
	}

	// A command that names only its endpoints must work whatever the state of the contexts.
	hasEndpoints := g.from["endpoints"] != byDefault
	optional := hasEndpoints && g.from["context"] == byDefault
	all, err := loadContexts()
	if err != nil {
		all = &contexts{}
	}
	g.usualContext = all.Contexts[cmp.Or(os.Getenv("COORD_CONTEXT"), all.Current)]

	if hasEndpoints && g.from["context"] != byFlag && !chosen && g.applyOuter(all) {
		return nil
	}
	if err != nil && !optional {
		return err
	}
	if g.from["context"] == byDefault {
		g.context = all.Current
	}
	cx, known := all.Contexts[g.context]
	if !known && g.context != "" && !optional {
		return noContext(g.context, ExitUsage)
	} else if known {
		// A program's context wins over what it has only inherited for another cluster.
		leaves := chosen && callerenv.InheritsIdentity() && !endpoint.Overlap(cx.Endpoints, exportedEndpoints(), cx.hasTLS())
		g.contextDecides = g.from["context"] == byFlag || leaves
		if err := g.checkContextVariable(cx); err != nil {
			return err
		}
		g.applyContext(cx)
	}

	if g.inContext == nil {
		g.otherContext = all.covering(g.Endpoints)
	}
	return nil
}

// applyContext takes from a context what the stronger sources have left open.
func (g *Globals) applyContext(cx aContext) {
	if g.contextDecides {
		if names := g.overrideVariables(cx); len(names) > 0 && g.from["context"] == byFlag {
			g.Warn("--context %s overrides %s", Pasteable(g.context), phrase.List(names, "and"))
		}
	}

	switch {
	case g.from["endpoints"] == byDefault:
		g.Endpoints, g.from["endpoints"] = slices.Clone(cx.Endpoints), byContext
	case !endpoint.Covers(cx.Endpoints, g.Endpoints, g.hasTLS() || cx.hasTLS()):
		if g.from["context"] == byFlag && !g.usesSocket() && !g.hasCredentials() && cx.hasCredentials() {
			g.Note("the credentials of context %s aren't sent, because it doesn't list all of --endpoints", Pasteable(g.context))
		}
		return
	case g.contextDecides: // the user has asked for all of it
	case !cx.usable():
		g.Note("context %s has these endpoints, but isn't used, because its token or TLS files can't be read", Pasteable(g.context))
		return
	case g.hasCredentials() || g.tls.files.Resolved().Cert != "": // with both identities, it would have the rights of both
		if g.tls.files.Dir == "" {
			g.fill("cacert", cx.tlsFiles().Resolved().CA, byContext)
		}
		return
	}

	g.inContext = &cx
	if g.tls.files.Dir == "" { // another directory has its own CA
		g.fill("cacert", cx.CACert, byContext)
	}
	g.fill("tls-dir", cx.TLSDir, byContext)
	g.takeCredentials(cx)
}

// takeCredentials takes those of the context, unless the command has its own.
func (g *Globals) takeCredentials(cx aContext) {
	if g.hasCredentials() {
		return
	}

	for _, name := range credentialSettings {
		g.fill(name, cx.setting(name), byContext)
	}
	if cx.Token != "" || cx.TokenFile != "" {
		g.newToken = func() (string, error) { return contextToken(g.context, cx.Endpoints) }
	}
}

// applyOuter takes the caller of an outer command, if there is one with these endpoints. It reports
// whether that settles the identity. It usually does, because the current context may have the same
// endpoints and an account with more rights.
func (g *Globals) applyOuter(all *contexts) bool {
	typed := func(name string) bool { return g.from[name] == byFlag }
	caller, ok := callerenv.For(g.Endpoints, g.hasTLS(), slices.ContainsFunc(identitySettings, typed))
	if !ok {
		return false
	}
	replace := func(name, value string) {
		g.forget(name)
		g.fill(name, value, byOuter)
	}

	if caller.CA != "" && !typed("cacert") && !typed("tls-dir") {
		replace("cacert", caller.CA)
	}
	if caller.Cert != "" {
		replace("cert", caller.Cert)
		replace("cert-key", caller.Key)
	}

	// The context itself is better than its copy: it has the password, and follows a new token.
	if cx, ok := all.Contexts[caller.Context]; ok && endpoint.Covers(cx.Endpoints, g.Endpoints, g.hasTLS()) && cx.usable() {
		g.context, g.from["context"] = caller.Context, byOuter
		g.inContext = &cx
		if cx.hasCredentials() {
			for _, name := range []string{"user", "token", "token-file"} {
				g.forget(name)
			}
		}
		g.takeCredentials(cx)
		return true
	}

	if caller.User != "" {
		replace("user", caller.User)
	}
	if caller.Token != "" || caller.TokenFile != "" {
		replace("token", caller.Token)
		replace("token-file", caller.TokenFile)
	}

	// Another user has contexts of their own, and the command's context has no more rights than it.
	sameContext := all.Current != "" && all.Current == os.Getenv(callerenv.Context) && g.from["context"] == byDefault
	return !caller.Denied && !sameContext
}

// HasCluster reports whether a command without flags may have another endpoint than the default.
func HasCluster() bool {
	all, err := loadContexts()
	return err != nil || cmp.Or(os.Getenv("COORD_ENDPOINTS"), os.Getenv("COORD_CONTEXT"), all.Current) != ""
}

// clusterName names the cluster for a person.
func (g *Globals) clusterName() string {
	where := g.Endpoints[0]
	if more := len(g.Endpoints) - 1; more > 0 {
		where += fmt.Sprintf(" and %d more", more)
	}
	if g.inContext != nil {
		return fmt.Sprintf("%s (%s)", Plain(g.context), where)
	}
	return where
}
