// Package errcode says what each error code means in each interface: the HTTP status, the exit code of the command, whether a
// retry makes sense, and what to do next. The front ends, the command and the Go client read this one table.
package errcode

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/op"
)

// Info is what one error code means.
type Info struct {
	Title     string
	Status    int // of HTTP
	Exit      int // of the command; `coord help exit-codes` describes them
	ZooKeeper int // the code that a ZooKeeper client gets; 0 if it has none
	Retry     Retry

	// What to do next, in the terms of each interface. {path} and {parent} are the node that the error is about and its parent,
	// and {base} is the name of that node.
	HTTP    string // URLs; in the recipes' hints {name} stays as it is
	Command string // a command line, or words
	Go      string // names of package coord
}

// Retry says whether the same request, sent again, may succeed. If the outcome of the first attempt is unknown, only a request with
// a sequence number or an idempotency key is safe to send again, whatever the code.
type Retry uint8

const (
	Never      Retry = iota // the response stays the same
	AtOnce                  // another member may accept it now
	Later                   // the member is busy: after a pause
	Eventually              // once somebody has released or freed something. Clients report the error instead of retrying
)

// Of returns what a code means. Codes of newer releases mean what Internal does.
func Of(c op.Code) Info {
	if i, ok := table[c]; ok {
		return i
	}
	return table[op.Internal]
}

// QueueFull begins the detail of a quota_exceeded error whose cause is a limit of the queue at the error's path.
const QueueFull = "the queue is full"

// OtherKind follows the path in the detail of a node_exists error, if the write would have set a
// node of the kind that it names.
const OtherKind = " exists with another kind"

// ExplainMismatch gives e a detail if it means that a node doesn't meet the Match of a create in o.
func ExplainMismatch(e *op.Error, o op.Op) {
	if e.Code != op.NodeExists {
		return
	}
	switch x := o.(type) {
	case *op.Create:
		if x.Match && x.Path == e.Path {
			e.Detail = e.Path + OtherKind + ", session, time to live or access control list"
		}
	case *op.Txn:
		for _, part := range slices.Concat(x.Then, x.Else) {
			ExplainMismatch(e, part)
		}
	}
}

// For returns what an error means. That is what its code means, except for QueueFull and OtherKind,
// which have other remedies.
func For(e *op.Error) Info {
	i := Of(e.Code)
	if e.Code == op.QuotaExceeded && strings.HasPrefix(e.Detail, QueueFull) {
		i.HTTP = "Try again after consumers have acknowledged items, or raise max_items or max_bytes with PUT /v1/queues/{base}."
		i.Command = "wait for consumers, or raise --items or --bytes: coord queues limits {base}"
		i.Go = "Try again after consumers have acknowledged items, or raise the queue's Limits with Configure."
	}
	if e.Code == op.NodeExists && strings.HasPrefix(e.Detail, e.Path+OtherKind) {
		i.HTTP = "A node keeps its kind and time to live: to change them, delete it and create it again in one transaction, " +
			"with kind and ttl. PUT with ?acl changes its access control list."
		i.Command = "a node keeps its kind and time to live; to change them, delete it first. See what it has: coord stat {path}"
		i.Go = "A node keeps its kind, time to live and session: to change them, delete it and create it again in one Txn."
	}
	return i
}

// Explain adds a detail to an error that has this code and no detail yet. Others stay as they are.
func Explain(err error, code op.Code, format string, args ...any) error {
	e, ok := errors.AsType[*op.Error](err)
	if !ok || e.Code != code || e.Detail != "" {
		return err
	}
	out := *e
	out.Detail = fmt.Sprintf(format, args...)
	return &out
}

var table = map[op.Code]Info{
	op.BadRequest: {
		Title: "The request is not valid", Status: 400, Exit: 2, ZooKeeper: -8,
		HTTP:    "Correct the mistake that field_errors or detail describes. /openapi.json has every parameter.",
		Command: "correct what is named above",
		Go:      "Correct the arguments of the call.",
	},
	op.BadPath: {
		Title: "The path is not valid", Status: 400, Exit: 2, ZooKeeper: -8,
		HTTP: "The field detail names the mistake. After /v1/nodes/, percent-encode each name, join the names with single " +
			"slashes, and put no slash at the end. The name of a lock or another recipe can't contain a slash.",
		Command: "write a path as /name/name, without a slash at the end; use no slash in the name of a lock, queue or service",
		Go: "Write a path like /app/name, with a slash at the start and none at the end. No name may be empty, \".\" or \"..\". " +
			"The name of a lock or another recipe can't contain a slash.",
	},
	op.UnknownField: {
		Title: "The request has a field that does not exist here", Status: 400, Exit: 2, ZooKeeper: -8,
		HTTP:    "Remove or correct the fields that are listed in field_errors. /openapi.json has the valid fields.",
		Command: "correct what is named above; " + manual.Ref("docs/reference/routes.md") + " has the fields that exist",
		Go:      "Correct the arguments of the call.",
	},
	op.FutureZxid: {
		Title: "The zxid is ahead of everything that this cluster has decided", Status: 400, Exit: 2,
		HTTP:    "Send a Coord-Zxid from a response of this cluster.",
		Command: "use a zxid from a response of this cluster; is it another cluster?",
		Go:      "Check that the zxid comes from this cluster.",
	},
	op.Unauthenticated: {
		Title: "The credentials are missing or wrong", Status: 401, Exit: 6, ZooKeeper: -115,
		HTTP:    "Send Authorization: Bearer with a valid token. For a session, also send the Coord-Session-Secret that you got when you opened it.",
		Command: "put a valid token into your token file or COORD_TOKEN, or store it with coord contexts add, and for a session also set COORD_SESSION_SECRET; if all tokens are lost, use -e unix:DATA_DIR/admin.sock on a member's machine",
		Go:      "Check the credentials that WithBasicAuth, WithToken or WithTokenFile gives.",
	},
	op.Denied: {
		Title: "Not permitted", Status: 403, Exit: 6, ZooKeeper: -102,
		HTTP:    "GET /v1/whoami shows your identities, and what the rules let you use. Ask an administrator for what is missing.",
		Command: "coord whoami",
		Go:      "Ask an administrator of the node for the permission, or connect as a user who has it.",
	},
	op.NoNode: {
		Title: "No such node", Status: 404, Exit: 3, ZooKeeper: -101,
		HTTP:    "List the existing nodes with GET /v1/nodes{parent}?children, or create the node with PUT. ?parents creates missing parents.",
		Command: "coord ls {parent}",
		Go:      "Create the node first, with Parents if its parents are missing, too; Create with OrSet creates or sets.",
	},
	op.NoSession: {
		Title: "No such session or lease", Status: 404, Exit: 3, ZooKeeper: -101,
		HTTP:    "List them with GET /v1/sessions, or open one with POST /v1/sessions.",
		Command: "coord sessions ls",
		Go:      "Open a new session.",
	},
	op.NoLock: {
		Title: "No such lock", Status: 404, Exit: 3, ZooKeeper: -101,
		HTTP:    "List what is in use with GET /v1/locks or /v1/elections.",
		Command: "coord locks ls",
		Go:      "Check the name: nobody holds this lock or waits for it.",
	},
	op.NoMember: {
		Title: "No such member", Status: 404, Exit: 3, ZooKeeper: -101,
		HTTP:    "See GET /v1/cluster/members.",
		Command: "coord status",
		Go:      "Check the name of the member.",
	},
	op.NodeExists: {
		Title: "The node exists already", Status: 409, Exit: 4, ZooKeeper: -110,
		HTTP:    "Leave out If-None-Match to replace its data, or send its ETag as If-Match to change what you have read.",
		Command: "coord get {path} --stat",
		Go:      "Set it instead, or create it with OrSet.",
	},
	op.NotEmpty: {
		Title: "The node has children", Status: 409, Exit: 4, ZooKeeper: -111,
		HTTP:    "Delete the children first, or the whole subtree with DELETE ?recursive.",
		Command: "coord rm -R {path}",
		Go:      "Delete its children first, or use Recursive.",
	},
	op.ChildrenOfEphemeral: {
		Title: "An ephemeral node can't have children", Status: 409, Exit: 4, ZooKeeper: -108,
		HTTP:    "Create the node elsewhere, or delete its parent and create it as a persistent node.",
		Command: "create the node elsewhere, or delete its parent and create it without -e",
		Go:      "Put the node somewhere else: an ephemeral node can't have children.",
	},
	op.LockHeld: {
		Title: "The lock is held", Status: 409, Exit: 4, ZooKeeper: -110, Retry: Eventually,
		HTTP:    "Wait for it with ?wait=30s, or try again later. GET /v1/locks/{name} shows the holder and the waiters.",
		Command: "wait for it, or try again later",
		Go:      "Wait for the lock, or try again later.",
	},
	op.NotDue: {
		Title: "The job has had its run in this period", Status: 409, Exit: 4,
		HTTP:    "Skip the job. GET /v1/once/{name} shows its last run.",
		Command: "skip the job; coord once ls shows its last run",
		Go:      "Skip the job.",
	},
	op.AlreadyRunning: {
		Title: "The job is running", Status: 409, Exit: 4,
		HTTP:    "Skip the job. GET /v1/once/{name} shows who runs it.",
		Command: "skip the job; coord once ls shows who runs it",
		Go:      "Skip the job.",
	},
	op.Overdue: {
		Title: "An earlier run of the job hasn't ended in time", Status: 409, Exit: 4,
		HTTP:    "Report the failure. If that run hangs, stop it with DELETE /v1/nodes{path}. If-Match with the ETag in the field current spares a later run.",
		Command: "if that run hangs, delete its node; coord once ls shows who runs it",
		Go:      "Report the failure. If that run hangs, stop it by deleting its node.",
	},
	op.StillClosed: {
		Title: "The barrier or latch hasn't opened in time", Status: 409, Exit: 4, Retry: Eventually,
		HTTP:    "Send the request again to wait longer. Without ?wait, it shows the state.",
		Command: "wait longer, or try again later",
		Go:      "Wait longer, or try again later.",
	},
	op.MixedClusters: {
		Title: "The endpoints belong to different clusters", Status: 400, Exit: 2,
		HTTP:    "Give the client only members of one cluster. Only clients report this error.",
		Command: "list only members of one cluster in --endpoints, COORD_ENDPOINTS or coord contexts add",
		Go:      "Give WithEndpoints or COORD_ENDPOINTS only members of one cluster.",
	},
	op.NotHolder: {
		Title: "Not the holder", Status: 409, Exit: 4, ZooKeeper: -102,
		HTTP:    "The grant has ended, or was never yours. Stop the work that needs it, and acquire it again.",
		Command: "acquire it first; another client holds it, or waits before you",
		Go:      "Stop the work that the lock protects, and acquire it again.",
	},
	op.NotLeaderCandidate: {
		Title: "Not a candidate of the election", Status: 409, Exit: 4, ZooKeeper: -102,
		HTTP:    "Campaign first.",
		Command: "campaign first",
		Go:      "Campaign first.",
	},
	op.MixedDialect: {
		Title: "The lock directory is in use by clients of another recipe", Status: 409, Exit: 4,
		HTTP:    "Use another name, or the client library that has created the nodes in the directory.",
		Command: "use another name, or the mode and --scheme with which this lock is used",
		Go:      "Use another name: clients of another recipe use this lock.",
	},
	op.Superseded: {
		Title: "The session continues elsewhere", Status: 409, Exit: 4,
		HTTP:    "Stop acting in this session here; another connection has taken it over.",
		Command: "stop acting in this session here: it continues elsewhere",
		Go:      "Stop acting in this session: another connection has taken it over.",
	},
	op.HistoryGone: {
		Title: "The zxid is older than the history kept", Status: 410, Exit: 7, ZooKeeper: -112,
		HTTP:    "Read the current state and watch from the Coord-Zxid of that answer, or watch with ?initial=true.",
		Command: "read the current state, then watch without --since",
		Go:      "Start a new watch with WithInitial, which begins with the current state.",
	},
	op.SessionExpired: {
		Title: "The session has ended", Status: 410, Exit: 3, ZooKeeper: -112,
		HTTP:    "Open a new one with POST /v1/sessions and create its ephemeral nodes again.",
		Command: "coord sessions open",
		Go:      "Open a new session and create its ephemeral nodes again.",
	},
	op.ClusterChanged: {
		Title: "The zxid is from before the cluster was restored from a backup", Status: 410, Exit: 7, ZooKeeper: -112,
		HTTP:    "Discard what you read before the restore, and read the current state.",
		Command: "discard what you read before the restore, and read the current state",
		Go:      "Discard what you read before the cluster was restored or replaced, and read it again.",
	},
	op.BadVersion: {
		Title: "The node has changed", Status: 412, Exit: 4, ZooKeeper: -103,
		HTTP:    "Read the node again. If your change still applies, send it with the new ETag or version, which are in the field current.",
		Command: "coord get {path} --stat",
		Go:      "Read the node again, decide again, and write with IfMatch; Update does that.",
	},
	op.PreconditionFailed: {
		Title: "A condition does not hold", Status: 412, Exit: 4, ZooKeeper: -103,
		HTTP:    "Read again, decide again, and send the request with what you have read.",
		Command: "read again, decide again, and try with what you have read",
		Go:      "Read again, decide again, and write with what was read.",
	},
	op.StaleToken: {
		Title: "The fencing token is stale", Status: 412, Exit: 4, ZooKeeper: -103,
		HTTP:    "Stop the work that the token protects: the lock or leadership has passed on. Acquire it again first.",
		Command: "stop the work that the token protects: the lock or leadership has passed on",
		Go:      "Stop the work that the token protects: somebody else may be doing it now.",
	},
	op.TooLarge: {
		Title: "Too large", Status: 413, Exit: 1, ZooKeeper: -8,
		HTTP:    "Send or ask for less at once. The fields limit and have show what is allowed and what the request needed.",
		Command: "send or ask for less at once",
		Go:      "Send or ask for less at once: Limit says how much is allowed.",
	},
	op.InvalidACL: {
		Title: "The access control list is not valid", Status: 422, Exit: 2, ZooKeeper: -114,
		HTTP: "Give each entry a scheme (world, auth, user, digest, ip, x509, sasl), an id of that scheme, and permissions of the letters " +
			"cdrwa.",
		Command: "write each entry as scheme:id:permissions, such as world:anyone:r",
		Go:      "Give each entry a scheme and an id of that scheme.",
	},
	op.InvalidConfig: {
		Title: "The configuration is not valid", Status: 422, Exit: 2, ZooKeeper: -114,
		HTTP:    "Correct the mistake that the field detail names.",
		Command: "correct what is named above",
		Go:      "Correct what the error names.",
	},
	op.KeyMismatch: {
		Title: "The idempotency key belongs to another request", Status: 422, Exit: 1,
		HTTP:    "Use a new Idempotency-Key for each request, and the same key only to repeat the very same request.",
		Command: "use another --idempotency-key; this one belongs to another request",
		Go:      "Use a new idempotency key for each request.",
	},
	op.PreconditionRequired: {
		Title: "A condition is required here", Status: 428, Exit: 4,
		HTTP:    "Read the node and send its ETag as If-Match.",
		Command: "coord get {path} --stat",
		Go:      "Read the node, and write it with IfMatch.",
	},
	op.RateLimited: {
		Title: "Too many requests", Status: 429, Exit: 5, ZooKeeper: -127, Retry: Later,
		HTTP:    "Wait for Retry-After, then send it again. If the refusals last, coord whoami shows the account's limits and use.",
		Command: "see the account's limits and use with coord whoami, or wait longer with --timeout",
		Go:      "Try again later. If the refusals last, coord whoami shows the account's limits and use.",
	},
	op.Overloaded: {
		Title: "This member has too much to do", Status: 503, Exit: 5, ZooKeeper: -127, Retry: Later,
		HTTP:    "Wait for Retry-After, then send it again, here or to another member.",
		Command: "wait a moment, then try again",
		Go:      "Wait a moment, then try again.",
	},
	op.WindowFull: {
		Title: "Too many results are kept for retries", Status: 503, Exit: 5, ZooKeeper: -127, Retry: Eventually,
		HTTP:    "Wait until older idempotency keys have expired, or send the request without one.",
		Command: "wait until older idempotency keys have expired, then try again",
		Go:      "Try again. With an idempotency key, wait until older keys have expired, or write in a session without one.",
	},
	op.NoLeader: {
		Title: "The cluster has no leader just now", Status: 503, Exit: 5, ZooKeeper: -4, Retry: AtOnce,
		HTTP:    "Wait for Retry-After, then send it again; an election takes about a second.",
		Command: "coord status",
		Go:      "Bring a majority of the members back; an election takes about a second.",
	},
	op.NoQuorum: {
		Title: "Too few members can be reached", Status: 503, Exit: 5, ZooKeeper: -4, Retry: AtOnce,
		HTTP:    "Bring members back: see GET /v1/cluster. Reads with ?consistency=eventual still work.",
		Command: "coord status",
		Go:      "Bring a majority of the members back; reads with Eventual still work.",
	},
	op.Starting: {
		Title: "This member is starting, or can't serve for now", Status: 503, Exit: 5, ZooKeeper: -4, Retry: AtOnce,
		HTTP:    "Ask another member, or wait until /readyz is 200; /readyz?verbose says what it waits for.",
		Command: "coord status",
		Go:      "Name other members as well, with WithEndpoints.",
	},
	op.Draining: {
		Title: "This member is shutting down", Status: 503, Exit: 5, ZooKeeper: -4, Retry: AtOnce,
		HTTP:    "Send it to another member; see GET /v1/cluster/members.",
		Command: "coord status",
		Go:      "Name other members as well, with WithEndpoints.",
	},
	op.ReconfigInProgress: {
		Title: "A change of the membership is under way", Status: 503, Exit: 5, ZooKeeper: -14, Retry: AtOnce,
		HTTP:    "Wait until GET /v1/cluster shows that it is done, then send it again.",
		Command: "coord status",
		Go:      "Try again when the change of the membership is complete.",
	},
	op.QuotaExceeded: {
		Title: "A quota is used up", Status: 507, Exit: 1, ZooKeeper: -125,
		HTTP:    "Make room, or have the quota raised: with PUT ?quota, or PUT /v1/prefix-quotas/{path} for a prefix.",
		Command: "make room, or have the quota raised",
		Go:      "Make room, or have the quota raised.",
	},
	op.NoSpace: {
		Title: "A disk or the memory for data is full, so writes are refused", Status: 507, Exit: 5, ZooKeeper: -125, Retry: Eventually,
		HTTP:    "Make room as the field detail says. Reads, deletions, workers and waiters still work.",
		Command: "coord status",
		Go:      "Make room as the error says. Reads, deletions, workers and waiters still work.",
	},
	op.SequenceExhausted: {
		Title: "The directory has given out all its sequence numbers", Status: 507, Exit: 1, ZooKeeper: -125,
		HTTP:    "Delete the empty directory and create it again. Its numbers then start from 0.",
		Command: "delete the empty directory and create it again",
		Go:      "Delete the empty directory and create it again. Its numbers then start from 0.",
	},
	op.OutcomeUnknown: {
		Title: "It is not known whether this took effect", Status: 504, Exit: 5, ZooKeeper: -4,
		HTTP: "Send it again with the same Idempotency-Key; without one, read the state to see whether it happened. It may still " +
			"happen.",
		Command: "read the state to see whether it was done; it may still be done",
		Go: "Read to see whether it happened; it may still happen. In a Session, or with IdempotencyKey, the client finds out by " +
			"itself.",
	},
	op.Timeout: {
		Title: "Not answered in time", Status: 504, Exit: 5, ZooKeeper: -7, Retry: AtOnce,
		HTTP:    "Send it again, or ask for a weaker Coord-Consistency.",
		Command: "try again, with a longer --timeout or --consistency eventual",
		Go:      "Give the context more time, and check that a majority of the members is up.",
	},
	op.OutOfOrder: {
		Title: "The request is out of order in its session", Status: 409, Exit: 4, ZooKeeper: -8,
		HTTP:    "Send the session's requests in the order of their numbers. Start again with the first one that got no response.",
		Command: "send the session's requests in the order of their numbers",
		Go:      "Report it: the client itself numbers the requests of a session.",
	},
	op.Unsupported: {
		Title: "Not supported", Status: 501, Exit: 1, ZooKeeper: -6,
		HTTP:    "See /openapi.json for what this version can do.",
		Command: "coord status",
		Go:      "Use a member of a version that supports it.",
	},
	op.Internal: {
		Title: "An error inside of coord", Status: 500, Exit: 1, ZooKeeper: -1,
		HTTP:    "Search the log of the member in Coord-Served-By for the request ID in the field instance, and report the error.",
		Command: "look into the log of the member that answered, and report it",
		Go:      "Look into the log of the member, and report it.",
	},
}
