package api

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/api/ws"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

// wsBearer begins a subprotocol that contains credentials, because browsers can't set the Authorization header. It is
// followed by a token, or by a user name, a colon and a password as base64url without padding.
const wsBearer = "coord.bearer."

// webSocket upgrades the request to a WebSocket connection, and starts a goroutine that serves it.
func (c *call) webSocket(*spec.None) error {
	if err := c.checkUpgrade(); err != nil {
		return err
	}
	if err := c.authenticateBearer(); err != nil {
		return err
	}
	header := http.Header{"Coord-Served-By": c.s.servedBy, support.VersionHeader: maxStateVersion, support.VerbsHeader: verbs}
	conn, answered, err := c.s.ws.Upgrade(c.w, c.r, header)
	c.replied = answered
	if err != nil {
		return err
	}
	c.s.ws.Serve(conn, ws.Client{
		Caller: c.who, RequestBytes: c.requestBytes,
		Ended: c.s.conns.upgraded(),
	})
	return nil
}

// checkUpgrade refuses requests that aren't for a WebSocket, and pages of other origins. A request without Origin
// doesn't come from a browser.
func (c *call) checkUpgrade() error {
	if !websocket.IsWebSocketUpgrade(c.r) {
		c.w.Header()["Upgrade"] = []string{"websocket"}
		c.setHeader("Connection", "upgrade")
		return problem.WithStatus(http.StatusUpgradeRequired, op.BadRequest, "this route is only for WebSocket connections; see %s", manual.Ref("docs/reference/websocket.md"))
	}
	if err := c.s.checkSite(c.r); err != nil { // requests on the connection may write
		return foreignOrigin("connect", err)
	}
	offered := slices.DeleteFunc(websocket.Subprotocols(c.r), func(p string) bool { return strings.HasPrefix(p, wsBearer) })
	if len(offered) > 0 && !slices.Contains(offered, ws.JSON) && !slices.Contains(offered, frame.Subprotocol) {
		return op.Errorf(op.Unsupported, "none of the offered subprotocols is supported; use %s or %s", ws.JSON, frame.Subprotocol)
	}
	if c.s.frontend.IsDraining() {
		return op.Errorf(op.Draining, "this member is stopping and accepts no new connections; use another member")
	}
	return nil
}

// authenticateBearer checks credentials that a browser has sent as a subprotocol.
func (c *call) authenticateBearer() error {
	for _, p := range websocket.Subprotocols(c.r) {
		text, isBearer := strings.CutPrefix(p, wsBearer)
		if !isBearer {
			continue
		}
		if !spec.IsToken(text) {
			plain, err := base64.RawURLEncoding.Strict().DecodeString(text)
			text = string(plain)
			if err != nil || !utf8.Valid(plain) {
				c.s.metrics.AuthFailed("bad_credentials")
				return op.Errorf(op.Unauthenticated,
					"%s must be followed by a token, or by a user name, a colon and a password as base64url without padding", wsBearer)
			}
		}
		if err := c.login(access.Split(text)); err != nil {
			return err
		}
	}
	return nil
}
