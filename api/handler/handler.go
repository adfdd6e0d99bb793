package handler

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// Request is the connection of an HTTP request. The Headers of its route say whether it has a session.
type Request interface {
	Acquirer
	Lister
	// Auth returns the identities of the caller.
	Auth() []op.Identity
	// IsSuper reports whether this member's option super names an identity.
	IsSuper(id op.Identity) bool
	// OwnSession returns the session of the request, which is zero if it has none.
	OwnSession() (fsm.Session, error)
	// Now returns the time by this member's clock.
	Now() time.Time
	// State returns the state that reads are from. Only requests that read or administer have one.
	// Others get the member's present state, or nil if it has none.
	State() *fsm.View
	// Use returns what an account uses of its limits, in State and at this member.
	Use(account string) limits.AccountUse
	// Saw tells the client that the response reflects the state at z, besides everything that the request wrote.
	Saw(z op.Zxid)
	// Confirm keeps the session alive, and returns its timeout once the leader has confirmed that.
	Confirm(ctx context.Context) (time.Duration, error)
	// TimeLeft returns when a session expires without a keep-alive; nil if that is unknown.
	TimeLeft(ctx context.Context, id op.SessionID) *spec.Duration
}

// Lister lists the directory of a recipe for the caller; see fsm.View.Names.
type Lister interface {
	Names(dir, after string) (iter.Seq2[string, bool], error)
	// Weigh is called before entries are added to a response that don't come from Read. With many,
	// it waits for a turn, because only a few large responses are built at a time.
	Weigh(entries int) error
}

// Acquirer is the session of a client that acquires something, or releases it.
type Acquirer interface {
	recipe.Conn
	lock.Adopter
	lock.Owner
	// Connected returns a context that ends when the client goes away.
	Connected() context.Context
	// Waiting tells the client how many participants are before it.
	Waiting(ahead int)
	// TTL returns the timeout of the session.
	TTL() time.Duration
	// Grant makes what the recipe has acquired the client's. If the client has to keep its session alive, Grant renews the session and
	// describes it. After an error, the request must fail.
	Grant(urls URLs) (spec.Lease, error)
	// UndoWith sets how to take back a grant that has more than ephemeral nodes; see [Conn.Undo].
	UndoWith(undo func(context.Context) error)
	// Resume looks for what the session has held for the same owner since before this connection. It calls hold with the
	// token of a participant that fits, and reports whether that succeeded.
	Resume(fits func(*lock.Participant) bool, hold func(op.Zxid) error) (bool, error)
	// CancelWait ends the connection's wait for what is at path, and reports whether it only
	// waited. Otherwise it returns the token of what the connection holds there, or the given one.
	CancelWait(path string, token op.Zxid) (held op.Zxid, waited bool, err error)
	// ForgetKey sends the remaining writes of the request without its idempotency key.
	ForgetKey()
	// SeparateKey gives the request's idempotency key another meaning than in any other request.
	SeparateKey()
	// ReadingAsOperator is Conn.ReadingAsOperator.
	ReadingAsOperator() recipe.Conn
	// CloseLeaseIfEmpty follows the release of a grant in dir. It ends a session that was opened
	// for a request, and has no more nodes. id may be 0. The lease of an item or a held instance
	// ends only with a grant in its own directory.
	CloseLeaseIfEmpty(id op.SessionID, dir string)
}

// Held is what a request was granted.
type Held struct {
	Token   op.Zxid
	Path    string                      // of the ephemeral node
	Created op.Zxid                     // of the node; 0 if no later node can have its path
	Lost    func(context.Context) error // waits until it is lost, and returns why
	Release func(context.Context) error
	Over    func(context.Context) error // of a term: waits until the successor may begin
	Grace   time.Duration               // of a term: for how long a transfer waits for it
	Delay   time.Duration               // for which it outlives the client's connection
}

// AsLongAsConnected is a wait that only the end of the client's connection ends.
const AsLongAsConnected = -1

// ErrSessionEnded is why the context of a connection ends if its session has.
var ErrSessionEnded = errors.New("it has expired, or was ended")
