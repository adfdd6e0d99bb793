package api

import (
	"net/http"
	"net/http/pprof"
	"os"
	runtimepprof "runtime/pprof"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// Profiles of the process for `go tool pprof`. They reveal what the process does, and taking one slows it down. Therefore, only
// administrators may take them, and without rules also callers on this machine.

// mayProfile refuses all other callers. If a proxy on this machine forwards a request, the caller may be anywhere. If a browser
// sends a request, a web page may have caused it. Browsers send the headers that show this only to localhost and loopback
// addresses, so a request from this machine must use one of these.
func (c *call) mayProfile() error {
	if err := c.s.checkSite(c.r); err != nil {
		return foreignOrigin("take profiles", err)
	}
	h := c.r.Header
	passedOn := len(h["X-Forwarded-For"])+len(h["Forwarded"])+len(h["Via"]) > 0
	if (remoteIP(c.r).IsLoopback() && !passedOn && frontend.IsLoopback(c.r.Host)) || c.s.guard.Current().Administers(c.who.Auth) {
		return nil
	}
	return problem.WithHint(0, op.Denied, "Send the request from that machine, or with the credentials of --super.",
		"profiles are for callers on the member's own machine, and for the super user")
}

func (c *call) listProfiles(*spec.None) error {
	if err := c.mayProfile(); err != nil {
		return err
	}
	c.replied = true
	pprof.Index(c.w, c.r)
	return nil
}

// takeProfile lets net/http/pprof answer, which reads the query again.
func (c *call) takeProfile(in *spec.Profile) error {
	if err := c.mayProfile(); err != nil {
		return err
	}
	var serve http.HandlerFunc
	switch {
	case in.Name == "profile":
		serve = pprof.Profile
	case in.Name == "trace":
		serve = pprof.Trace
	case in.Name == "cmdline":
		c.respondText(http.StatusOK, strings.Join(withoutSecrets(os.Args), "\x00"))
		return nil
	case runtimepprof.Lookup(in.Name) != nil:
		serve = pprof.Handler(in.Name).ServeHTTP
	default:
		return problem.WithStatus(http.StatusNotFound, op.Unsupported, "there is no such profile; see /debug/pprof/")
	}
	start := c.s.now()
	c.replied = true
	serve(c.w, c.r)
	if in.Seconds > 0 {
		c.waited = c.s.now().Sub(start)
	}
	return nil
}

// withoutSecrets returns a command line without the value of --super, which is the hash of a password.
func withoutSecrets(args []string) []string {
	out := slices.Clone(args)
	for i, arg := range args {
		if strings.HasPrefix(arg, "--super=") {
			out[i] = "--super=xxx"
		} else if arg == "--super" && i+1 < len(args) {
			out[i+1] = "xxx"
		}
	}
	return out
}
