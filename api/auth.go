package api

import (
	"cmp"
	"crypto/subtle"
	"strings"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// session returns the session of the request, from Coord-Session and Coord-Session-Secret; 0 without them.
func (c *call) session() (op.SessionID, error) {
	text := c.header("Coord-Session")
	if text == "" {
		if c.header("Coord-Session-Secret") != "" {
			c.q.Faults.Add("Coord-Session", "is required with Coord-Session-Secret")
		}
		return 0, nil
	}
	var id op.SessionID
	if err := id.UnmarshalText([]byte(text)); err != nil {
		c.q.Faults.Add("Coord-Session", "must be a session id, such as s-10000002a")
		return 0, nil
	}
	_, err := c.owned(id, op.Eventual)
	return id, err
}

// owned returns a session if the request has its secret. The state machine checks again whether the session is alive when it
// decides the request.
func (c *call) owned(id op.SessionID, at op.Level) (fsm.Session, error) {
	if other := c.header("Coord-Session"); other != "" && !strings.EqualFold(other, id.String()) {
		return fsm.Session{}, op.Errorf(op.BadRequest, "Coord-Session names another session than the path")
	}
	s, err := c.findSession(id, at)
	if err != nil {
		return s, err
	}
	if err := c.checkOwner(s, "Coord-Session-Secret", c.header("Coord-Session-Secret")); err != nil {
		return fsm.Session{}, err
	}
	return s, nil
}

// checkOwner returns an error unless the caller may use the session. from says where the request has the secret.
func (c *call) checkOwner(s fsm.Session, from, secret string) error {
	if !isSecret(secret, s) {
		c.s.metrics.AuthFailed("bad_session_secret")

		// Clients recognise these errors by "the secret of session ", and await no new token.
		if secret == "" {
			return op.Errorf(op.Unauthenticated, "%s is missing: the secret of session %s", from, s.ID)
		}
		return op.Errorf(op.Unauthenticated, "%s is not the secret of session %s", from, s.ID)
	}
	if !s.UsableBy(c.who.Auth) {
		return op.Errorf(op.Denied, "an account has opened session %s; send a token of that account too", s.ID)
	}
	return nil
}

func isSecret(secret string, s fsm.Session) bool {
	hash, ok := bind.HashSecret(secret)
	return ok && subtle.ConstantTimeCompare(hash[:], s.Secret[:]) == 1
}

// findSession returns a session that is alive. Another member may have opened it a moment ago, so only a linearizable view can
// prove that there is none.
func (c *call) findSession(id op.SessionID, at op.Level) (fsm.Session, error) {
	v, err := c.viewFor(at)
	if err != nil {
		return fsm.Session{}, err
	}
	if s, ok := v.Session(id); ok {
		return s, nil
	}
	if at != op.Linearizable {
		return c.findSession(id, op.Linearizable)
	}
	return fsm.Session{}, op.Errorf(op.SessionExpired, "session %s has ended, or never was", id)
}

// maxActorBytes limits what is recorded about who has used force.
const maxActorBytes = 512

// actor returns who uses force, for the history: by if the request has it, otherwise the identity that the client has
// proven, or its address.
func (c *call) actor(by string) (string, error) {
	if len(by) > maxActorBytes {
		c.q.Faults.Add("by", "has at most %d bytes", maxActorBytes)
	}
	session, err := c.session()
	if err != nil {
		return "", err
	}
	by = cmp.Or(by, c.userName(), frontend.Principal(session, c.who.Auth))
	for _, id := range c.who.Auth {
		if by == frontend.Unproven && id.Scheme == "ip" {
			by = id.ID
		}
	}
	return by, nil
}
