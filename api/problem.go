package api

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

// plainProblem is newProblem without the hints of the route, for an error inside a stream.
func (c *call) plainProblem(err error) *spec.Problem {
	p := problem.New(err, c.keyed)
	p.Detail = problem.Detail(c.s.guard.Explain(&c.who, problem.Of(err).What))
	return p
}

// newProblem returns the problem document for an error of this request.
func (c *call) newProblem(err error) *spec.Problem {
	p := c.plainProblem(err)
	if h := p.Holder; h != nil {
		h.HeldFor, h.ExpiresIn = handler.Since(c.s.now(), h.Since), c.timeLeft(c.r.Context(), h.Session)
	}
	e := problem.Of(err)
	if e.What.Code == op.NodeExists && len(c.r.Header["If-None-Match"]) > 0 {
		p.Status = http.StatusPreconditionFailed // RFC 9110, 13.1.2
	}
	switch {
	case e.Hint != "", p.Hint == problem.OwnHint:
	case e.What.Code == op.BadVersion && c.weakTag:
		p.Hint = weakTagHint
	case e.What.Code == op.NoNode && c.match.Hint(op.NoNode, c.arg) == "":
		p.Hint = problem.WithURLs(errcode.Of(op.NoNode).HTTP, c.topMissing(e.What.Path))
	case e.What.Code == op.NoLeader || e.What.Code == op.NoQuorum:
		p.Hint = cmp.Or(problem.LostQuorum(c.s.status.get(c.s)), p.Hint)
	default:
		p.Hint = cmp.Or(c.match.Hint(e.What.Code, c.arg), p.Hint)
	}
	return p
}

// topMissing returns the highest node on the way to path that doesn't exist. Its parent exists, so a client can list it.
func (c *call) topMissing(path string) string {
	v, _, err := c.s.backend.View(c.r.Context(), op.ReadOptions{Level: op.Eventual})
	if err != nil || op.CheckPath(path) != nil {
		return path
	}
	for up := op.Parent(path); up != op.Root && up != "" && v.Read(&op.Exists{Path: up}, c.who.Auth).Stat == nil; up = op.Parent(up) {
		path = up
	}
	return path
}

// writeProblem answers with err, and returns the error code for the metrics.
func (c *call) writeProblem(err error) op.Code {
	p := c.newProblem(err)
	p.Instance = "urn:coord:request:" + c.id()
	if !strings.HasPrefix(c.r.URL.Path, spec.ListElections.Path) { // there, clients would take it for the leader of the election
		p.Leader = c.s.leaderName()
	}
	h := c.w.Header()
	if p.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(p.RetryAfter))
	}
	if p.Status == http.StatusServiceUnavailable || p.Status == http.StatusGatewayTimeout {
		c.closeIfStale()
	}
	if p.Status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Basic realm="coord", charset="UTF-8"`)
		if c.s.guard.Current().HasAccounts() {
			h.Add("WWW-Authenticate", `Bearer realm="coord"`)
		}
	}
	if p.Zxid != 0 {
		h.Set("Coord-Zxid", strconv.FormatUint(uint64(p.Zxid), 10))
	}

	if c.streams { // the headers have been sent, but p has the status and the time of the retry too
		c.sendEvent("failed", failedForm{p})
	} else {
		c.respond(p.Status, "application/problem+json", opjson.Marshal(p))
	}
	code, _ := op.CodeOf(p.Code)
	return code
}
