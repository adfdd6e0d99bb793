package command

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/outer"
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
func (g *Globals) usesSocket() bool {
	return len(g.Endpoints) == 1 && strings.HasPrefix(g.Endpoints[0], "unix:")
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
	}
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
	// An outer command has left only its own context in COORD_CONTEXT, and has set COORD_ENDPOINTS.
	// So another context is the program's choice, and counts as it would without that command.
	if outerEndpoints := os.Getenv(outer.Endpoints); g.from["context"] == byVariable && outerEndpoints != "" {
		if g.context == os.Getenv(outer.Context) {
			delete(g.from, "context")
		} else if g.from["endpoints"] == byVariable && os.Getenv("COORD_ENDPOINTS") == outerEndpoints {
			delete(g.from, "endpoints")
		}
	}

	// A command that names only its endpoints must work whatever the state of the file.
	optional := g.from["context"] == byDefault && g.from["endpoints"] != byDefault
	all, err := loadContexts()
	if err != nil && !optional {
		return err
	} else if err != nil {
		all = &contexts{}
	}

	if caller, ok := outer.For(g.Endpoints, g.tls.files, false); ok && optional {
		g.applyOuter(all, caller)
		return nil
	}
	if g.from["context"] == byDefault {
		g.context = all.Current
	}
	cx, known := all.Contexts[g.context]
	if !known && g.context != "" && !optional {
		return noContext(g.context, ExitUsage)
	} else if known {
		g.applyContext(all, cx)
	}
	return nil
}

// applyContext takes from a context what the stronger sources have left open.
func (g *Globals) applyContext(all *contexts, cx aContext) {
	typed := g.from["context"] == byFlag
	if typed {
		if names := g.overrideVariables(all, cx); len(names) > 0 {
			g.Warn("--context %s overrides %s", Pasteable(g.context), phrase.List(names, "and"))
		}
	}

	switch {
	case g.from["endpoints"] == byDefault:
		g.Endpoints, g.from["endpoints"] = slices.Clone(cx.Endpoints), byContext
	case !endpoint.Covers(cx.Endpoints, g.Endpoints, g.hasTLS() || cx.hasTLS()):
		if typed && !g.usesSocket() && !g.hasCredentials() && cx.hasCredentials() {
			g.Note("the credentials of context %s aren't sent, because --endpoints has others than its own", Pasteable(g.context))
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

// applyOuter takes the caller of the outer command. The current context has no say, because it may
// have the same endpoints and another account.
func (g *Globals) applyOuter(all *contexts, caller outer.Caller) {
	g.fill("cacert", caller.TLS.CA, byOuter)
	g.fill("cert", caller.TLS.Cert, byOuter)
	g.fill("cert-key", caller.TLS.Key, byOuter)

	// The context itself is better than its copy: it has the password, and follows a new token.
	g.context, g.from["context"] = os.Getenv(outer.Context), byOuter
	if cx, ok := all.Contexts[g.context]; ok && endpoint.Covers(cx.Endpoints, g.Endpoints, g.hasTLS()) {
		g.inContext = &cx
		g.takeCredentials(cx)
	}

	if !g.hasCredentials() {
		g.fill("user", caller.User, byOuter)
		g.fill("token", caller.Token, byOuter)
		g.fill("token-file", caller.TokenFile, byOuter)
	}
}

// overrideVariables forgets the variables that a typed context overrides, and returns the names of
// those that say something else than the context.
//
// The variables are meant for the cluster that the command would use without the flag. If the
// context is another cluster, they must not even fill its gaps: an open staging cluster would get
// the token of production.
func (g *Globals) overrideVariables(all *contexts, cx aContext) (names []string) {
	secure := g.hasTLS() || cx.hasTLS()
	meant := all.Contexts[cmp.Or(os.Getenv("COORD_CONTEXT"), all.Current)].Endpoints
	if list := os.Getenv("COORD_ENDPOINTS"); list != "" {
		meant = strings.Split(list, ",")
	}
	own := cx.Endpoints
	if g.from["endpoints"] == byFlag {
		own = slices.Concat(own, g.Endpoints)
	}
	elsewhere := !endpoint.Overlap(own, meant, secure)

	if other := os.Getenv("COORD_CONTEXT"); other != "" && other != g.context {
		names = append(names, "COORD_CONTEXT")
	}
	if g.from["endpoints"] == byVariable {
		delete(g.from, "endpoints")
		if !endpoint.Covers(cx.Endpoints, meant, secure) {
			names = append(names, "COORD_ENDPOINTS")
		}
	}

	// A context that doesn't apply to the typed endpoints has nothing to put in their place.
	applies := g.from["endpoints"] != byFlag || endpoint.Covers(cx.Endpoints, g.Endpoints, secure)

	// A password has no flag, so the variable is the only way to give one that isn't stored.
	needsPassword := g.from["user"] == byFlag || (cx.User != "" && cx.Password == "" && (g.User == "" || !elsewhere))

	for _, name := range callerSettings {
		replaced := cx.hasTLS()
		if slices.Contains(credentialSettings, name) {
			replaced = cx.hasCredentials()
		}
		overridden := elsewhere || (replaced && applies)
		if !overridden || (name == "password" && needsPassword) {
			continue
		}

		g.overridden = append(g.overridden, name)
		if g.from[name] == byVariable {
			if !cx.agrees(name, *g.setting(name)) {
				names = append(names, config.EnvName(name))
			}
			g.forget(name)
		}
	}
	return names
}

// overridingVariables returns the variables that override a context in a command without flags.
func overridingVariables(name string, cx aContext) (names []string) {
	if other := os.Getenv("COORD_CONTEXT"); other != "" && other != name {
		names = append(names, "COORD_CONTEXT")
	}
	list := os.Getenv("COORD_ENDPOINTS")
	if list != "" && !endpoint.Covers(cx.Endpoints, strings.Split(list, ","), cx.hasTLS()) {
		names = append(names, "COORD_ENDPOINTS")
	}

	for _, setting := range callerSettings {
		replaces := cx.hasTLS()
		if slices.Contains(credentialSettings, setting) {
			replaces = cx.hasCredentials()
		}
		value, _ := userfile.Path(os.Getenv(config.EnvName(setting))) // a command reports the error
		completes := setting == "password" && cx.Password == ""
		if replaces && value != "" && !completes && !cx.agrees(setting, value) {
			names = append(names, config.EnvName(setting))
		}
	}
	return names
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
