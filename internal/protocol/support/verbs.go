package support

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

// A request can fail for a new verb in three places. The error is always unsupported, the request has no effect, and the connection
// stays open. So a recipe needn't ask what the cluster can do: it sends the request.
//
//  1. The client sends no verb that its member lacks: see [Lacking].
//  2. A member refuses a verb that it can't decode: see frame.UnknownVerb.
//  3. A member proposes no write that another member may be unable to decode: see [CheckWrite].
//
// A new verb needs a change here only if it can reach the log, as a write or inside a transaction: add it to writeVersions.
// One that reads belongs in op.Verb.Reads.

// VerbsHeader is in the response to the handshake of a WebSocket. It has the names of the verbs that the member can decode.
const VerbsHeader = "Coord-Verbs"

// writeVersions has the state version from which all members can decode a write of a client, if
// that is above OldestVersion.
var writeVersions = map[op.Verb]uint32{}

// Verbs returns the value of VerbsHeader for a member of this release.
func Verbs() string {
	var names []string
	for _, v := range op.Verbs() {
		names = append(names, v.String())
	}
	return strings.Join(names, ",")
}

// Lacking has the verbs of this release that a member can't decode. It is usually empty.
type Lacking []op.Verb

// LackingIn returns the verbs that a member lacks, given its VerbsHeader. If a proxy has dropped the header, the member refuses them.
func LackingIn(header string) Lacking {
	if header == "" {
		return nil
	}
	named := strings.Split(strings.ReplaceAll(header, " ", ""), ",")
	return slices.DeleteFunc(op.Verbs(), func(v op.Verb) bool { return slices.Contains(named, v.String()) })
}

// Check returns an error if the member can't decode o, which may be nil.
func (l Lacking) Check(o op.Op) *op.Error {
	if len(l) == 0 || o == nil {
		return nil
	}
	if v, found := findVerb(o, func(v op.Verb) bool { return slices.Contains(l, v) }); found {
		return op.Errorf(op.Unsupported, "the member's release lacks %s: upgrade all members, and then run coord upgrade", v)
	}
	return nil
}

// CheckWrite returns an error if o needs a higher state version.
func CheckWrite(o op.Op, stateVersion uint32) *op.Error {
	if stateVersion >= stateversion.Newest {
		return nil
	}
	if v, found := findVerb(o, func(v op.Verb) bool { return writeVersions[v] > stateVersion }); found {
		return op.Errorf(op.Unsupported, "%s needs state version %d: see coord upgrade", v, writeVersions[v])
	}
	return nil
}

// findVerb returns the first verb that matches, of o or of the operations in it.
func findVerb(o op.Op, matches func(op.Verb) bool) (_ op.Verb, found bool) {
	if x, ok := o.(*op.Txn); ok {
		for _, list := range [...][]op.Op{x.If, x.Then, x.Else} {
			if i := slices.IndexFunc(list, func(o op.Op) bool { return matches(o.Verb()) }); i >= 0 {
				return list[i].Verb(), true
			}
		}
	}
	return o.Verb(), matches(o.Verb())
}
