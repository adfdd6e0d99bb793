package command

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server/config"
)

// This file has the conflicts between a context and the variables.

// exportedEndpoints returns those of COORD_ENDPOINTS, or nil.
func exportedEndpoints() []string {
	if list := os.Getenv("COORD_ENDPOINTS"); list != "" {
		return strings.Split(list, ",")
	}
	return nil
}

// overrideVariables forgets the variables that a typed context overrides, and returns the names of
// those that say something else than the context.
//
// The variables are meant for the cluster that the command would use without the flag. If the
// context is another cluster, they must not even fill its gaps: an open staging cluster would get
// the token of production.
func (g *Globals) overrideVariables(cx aContext) (names []string) {
	secure := g.hasTLS() || cx.hasTLS()
	meant := exportedEndpoints()
	if meant == nil {
		meant = g.usualContext.Endpoints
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
			if os.Getenv("COORD_ENDPOINTS") == os.Getenv(callerenv.Endpoints) {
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

		// A variable that agrees stays, because a job under su may have nothing else. So does one for
		// this cluster, which is the program's own.
		differs := variableDiffers(cx, name)
		if differs && elsewhere {
			g.withheld = append(g.withheld, name)
		}
		if g.from[name] == byVariable {
			g.forget(name)
			if differs {
				names = append(names, config.EnvName(name))
			}
		}
	}
	return names
}

// contradictingVariables returns those that name another cluster or other credentials than a
// context. A member's socket contradicts nothing, because it must work in an emergency.
func contradictingVariables(name string, cx aContext) (names []string) {
	if other := os.Getenv("COORD_CONTEXT"); other != "" && other != name {
		names = append(names, "COORD_CONTEXT")
	}
	if list := exportedEndpoints(); list != nil && !isSocket(list) {
		secure := cx.hasTLS() || os.Getenv("COORD_CACERT")+os.Getenv("COORD_TLS_DIR") != ""
		if !endpoint.Overlap(cx.Endpoints, list, secure) {
			names = append(names, "COORD_ENDPOINTS")
		}
	}

	for _, setting := range credentialSettings {
		completes := setting == "password" && cx.Password == ""
		if cx.hasCredentials() && !completes && variableDiffers(cx, setting) {
			names = append(names, config.EnvName(setting))
		}
	}
	return names
}

// checkContextVariable returns an error if another variable that the command would use contradicts
// COORD_CONTEXT. Nothing shows which of them the user has meant.
//
// The current context isn't checked like this. A switch in one terminal would then stop each
// script and cron job that names its cluster in variables.
func (g *Globals) checkContextVariable(cx aContext) error {
	typedElsewhere := g.from["endpoints"] == byFlag && !endpoint.Covers(cx.Endpoints, g.Endpoints, g.hasTLS() || cx.hasTLS())
	if g.from["context"] != byVariable || g.contextDecides || typedElsewhere || g.usesSocket() {
		return nil
	}

	typedCredentials := g.from["user"] == byFlag || g.from["token-file"] == byFlag
	names := slices.DeleteFunc(contradictingVariables(g.context, cx), func(name string) bool {
		if name == "COORD_ENDPOINTS" {
			return g.from["endpoints"] != byVariable
		}
		return typedCredentials
	})
	if len(names) == 0 {
		return nil
	}
	return &Error{
		Code: ExitUsage, Err: fmt.Errorf("COORD_CONTEXT contradicts %s", phrase.List(names, "and")),
		Why:  "context " + Pasteable(g.context) + " has other endpoints or credentials, so nothing was sent",
		Next: "to use the context, add --context " + Pasteable(g.context) + "; otherwise unset COORD_CONTEXT",
	}
}

// variableDiffers reports whether the variable of one of callerSettings is set, and says something
// else than the context.
func variableDiffers(cx aContext, setting string) bool {
	value := os.Getenv(config.EnvName(setting))
	switch {
	case value == "":
		return false
	case setting == "user", setting == "password":
		return value != cx.setting(setting)
	case setting == "token":
		return envToken() != cx.token()
	case setting == "token-file" && cx.token() != "" && cx.token() == callerenv.ExportedFileToken():
		return false
	}

	files := cx.tlsFiles().Resolved()
	own := map[string]string{"cacert": files.CA, "cert": files.Cert, "cert-key": files.Key}[setting]
	path, _ := userfile.Path(value) // a command that needs the file reports the error
	return absolute(path) != cmp.Or(own, cx.setting(setting)) && (setting != "cacert" || !sameCAs(path, own))
}

func sameCAs(a, b string) bool {
	first, errA := certs.ReadCertificates(a)
	second, errB := certs.ReadCertificates(b)
	return errA == nil && errB == nil && slices.EqualFunc(first, second, (*x509.Certificate).Equal)
}
