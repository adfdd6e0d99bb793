package command

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server/config"
)

// This file has the conflicts between a context and the variables.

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
			name := "COORD_ENDPOINTS"
			if outerContextDigest() != "" {
				name += " (from the outer command)"
			}
			names = append(names, name)
		}
	}

	// A context that doesn't apply to the typed endpoints has nothing to put in their place.
	applies := g.from["endpoints"] != byFlag || endpoint.Covers(cx.Endpoints, g.Endpoints, secure)

	// A password has no flag, so the variable is the only way to give one that isn't stored.
	needsPassword := g.from["user"] == byFlag || (cx.User != "" && cx.Password == "" && (g.User == "" || !elsewhere))

	for _, name := range callerSettings {
		overridden := elsewhere || (applies && cx.hasGroupOf(name))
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
		value, _ := userfile.Path(os.Getenv(config.EnvName(setting))) // a command reports the error
		completes := setting == "password" && cx.Password == ""
		if cx.hasGroupOf(setting) && value != "" && !completes && !cx.agrees(setting, value) {
			names = append(names, config.EnvName(setting))
		}
	}
	return names
}
