package command

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// A command line may name other credentials than the variables. The variables are then either the
// program's own, and it must not get the command's rights. Or they belong to another cluster, and
// the program must not send them to this one. This file decides which.

// identity is for comparisons.
type identity struct{ user, token, certFile string }

func exportedIdentity() identity {
	path := func(variable string) string {
		p, _ := userfile.Path(os.Getenv(variable)) // the program reports the error
		return p
	}
	cert := certs.ClientFiles{Dir: path("COORD_TLS_DIR"), Cert: path("COORD_CERT")}.Resolved().Cert
	token := cmp.Or(envToken(), callerenv.ExportedFileToken(), path("COORD_TOKEN_FILE")) // a path equals no token
	return identity{os.Getenv("COORD_USER"), token, absolute(cert)}
}

func (cx aContext) identity() identity {
	return identity{cx.User, cx.token(), cx.tlsFiles().Resolved().Cert}
}

// purpose is whom exported credentials are meant for.
type purpose int

const (
	forCommand purpose = iota // or there are none
	forProgram
	forOtherCluster
	forUnknown
)

func (g *Globals) exportedFor() purpose {
	typed := func(name string) bool { return g.from[name] == byFlag }
	if !g.contextDecides && !slices.ContainsFunc(identitySettings, typed) {
		return forCommand
	}
	exported := exportedIdentity()
	if exported == (identity{}) || exported == (identity{g.User, g.token, absolute(g.tls.files.Resolved().Cert)}) {
		return forCommand
	}

	usual, list := g.usualContext, exportedEndpoints()
	isThisCluster := func(list []string) bool { return endpoint.Overlap(list, g.Endpoints, g.hasTLS()) }
	switch {
	case list != nil && !isThisCluster(list):
		return forOtherCluster
	case list != nil, isThisCluster(usual.Endpoints):
		return forProgram
	case exported == usual.identity():
		return forOtherCluster
	case !g.contextDecides: // typed endpoints get the variables in any command
		return forProgram
	case usual.Endpoints != nil && usual.identity() == (identity{}): // they fill its gap
		return forOtherCluster
	}
	return forUnknown
}

// CheckProgramCaller returns an error if it is unclear whether a program is to get this command's
// credentials. Call it before the command has any effect.
func (g *Globals) CheckProgramCaller() error {
	if g.exportedFor() != forUnknown {
		return nil
	}
	return &Error{
		Code: ExitUsage, Err: errors.New("it is unclear which credentials the program is to use"),
		Why: "those in the variables may be its own, or belong to another cluster than context " + Pasteable(g.context),
		Next: "if they are its own, set them only for the program, as in: -- env COORD_TOKEN_FILE=FILE PROGRAM; " +
			"to give it those of the context, unset them",
	}
}

// leaveIdentity takes this command's credentials out of variables. Those of an outer command stay
// if they apply, because the user's variables may be those of another cluster than that command's.
func (g *Globals) leaveIdentity(variables map[string]string) {
	_, sameCluster := callerenv.For(g.Endpoints, g.hasTLS(), false)
	for _, name := range []string{callerenv.Context, callerenv.User, callerenv.TokenFile, callerenv.Cert, callerenv.Key} {
		variables[name] = ""
		if sameCluster && callerenv.InheritsIdentity() {
			variables[name] = os.Getenv(name)
		}
	}
}
