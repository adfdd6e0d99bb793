package zk

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// maxLogins is how many digest and SASL identities a connection may have, because each of its log entries carries them.
const maxLogins = 16

// auth adds the identities that a client's credentials prove.
func (c *conn) auth(q request, r *jute.Reader) {
	r.Int() // unused
	scheme, text := r.String(), strings.ToValidUTF8(r.String(), "\uFFFD")
	if r.Err() != nil {
		c.finish(invalidFrame, "request", q.opcode.String())
		return
	}
	who, err := *c.who, error(nil)
	switch {
	case scheme == "digest":
		err = c.login(&who, text)
	case scheme == "ip", scheme == certid.Scheme && hasScheme(who.Auth, scheme): // the connection has proven these
	default:
		err = op.Errorf(op.Unauthenticated, "the scheme must be digest")
	}
	if c.become(q, &who, err) {
		c.answerAuth(q, nil)
	}
}

// login takes a token, or the name and password of a digest identity. A token never becomes such an identity, whose name is
// stored in the log and in ACLs. An unknown token makes the owner wait for the leader.
func (c *conn) login(who *access.Caller, text string) error {
	name, _, _ := strings.Cut(text, ":")
	user, secret := access.Split(strings.TrimSpace(text))
	if spec.IsToken(secret) {
		ignored, err := c.s.Guard.LoginAgain(context.Background(), who, user, secret)
		if ignored != nil {
			c.reportToken(ignored)
		}

		// A resumed session may hold locks, so it gets no AuthFailed. After that, Curator would
		// report neither the disconnection nor the expiry.
		if resumed := c.epoch != 1; resumed && errors.Is(err, &op.Error{Code: op.Unauthenticated}) {
			c.barForToken()
			c.close(authFailed, "error", err)
		}
		return err
	}
	if err := c.s.Guard.CheckUserName(name); err != nil {
		return err
	}
	if spec.ResemblesToken(secret) {
		c.reportToken(op.Errorf(op.Unauthenticated, "the password resembles a token, but isn't %s", spec.TokenForm))
	}
	who.Auth = slices.Concat(who.Auth, c.s.pools.LoginText(text))
	return nil
}

// reportToken is for an invalid token that gets OK. The client learns nothing of it, so the operator must, before the removal of
// the old token ends the session.
func (c *conn) reportToken(err *op.Error) {
	c.s.Metrics.AuthFailed("bad_credentials")
	c.s.Guard.Failed(c.who, audit.Action{Op: jute.OpAuth.String()}, err)
	c.warn("a ZooKeeper client has sent an invalid token, and keeps its earlier identities", "identities", c.describeIdentities(), "error", err.Detail,
		"repair", "unless the client repeats a token that was removed, correct its new token, and keep the old one until then")
}

// become makes who the caller, unless there is an error. Clients give up for good after AuthFailed, so other errors, such as a
// missing leader, close the connection without a response.
func (c *conn) become(q request, who *access.Caller, err error) (ok bool) {
	if err == nil {
		who.Auth, err = checkIdentities(who.Auth)
	}
	if e, _ := errors.AsType[*op.Error](err); e != nil && e.Code == op.Unauthenticated {
		c.failAuth(q, authFailed, e)
		return false
	}
	if err != nil {
		c.finish(notServing, "error", err)
		return false
	}
	// welcome asks the leader, and a stranger could repeat the same credentials without end.
	if c.stranger.Load() && slices.Equal(who.Auth, c.who.Auth) {
		return true
	}
	if who.Client != c.who.Client && !c.joinAccount(who) {
		return false
	}
	c.s.Guard.Unfollow(c.who)
	c.mu.Lock()
	c.who, c.client = who, who.Client
	c.mu.Unlock()
	if no := c.welcome(); no != nil {
		c.finish(no.reason, no.attrs...)
		return false
	}
	c.follow(who)
	return true
}

// failAuth reports a failed login, and ends the connection with AuthFailed unless it is closed.
func (c *conn) failAuth(q request, why *reason, err *op.Error) {
	c.s.Metrics.AuthFailed("bad_credentials")
	c.done(q, q.opcode.String(), err)
	if c.state.Load() != closed {
		c.refuse(q, 0, jute.AuthFailed)
	}
	c.finish(why, "error", err.Detail)
}

// follow closes the connection when its caller is no longer admitted.
func (c *conn) follow(who *access.Caller) {
	if c.stranger.Load() {
		return
	}
	c.s.Guard.Follow(who, func(err *op.Error) {
		if hasScheme(who.Auth, "user") {
			c.barForToken()
		}
		c.close(revoked, "error", err.Error())
	})
}

func (c *conn) lacksRequiredAuth() bool { return c.s.RequireAuth && !authenticated(c.who.Auth) }

func (c *conn) mayRequest() bool { return !c.stranger.Load() && !c.lacksRequiredAuth() }

// forbid refuses a request of a connection that may only log in, and ends the connection.
func (c *conn) forbid(q request) {
	if c.stranger.Load() {
		c.reportStranger()
	}
	if c.lacksRequiredAuth() {
		c.refuse(q, 0, jute.AuthRequired)
		c.finish(authRequired)
		return
	}
	c.refuse(q, 0, jute.NoAuth)
	why := notAdmitted
	if c.detached() {
		why = notOwner
	}
	c.finish(why, "identities", c.describeIdentities())
}

// checkIdentities returns the identities without repetitions, or an error if they are too many or too long.
func checkIdentities(all []op.Identity) (distinct []op.Identity, _ error) {
	logins := 0
	for _, id := range all {
		if slices.Contains(distinct, id) {
			continue
		}
		distinct = append(distinct, id)
		if id.Scheme != "digest" && id.Scheme != saslScheme {
			continue
		}
		logins++
		if logins > maxLogins || len(id.ID) > op.MaxLabel {
			return nil, op.Errorf(op.Unauthenticated, "a connection may have %d identities of %d bytes each", maxLogins, op.MaxLabel)
		}
	}
	return distinct, nil
}

// answerAuth appends the response to auth or SASL. It has no zxid, so it needn't wait for notifications.
func (c *conn) answerAuth(q request, body []byte) {
	c.endFrame(append(c.beginReply(q.xid, 0, jute.OK), body...))
	c.done(q, q.opcode.String(), nil)
}

func hasScheme(auth []op.Identity, scheme string) bool {
	return slices.ContainsFunc(auth, func(id op.Identity) bool { return id.Scheme == scheme })
}

// authenticated reports whether an operator has given out one of the identities.
func authenticated(auth []op.Identity) bool {
	return slices.ContainsFunc(auth, op.Identity.Issued) || hasScheme(auth, saslScheme)
}

// appendIdentities appends the response to whoAmI.
func appendIdentities(b []byte, auth []op.Identity) []byte {
	b = jute.AppendInt(b, len(auth))
	for _, id := range auth {
		if id.Scheme == "digest" {
			id.ID, _, _ = strings.Cut(id.ID, ":")
		}
		b = jute.AppendString(jute.AppendString(b, id.Scheme), certid.JavaText(id))
	}
	return b
}
