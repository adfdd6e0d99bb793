package spec

import (
	"time"
	"unicode/utf8"

	"github.com/coord-kv/coord/op"
)

// The routes of sessions and leases. A lease is a session that only requests keep alive, never a connection. It is a session
// too, but a session isn't a lease.
var (
	ListSessions = newRoute[SessionPage, Sessions](Info{
		Method: "GET", Path: "/v1/sessions", ID: "listSessions", Headers: Reading,
		Summary: "List the sessions and leases that are alive", Answer: "One page, by ID.",
	})
	OfSessions = newSessionRoutes("/v1/sessions", "session", "openSession", "readSession", "updateSession", "closeSession", "keepAlive")

	ListLeases = newRoute[SessionPage, Leases](Info{
		Method: "GET", Path: "/v1/leases", ID: "listLeases", Headers: Reading,
		Summary: "List the leases that are alive", Answer: "One page, by ID.",
	})
	OfLeases = newSessionRoutes("/v1/leases", "lease", "openLease", "readLease", "updateLease", "revokeLease", "keepLeaseAlive")

	KeepLeasesAlive = newRoute[LeaseSecrets, LeasesAlive](Info{
		Method: "PUT", Path: "/v1/leases/keepalive", ID: "keepLeasesAlive", Headers: Headers{nil, []string{"ServedBy", "Leader"}, false},
		Summary: "Keep many leases alive",
		Detail: "Each lease in `alive` lives at least its `ttl` from the time when the request was *sent*. A lease that has ended " +
			"doesn't affect the others. With a wrong secret, or a session that isn't a lease, the request fails and keeps none alive.",
		Answer: "Each lease is in one of the two lists, which are sorted by ID.",
	})
)

// SessionRoutes are the routes about one session, or about one lease.
type SessionRoutes struct {
	Open      Route[OpenSession, Opened]
	Read      Route[SessionName, Session]
	Update    Route[SessionTTL, Alive]
	Close     Route[SessionName, Closed]
	KeepAlive Route[SessionName, Alive]
}

func newSessionRoutes(path, noun, open, read, update, end, keepAlive string) SessionRoutes {
	one, updating := path+"/{id}", Headers{[]string{"inSession", "sessionSecret", "idempotencyKey"}, writeAnswer, false}
	return SessionRoutes{
		Open: newRoute[OpenSession, Opened](Info{
			Method: "POST", Path: path, ID: open, Headers: Headers{[]string{"idempotencyKey"}, writeAnswer, false},
			Summary: "Open a " + noun,
			Detail: "Only this response has the secret. To make a retry safe, send an `Idempotency-Key` and a `secret` of your own.\n\n" +
				"With `identity`, the live session of the same identity ends at the same time, so a program that restarts needn't wait " +
				"until it expires. Each account has its own identities. Callers without an account share theirs, and need the " +
				"old session's secret, or the credentials that opened it.\n\n" +
				"A `ttl` above the limit `session_max` is refused. With `Prefer: handling=lenient`, it is lowered instead, so go by the `ttl` in the response.",
			Status: 201, Answer: "The " + noun + " is open.", Location: true,
		}),
		Read: newRoute[SessionName, Session](Info{
			Method: "GET", Path: one, ID: read, Headers: Reading,
			Summary: "Show a " + noun + ", the time it has left, and its ephemeral nodes", Answer: "The " + noun + " as it is now.",
		}),
		Update: newRoute[SessionTTL, Alive](Info{
			Method: "PATCH", Path: one, ID: update, Headers: updating,
			Summary: "Change the timeout of a " + noun, Answer: "The new timeout.",
		}),
		Close: newRoute[SessionName, Closed](Info{
			Method: "DELETE", Path: one, ID: end, Headers: updating,
			Summary: "End a " + noun + ", and delete its ephemeral nodes",
			Detail:  "Without the secret, this needs the permission to administer the root.",
			Answer:  "The " + noun + " has ended.",
		}),
		KeepAlive: newRoute[SessionName, Alive](Info{
			Method: "PUT", Path: one + "/keepalive", ID: keepAlive,
			Headers: Headers{InSession.Request, []string{"ServedBy", "Leader"}, true},
			Summary: "Keep a " + noun + " alive",
			Detail: "The " + noun + " lives at least `ttl` from the time when the request was *sent*. A leader has confirmed that, after " +
				"it had made sure that it still leads.",
			Answer: "The " + noun + " lives.",
		}),
	}
}

// SessionPage has the parameters of ListSessions and ListLeases.
type SessionPage struct {
	After op.SessionID `json:"after" doc:"continue after this ID: the next of the previous page"`
	Limit int          `json:"limit" min:"1" max:"1000" default:"1000" doc:"maximum number of entries of a page"`
}

// SessionName names a session or a lease.
type SessionName struct {
	ID string `json:"id" path:"id" schema:"SessionID" required:"true" doc:"the session's ID"`

	Node  string  `json:"node" route:"keepAlive,keepLeaseAlive" doc:"with token: also confirm that the session still has this ephemeral node; otherwise the error is not_holder"`
	Token op.Zxid `json:"token" route:"keepAlive,keepLeaseAlive" doc:"the zxid that has created node"`
}

// OpenSession has the parameters of SessionRoutes.Open.
type OpenSession struct {
	TTL      time.Duration `json:"ttl" in:"body" doc:"time without a keep-alive after which it expires, 4s to 24h unless configured otherwise (default: 15s)"`
	Name     string        `json:"name" in:"body" max:"512" doc:"name for people"`
	Identity string        `json:"identity" in:"body" max:"512" doc:"name of the program's instance; ends the live session of the same identity"`
	Metadata []byte        `json:"metadata" in:"body" doc:"data for people and programs, up to 4 KiB"`
	Secret   Secret        `json:"secret" in:"body" doc:"16 random bytes as base64url without padding (default: one of the server)"`
	Previous Secret        `json:"previous_secret" in:"body" doc:"secret of the session that the identity ends"`
}

// SessionTTL has the parameters of SessionRoutes.Update.
type SessionTTL struct {
	SessionName
	TTL time.Duration `json:"ttl" in:"body" required:"true" doc:"time without a keep-alive after which it expires"`
}

// Secret is the secret of a session: 16 random bytes as base64url without padding.
type Secret string

// Opened is a new session or lease.
type Opened struct {
	ID     op.SessionID `json:"id"`
	Secret string       `json:"secret" doc:"send it as Coord-Session-Secret; it isn't shown again"`
	TTL    Duration     `json:"ttl"`
	Zxid   op.Zxid      `json:"zxid"`
}

// Sessions is a page of sessions and leases.
type Sessions struct {
	Sessions []Session    `json:"sessions"`
	Next     op.SessionID `json:"next,omitempty" doc:"there are more: send this as after"`
	Omitted
}

// Leases is a page of leases.
type Leases struct {
	Sessions []Session    `json:"leases"`
	Next     op.SessionID `json:"next,omitempty" doc:"there are more: send this as after"`
	Omitted
}

// Session is a session or a lease.
type Session struct {
	ID         op.SessionID `json:"id"`
	Name       string       `json:"name"`
	Identity   string       `json:"identity"`
	Account    string       `json:"account,omitempty" doc:"the account of its client, even if that was removed; only for administrators and that account"`
	Lease      bool         `json:"lease"`
	TTL        Duration     `json:"ttl"`
	Opened     op.Time      `json:"opened"`
	Ephemerals int          `json:"ephemerals" doc:"number of ephemeral nodes"`
	Metadata
	TimeLeft *Duration `json:"time_left,omitempty" doc:"as the leader counts; absent if the leader didn't answer"`
	Nodes    []string  `json:"nodes,omitempty" doc:"the ephemeral nodes that the caller may read"`
	Hidden   int       `json:"hidden,omitempty" doc:"number of ephemeral nodes that the caller may not read"`
}

// Metadata is the metadata of a session.
type Metadata struct {
	Text   **string `json:"metadata,omitempty" schema:"MaybeText" doc:"the metadata, if it is text; null if there is none"`
	Base64 []byte   `json:"metadata_base64,omitempty" doc:"the metadata, if it isn't text"`
}

// NewMetadata returns the metadata v; nil for none.
func NewMetadata(v []byte) Metadata {
	text := new(string)
	*text = string(v)
	switch {
	case v == nil:
		text = nil
	case !utf8.Valid(v):
		return Metadata{Base64: v}
	}
	return Metadata{Text: &text}
}

// Bytes returns the metadata; nil if there is none.
func (m *Metadata) Bytes() []byte {
	if m.Text == nil || *m.Text == nil {
		return m.Base64
	}
	return []byte(**m.Text)
}

// Alive confirms that a session lives at least TTL from the time when the request was sent.
type Alive struct {
	ID  op.SessionID `json:"id"`
	TTL Duration     `json:"ttl"`
}

// MaxLeaseSecrets is the maximum number of leases in one request of KeepLeasesAlive.
const MaxLeaseSecrets = 1000

// LeaseSecrets has the parameters of KeepLeasesAlive.
type LeaseSecrets struct {
	Leases map[string]string `json:"leases" in:"body" required:"true" doc:"the secrets of up to 1000 leases, by their IDs"`
}

// LeasesAlive is the response of KeepLeasesAlive.
type LeasesAlive struct {
	Alive []Alive        `json:"alive"`
	Ended []op.SessionID `json:"ended" doc:"the leases that have ended, or never existed"`
}

// Closed confirms that a session has ended.
type Closed struct {
	ID     op.SessionID `json:"id"`
	Closed bool         `json:"closed" enum:"true"`
}
