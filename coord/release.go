package coord

import (
	"context"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

// checkRelease returns an error if a response with this header is from a member that is older than the support window.
//
// Members of release 0.5 name no version, like older ones. Only they have the route may-stop, so each such endpoint gets one more
// request, which needs no rights. A member counts as too old only if it says itself that it lacks the route: a proxy or a lost
// connection must not lock a client out.
func (c *config) checkRelease(ctx context.Context, e endpoint.Endpoint, header http.Header) *Error {
	fromMember := func(h http.Header) bool { return h.Get("Coord-Served-By") != "" }
	if !fromMember(header) || header.Get(support.VersionHeader) != "" {
		return nil
	}
	if _, asked := c.supported.Load(e); asked {
		return nil
	}
	probe := &Request{Method: http.MethodOptions, Path: spec.MayStop.Path, Header: http.Header{"Connection": {"close"}}}
	resp, err := c.transmit(ctx, e, probe)
	if err != nil {
		c.log.Debug("couldn't find out the member's release", "endpoint", e.String(), "error", err)
		return nil
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusNotFound || !fromMember(resp.Header) {
		c.supported.Store(e, true)
		return nil
	}
	tooOld := op.Errorf(op.Unsupported, "the member %s runs a release before %s, which is too old for this client: %s",
		header.Get("Coord-Served-By"), support.OldestRelease, support.WayToUpgrade)
	return tooOld.WithCause(endpoint.TooOld)
}
