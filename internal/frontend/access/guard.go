// Package access is the part of access control that front ends do: it checks tokens, refuses callers that the cluster
// doesn't know, applies the limits of accounts, and reports to the audit log. It knows no protocol. Rights on nodes aren't
// checked here, but only in the state machine.
//
// A front end takes these steps:
//
//  1. Make a [Caller], and pass its certificate to [Guard.Certify] and its credentials to [Guard.Login].
//  2. [Guard.Admit] the caller. If the connection or request may last, [Guard.Follow] and [Guard.Connect] it.
//  3. [Guard.Throttle] each write and each new session, and [Guard.Charge] a transaction. Send the request with [Guard.Do], or
//     between [Guard.Begin] and [Write.End]. Refuse no write that [Guard.Finishes].
//     A large write also needs [Guard.CheckBytes], and an idempotency key [Guard.CheckKey].
//  4. [Guard.Count] each request, and report errors to [Guard.Failed].
package access

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unique"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/op"
)

// Config configures a Guard. All fields are required, except the flags.
type Config struct {
	Member      frontend.Backend
	Frontend    *frontend.Frontend
	Audit       *audit.Log
	AuditWrites bool // record all writes
	Development bool // every caller is an administrator until there is a rule
	Log         *slog.Logger
	Now         func() time.Time
	Timeout     time.Duration // of requests
	Anonymous   func()        // counts a request without an account or certificate
}

// Guard is shared by the front ends of a member. It is safe for concurrent use.
type Guard struct {
	cfg       Config
	selector  audit.Selector
	rates     rates
	conns     conns
	flows     flows
	followers followers
	strangers strangers
	version   atomic.Uint32 // see StateVersion
}

// New returns a guard.
func New(c Config) *Guard {
	g := &Guard{cfg: c, conns: conns{of: map[string]int64{}}, flows: flows{of: map[string]flow{}}}
	g.selector = audit.Selector{Writes: c.AuditWrites, Owner: g.owner, IsTTL: g.isTTL, Leader: g.leader}
	return g
}

// Frontend returns the pools, which all front ends with this guard share.
func (g *Guard) Frontend() *frontend.Frontend { return g.cfg.Frontend }

// Log returns the log of the member.
func (g *Guard) Log() *slog.Logger { return g.cfg.Log }

// Audit returns the audit log.
func (g *Guard) Audit() *audit.Log { return g.cfg.Audit }

// Caller is the sender of a request, or the client of a connection. It must not change once it is admitted.
type Caller struct {
	frontend.Caller
	Request RequestID
	token   *op.Token     // nil without an account; otherwise the account is the first identity
	aliases []op.Identity // those of Auth that other certificates may have too
}

// RequestID identifies a request or a connection in logs and error answers.
type RequestID struct {
	Server string
	Number uint64
}

func (id RequestID) String() string { return id.Server + "-" + strconv.FormatUint(id.Number, 10) }

func (c *Caller) account() string {
	if c.token == nil {
		return ""
	}
	return c.Auth[0].ID
}

func (c *Caller) signedIn() bool { return slices.ContainsFunc(c.Auth, op.Identity.Issued) }

// unloaded stands for the accounts and rules of a member that is still loading its data. Such a member serves no data,
// and its probes and metrics must work.
var unloaded = fsm.New().Access()

// Current returns the newest accounts and rules that the member has, without waiting. It has them
// even if it doesn't serve: operators need its status most when there is no leader.
func (g *Guard) Current() *fsm.Access {
	return cmp.Or(g.cfg.Member.Access(), unloaded)
}

// newest returns the accounts and rules of a linearizable read. Every refusal is checked against them, because another
// member may have acknowledged a token or a rule a moment ago.
func (g *Guard) newest(ctx context.Context, timeout time.Duration) (*fsm.Access, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	v, _, err := g.cfg.Member.View(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	return v.Access(), nil
}

var (
	errUnknownToken = op.Errorf(op.Unauthenticated, "the token is not valid: it was removed, or belongs to another cluster")
	errSignIn       = op.Errorf(op.Unauthenticated, "this cluster requires a token or a client certificate")

	// ErrNoAdministrator is the error for other callers of what only administrators may do.
	ErrNoAdministrator = op.Errorf(op.Denied, "only administrators may do this: it needs admin in the rule of /")
)

// Split returns the arguments of Login for a token, or for "user:password".
func Split(credentials string) (user, secret string) {
	if user, secret, ok := strings.Cut(credentials, ":"); ok {
		return user, secret
	}
	return "", credentials
}

// Login adds the identities that credentials prove. A secret in the form of a token must be valid, and user must be its
// account or empty. Any other secret is the password of a digest identity.
func (g *Guard) Login(ctx context.Context, c *Caller, user, secret string) error {
	if err := g.CheckUserName(user); err != nil {
		return err
	}
	switch {
	case !spec.IsToken(secret) && user == "":
		return op.Errorf(op.Unauthenticated, "credentials must be a token (%s), or a user name and a password", spec.TokenForm)
	case !spec.IsToken(secret):
		c.Auth = slices.Concat(c.Auth, g.cfg.Frontend.Login(user, secret))
		return nil
	}
	hash := sha256.Sum256([]byte(secret))
	account, token, err := g.findToken(g.Current(), hash)
	if err != nil {
		a, unavailable := g.newest(ctx, g.cfg.Timeout)
		if unavailable != nil { // not a 401, after which clients give up
			return unavailable
		}
		account, token, err = g.findToken(a, hash)
	}
	switch {
	case err != nil:
		return err
	case user != "" && user != account:
		return op.Errorf(op.Unauthenticated, "the token belongs to another account than %.64q", audit.UserName(user))
	case c.token == nil:
		c.token, c.Client = &token, unique.Make("user:"+account)
		c.Auth = slices.Concat([]op.Identity{{Scheme: "user", ID: account}}, c.Auth)
	case c.token.Hash != hash:
		return op.Errorf(op.Unauthenticated, "the credentials have two different tokens")
	}
	return nil
}

// LoginAgain is Login with a token, for a connection that may have one already, and wants to change to a new token of its account.
// ZooKeeper's clients repeat all their tokens when they reconnect, the Java client the newest first. So the connection keeps the
// token that was added to the account later. It ignores a second one that is invalid, and returns why. The caller must report that:
// a removed token looks like a mistyped new one.
func (g *Guard) LoginAgain(ctx context.Context, c *Caller, user, secret string) (ignored *op.Error, err error) {
	if c.token == nil {
		return nil, g.Login(ctx, c, user, secret)
	}
	var other Caller
	err = g.Login(ctx, &other, user, secret)
	switch e, _ := errors.AsType[*op.Error](err); {
	case e != nil && e.Code == op.Unauthenticated:
		return e, nil
	case err != nil:
		return nil, err
	case other.account() != c.account():
		return nil, op.Errorf(op.Unauthenticated, "the credentials have tokens of two accounts")
	}
	account, _ := g.Current().Account(c.account())
	place := func(t *op.Token) int {
		return slices.IndexFunc(account.Tokens, func(u op.Token) bool { return u.Hash == t.Hash })
	}
	if place(other.token) > place(c.token) {
		c.token = other.token
	}
	return nil, nil
}

func (g *Guard) findToken(a *fsm.Access, hash op.Hash) (account string, t op.Token, err *op.Error) {
	account, t, ok := a.Token(hash)
	switch {
	case !ok:
		err = errUnknownToken
	case t.Expires != 0 && !t.ValidAt(op.Time(g.cfg.Now().UnixMilli())):
		err = op.Errorf(op.Unauthenticated, "the token %s of %s expired at %s", t.Name, account, t.Expires.Std().Format(time.RFC3339))
	}
	return account, t, err
}

// recheckTimeout is how long a refusal waits for the newest rules. Without a leader, those of this member decide.
const recheckTimeout = time.Second

// Admit returns an error unless the caller has the right.
func (g *Guard) Admit(ctx context.Context, c *Caller, needs spec.Right) error {
	if refusal(g.Current(), c, needs) == nil {
		return nil
	}
	a, err := g.newest(ctx, recheckTimeout)
	switch {
	case err != nil:
		a = g.Current()
	case g.cfg.Development && needs == spec.Administrator && !a.HasRules():
		c.Auth = append(slices.Clip(c.Auth), op.Super)
	}
	if err := refusal(a, c, needs); err != nil {
		return err
	}
	return nil
}

func refusal(a *fsm.Access, c *Caller, needs spec.Right) *op.Error {
	switch {
	case needs == spec.Public, needs != spec.Administrator && !a.HasRules():
		return nil
	case !a.Admits(c.Auth), needs == spec.SignedIn && !c.signedIn() && !a.Administers(c.Auth):
		return errSignIn
	case (needs == spec.Administrator || needs == spec.AdministratorIfRules) && !a.Administers(c.Auth):
		return ErrNoAdministrator
	}
	return nil
}
