package zk

import (
	"log/slog"
	"strings"

	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// reason is why a connection ends. The protocol can't tell the client, so the reason goes to a
// metric and to the log. docs/zookeeper/compatibility.md lists the names.
type reason struct {
	name  string
	level slog.Level
	cause string

	limit  bool // a condition begins if it keeps striking
	denies bool // the client has failed to log in; see admission
	resets bool // unsent output is discarded: on a slow link, it would make the client trust the connection for too long
}

var reasons []*reason

func define(r reason) *reason {
	reasons = append(reasons, &r)
	return &r
}

func normal(name string, level slog.Level, cause string) *reason {
	return define(reason{name: name, level: level, cause: cause})
}

func problem(name, cause string) *reason { return normal(name, slog.LevelWarn, cause) }

func limit(name, cause string) *reason {
	return define(reason{name: name, level: slog.LevelWarn, cause: cause, limit: true})
}

func denial(name, cause string) *reason {
	return define(reason{name: name, level: slog.LevelWarn, cause: cause, denies: true})
}

func timedOut(name, cause string) *reason {
	return define(reason{name: name, level: slog.LevelWarn, cause: cause, resets: true})
}

// Before there is a session.
var (
	probed         = normal("probe", slog.LevelDebug, "the client has hung up without a handshake, or has sent a four-letter word")
	abandoned      = normal("abandoned_handshake", slog.LevelInfo, "the client has hung up before it got its session")
	noHandshake    = normal("no_handshake", slog.LevelInfo, "the handshake didn't arrive in time")
	tlsFailed      = problem("tls", "the TLS handshake failed")
	otherProtocol  = problem("other_protocol", "the client speaks another protocol, such as HTTP or TLS")
	futureZxid     = problem("future_zxid", "the client has seen a higher zxid than this cluster: it comes from another one. Import that one's data, or restart the client")
	wrongPassword  = problem("wrong_password", "the password of the session is wrong, so the client is told that the session has expired")
	importedTooOld = problem("import_missed_writes", "the client has seen writes that the import lacks, so its session counts as expired")
	noSession      = problem("no_session", "this member couldn't open or resume the session")
)

// The client and its session.
var (
	sessionClosed = normal("session_closed", slog.LevelDebug, "the client has closed its session")
	hungUp        = normal("hung_up", slog.LevelInfo, "the client has hung up, or the connection broke")
	sessionMoved  = normal("session_moved", slog.LevelInfo, "another connection has resumed the session")
	sessionEnded  = normal("session_ended", slog.LevelInfo, "the session has expired, or was closed or killed")
	silent        = timedOut("silent", "no request or ping has arrived for the session's timeout, so the session expires")
	slowTransfer  = timedOut("slow_transfer", "a large request or reply is still in transit, and no ping has arrived for the session's timeout, so the session expires. The client needs a longer timeout or a faster link")
	notReading    = timedOut("not_reading", "the client has read nothing for the time of write-timeout")
	invalidFrame  = problem("invalid_frame", "the client has sent an invalid frame")
	unimplemented = problem("unimplemented", "the client has sent a request that coord doesn't implement")
	authFailed    = denial("auth_failed", "the authentication failed")
	authRequired  = denial("auth_required", "the client has no token, certificate or SASL name, which zk-require-auth demands")
	notAdmitted   = denial("not_admitted", "no rule admits the client")
	notOwner      = denial("not_owner", "the client has resumed a portable session without the credentials of its owner, or without a right on its ephemeral nodes")
	noLogin       = denial("no_login", "the client hasn't logged in in time with a token, or with a name that a rule has")
	revoked       = problem("revoked", "the client's token isn't valid any more, or the rules no longer admit the client")
)

// Limits.
var (
	tooManyConns     = limit("too_many_connections", "the address has too many connections on all ports together")
	tooManyStrangers = limit("too_many_logins", "the address has opened too many sessions in 10 s whose clients haven't logged in")
	frameTooLarge    = limit("frame_too_large", "a request is larger than this member takes")
	overRate         = limit("rate", "a write waits for the rate of the client's account (coord accounts set --rate)")
	overByteRate     = limit("byte_rate", "a large write waits for the byte rate of the client's account (coord accounts set --byte-rate)")
	accountFull      = limit("account_limit", "the client's account has reached its limit of sessions or connections (coord accounts ls)")
	noBodyMemory     = limit("body_memory", "a request waits because the client is at its limit max-body-memory")
	noAnswerMemory   = limit("answer_memory", "a response waits because the client is at its limit max-answer-memory")
	evicted          = limit("stalled", "the client has stalled, and another one of its address or account needs the memory that it holds (max-body-memory or max-answer-memory)")
	notesUnread      = limit("unread_notifications", "the client's unread notifications are the most of its address or account, which has reached its memory limit")
	oldState         = limit("old_state", "the client reads so slowly that it keeps old data in memory, which the member needs")
	// tooManyWatches has conditions of its own.
	tooManyWatches = problem("too_many_watches", "the client has too many watches (option max-subscriptions)")
)

// This member and the cluster.
var (
	stopping      = normal("stopping", slog.LevelInfo, "this member stops")
	notServing    = problem("not_serving", "this member doesn't serve current data; see coord status")
	unconfirmed   = timedOut("unconfirmed", "no leader has confirmed the session's keep-alive, so the client must try another member")
	paused        = timedOut("paused", "this member's process or machine stood still for too much of the session's timeout")
	writeTimedOut = problem("write_timeout", "a write got no result within request-timeout")
	writeFailed   = problem("write_failed", "a write was refused by this member, or its outcome is unknown")
	stateMissed   = problem("state_missed", "this member doesn't have the events for a watch, or the state for a read, for example after a snapshot")
	panicked      = normal("panic", slog.LevelError, "a bug in coord; please report it")
)

// ending is a reason with its details for the log.
type ending struct {
	*reason
	attrs []any
}

func because(why *reason, attrs ...any) *ending { return &ending{why, attrs} }

// explain logs an error whose code doesn't tell the client the cause.
func (c *conn) explain(q request, err *op.Error) {
	level := slog.LevelWarn
	switch err.Code {
	case op.NoNode, op.NodeExists, op.NotEmpty, op.BadVersion, op.ChildrenOfEphemeral, op.PreconditionFailed:
		return
	case op.Denied:
		level = slog.LevelInfo
	case op.TooLarge, op.QuotaExceeded, op.SequenceExhausted:
		c.s.strike(err.Code.String(), "requests exceed a limit or a quota, and get BadArguments")
	}
	c.s.limitedLog.write(level, "refused a request of a ZooKeeper client", err.Code.String(), c.origin(), func() []any {
		attrs := []any{"request", q.opcode.String(), "error", describeError(*err)}
		if err.Code == op.Denied {
			attrs = append(attrs, "identities", c.describeIdentities())
		}
		return attrs
	})
}

// describeIdentities leaves out the hashes of digests. A mistyped token shows as digest:NAME instead of user:NAME.
func (c *conn) describeIdentities() string {
	var names []string
	for _, id := range c.who.Auth {
		names = append(names, audit.Name(id.Scheme, id.ID))
	}
	return strings.Join(names, " ")
}

// describeError adds the details that the state machine leaves out, and shortens the path.
func describeError(err op.Error) string {
	const maxPath = 200
	if why, ok := op.CheckPath(err.Path).(*op.Error); ok && err.Code == op.BadPath && err.Detail == "" {
		err.Detail = why.Detail
	}
	if err.Code == op.MixedDialect {
		err.Detail = "a client of coord holds this lock or election, and this recipe would ignore it; " +
			"give coord's clients --scheme " + locknode.Family(err.Path) + ", or use another path"
	}
	if why := recipenode.ExplainKey(&err); why != "" && len(err.Path) <= maxPath {
		err.Detail = why
	}
	if len(err.Path) > maxPath {
		err.Path = err.Path[:maxPath] + "..."
	}
	return err.Error()
}
