package spec

import "github.com/coord-kv/coord/op"

// The parts of the OpenAPI document that routes share.

const overview = `A tree of nodes, replicated to every member of a cluster. Writes are linearizable. A read has the consistency
that it requests, and its response reports that level and the zxid.

Zxids number the decisions of the cluster. In JSON they are decimal strings, because JavaScript loses precision above 2^53.
Durations have Go's format ("15s", "1h30m"), and times that of RFC 3339. Bytes are in "data" if they are UTF-8 text or null,
otherwise in "data_base64". So is a text above 1 MiB of which more than a sixth are control characters.

The {path} of a node is the rest of the URL path: its percent-encoded names, joined by single slashes. A slash may be sent as
%2F. A path with an empty, "." or ".." segment, or with a slash at the end, is refused.

Some proxies decode a URL, which turns the lock /a into the lock a, or why? into why. If a name needs any encoding, repeat the URL's
path, from /v1 on, in the header X-Coord-Path: the member then restores it, or refuses a request that has lost a part of the name.

Unknown parameters and fields are refused. Each response has the header Coord-Max-State-Version: the highest state version that
the member supports. Once the member has a cluster, Coord-Cluster has the beginning of that cluster's ID.`

var securitySchemes = object{"token": object{
	"type": "http", "scheme": "bearer", "description": "A token of an account proves the identity `user:ACCOUNT`.",
}, "digest": object{
	"type": "http", "scheme": "basic",
	"description": "ZooKeeper's digest scheme: a user name and password prove the identity `digest:user:base64(sha1(user:password))`.",
}}

var (
	text = object{"type": "string"}
	zxid = ref("schemas", "Zxid")
)

const etagPattern = `[0-9]+\.-?[0-9]+(-raw|-env|-yaml)?`

func matching(pattern string) object { return object{"type": "string", "pattern": "^" + pattern + "$"} }

func header(name string, schema object, doc string) object {
	return object{"name": name, "in": "header", "schema": schema, "description": Sentence(doc)}
}

// sharedParameters are the parameters that Headers.Request can name.
var sharedParameters = object{
	"consistencyHeader": header("Coord-Consistency", text, "`linearizable` (default) or `strong`: includes every acknowledged write. "+
		"`sequential`, `causal`, `session`, `read-your-writes` or `monotonic-reads`: not older than Coord-Min-Zxid; "+
		"linearizable without that header. `bounded; max=500ms` or `bounded:500ms`: "+
		"not older than that. `eventual`: this member's current state"),
	"consistency":   query("consistency", text, "the same as Coord-Consistency; `bounded` needs `max`, or the form `bounded:500ms`"),
	"max":           query("max", ref("schemas", "Duration"), "with `consistency=bounded`, the maximum age of the state"),
	"minZxid":       header("Coord-Min-Zxid", zxid, "wait for a state that is at least this new. A zxid from the future is refused"),
	"inSession":     header("Coord-Session", ref("schemas", "SessionID"), "the session of the request"),
	"sessionSecret": header("Coord-Session-Secret", text, "the session's secret"),
	"idempotencyKey": header("Idempotency-Key", object{"type": "string", "minLength": 1, "maxLength": 255},
		"makes a retry safe: the same request with the same key gets the first response, and another request gets 422. The key "+
			"belongs to the session, otherwise to the caller's identity. Anonymous callers share their keys"),
	"fencingToken": header("Coord-Fencing-Token", text, "`name=token`: write only if the exclusive lock /locks/name is held with that token. "+
		"`term:name=token`: only if the leader of that term of /elections/name still leads. A name that begins with a slash is "+
		"the directory itself. Commas separate several tokens. Names may be percent-encoded"),
	"ifTag": header("If-Match", text, "the required ETag, or `*` for any"),
	"unlessTag": header("If-None-Match", text,
		"for a read, ETags that the client has: the response is 304 if one of them is current. For a write, `*`: only create"),
	"preferWait": header("Prefer", text, "`wait=30`: the wait in seconds (RFC 7240). "+
		"`coord-progress`: signs of progress while waiting for a lock or a term, or to enter a double barrier"),
	"lastEventID": header("Last-Event-ID", text, "the id of the last message that the client has received"),
	"subprotocols": header("Sec-WebSocket-Protocol", text, "the client's subprotocols. A browser, which can't set Authorization, "+
		"adds `coord.bearer.` followed by a token, or by `user:password` as base64url without padding"),
}

// answerHeaders are the headers that Headers.Answer can name.
var answerHeaders = map[string]struct {
	name     string
	required bool
	schema   object
	doc      string
}{
	"Zxid": {"Coord-Zxid", true, zxid, "the state that the response reflects. Send it as Coord-Min-Zxid to see nothing older"},
	"MinZxid": {"Coord-Min-Zxid", false, zxid,
		"the header to send with the next request, if this request names a consistency model that needs a zxid"},
	"Consistency": {"Coord-Consistency", false,
		object{"type": "string", "enum": []string{"linearizable", "sequential", "bounded", "eventual"}}, "the consistency of the read"},
	"Staleness": {"Coord-Staleness", false, matching(`[0-9]+\.[0-9]{3}`), "upper bound of the state's age in seconds, if it is known"},
	"ServedBy":  {"Coord-Served-By", true, text, "the member that answered"},
	"Leader":    {"Coord-Leader", false, text, "the leader, if it is known"},
	"ETag": {"ETag", false, matching(`"` + etagPattern + `"`), "the node's mzxid and version, and the format unless it is JSON. " +
		"It is never reused for this path. If-Match accepts the ETag of any format"},
	"Location":          {"Location", true, text, "the URL of what was created"},
	"IdempotencyWindow": {"Coord-Idempotency-Window", false, matching("[0-9]+"), "seconds for which the response is kept for retries"},
	"WatchPosition":     {"Coord-Watch-Position", true, zxid, "the same as `next`; for a stream, where it begins"},
	"PreferenceApplied": {"Preference-Applied", false, text, "the wait in use, if the request has Prefer"},
	"RetryAfter":        {"Retry-After", false, matching("[0-9]+"), "with 429 and 503, the seconds to wait before a retry"},
}

// sharedSchemas returns the schemas that aren't made from a structure. The tag schema can name them.
func sharedSchemas() object {
	var codes []string
	for _, c := range op.Codes() {
		codes = append(codes, c.String())
	}
	return object{
		"Flag":           describe(object{"type": "string", "enum": []string{"", "true", "false"}}, "empty or `true` for yes, `false` for no"),
		"Zxid":           matching("[0-9]{1,19}"),
		"SessionID":      matching("s-[0-9a-f]{1,16}"),
		"MaybeSessionID": describe(object{"oneOf": []any{ref("schemas", "SessionID"), object{"const": ""}}}, "empty without a session"),
		"MaybeText":      object{"type": []any{"string", "null"}},
		"Duration":       describe(matching("([0-9.]+(ns|us|µs|ms|s|m|h))+"), "a duration such as 15s or 1h30m"),
		"Time":           matching(`[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\.[0-9]{3}Z`),
		"Perms":          matching("[cdrwa]*"),
		"ETagText":       matching(etagPattern),
		"URLPath":        object{"type": "string", "maxLength": 3 * op.MaxPathBytes},
		"NodeKind":       object{"enum": []string{"persistent", "ephemeral", "container", "ttl"}},
		"InstanceStatus": object{"enum": []string{"passing", "warning", "critical"}},
		"ErrorCode":      object{"enum": codes},
		"Conditions":     object{"type": "array", "items": ref("schemas", "Condition")},
		"Condition":      object{"anyOf": []any{ref("schemas", "Check"), ref("schemas", "Holder"), ref("schemas", "Term")}},
		"ExportedNode":   object{"oneOf": []any{text, object{"type": "null"}, ref("schemas", "ExportedFields")}},
		"ExportedFields": exportedFields(),
	}
}

// exportedFields returns the schema of an exported node that has more than text. Package treefile
// writes these fields without a structure.
func exportedFields() object {
	number, texts := object{"type": "integer"}, object{"type": "array", "items": text}
	quota := object{"soft_count": number, "hard_count": number, "soft_bytes": number, "hard_bytes": number}

	return object{"type": "object", "properties": object{
		"data":          ref("schemas", "MaybeText"),
		"data_base64":   text,
		"kind":          ref("schemas", "NodeKind"),
		"ttl":           ref("schemas", "Duration"),
		"acl":           texts,
		"zookeeper":     texts,
		"quota":         object{"type": "object", "properties": quota},
		"next_sequence": object{"oneOf": []any{number, text}},
	}}
}

// documentSchema describes the OpenAPI document itself. x-go-type makes it a map in generated Go
// clients, which would otherwise get a structure.
var documentSchema = object{
	"type": "object", "required": []any{"openapi"}, "properties": object{"openapi": text},
	"additionalProperties": true, "x-go-type": "map[string]any",
}
