package audit

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// Action is what a caller has done or tried.
type Action struct{ Op, Path, Detail string }

// Step is the action of one of several operations.
type Step struct {
	Action
	Index int // of the operation

	// Routine marks what an application may do with each of its requests. Such records are limited.
	Routine bool
}

// Done returns the action, with what only the result of its transaction shows: the item of a receipt.
func (s Step) Done(txn *op.Result) Action {
	if s.Op == op.VerbReceive.String() && s.Index < len(txn.Results) {
		s.Path = txn.Results[s.Index].Path
	}
	return s.Action
}

// Minor reports whether the result of a transaction shows that the step needs no record after all. Recipes delete single
// nodes recursively, for example with each acknowledgement of a queue.
func (s *Selector) Minor(step Step, txn *op.Result) bool {
	return !s.Writes && step.Op == deleteRecursive && step.Index < len(txn.Results) && txn.Results[step.Index].Count == 1
}

const deleteRecursive = "delete_recursive"

// Selector finds the operations of a request that are recorded.
type Selector struct {
	Writes bool                           // all writes, not only those that affect security or other clients
	Owner  func(path string) op.SessionID // of an ephemeral node before the request; 0 for other nodes
	IsTTL  func(path string) bool         // before the request
	Leader func(dir string) op.SessionID  // of an election before the request; 0 for other nodes
}

// Actions returns the actions among operations that are executed in a session, which may be 0.
func (s *Selector) Actions(session op.SessionID, ops ...op.Op) (all []Step) {
	for i, o := range ops {
		if a, ok := s.action(session, o); ok {
			all = append(all, Step{a, i, !s.Writes && isRoutine(a, ops[:i])})
		}
	}
	return all
}

// isRoutine reports whether an action makes a new node, which neither destroys data nor changes its
// protection. before has the earlier operations of the transaction.
func isRoutine(a Action, before []op.Op) bool {
	if a.Op == op.VerbSetQuota.String() && len(before) > 0 { // each new queue sets one
		x, ok := before[len(before)-1].(*op.Create)
		return ok && x.Path == a.Path && !x.Replace && !x.Sequence
	}
	return a.Op == op.VerbCreate.String()
}

func (s *Selector) action(session op.SessionID, o op.Op) (a Action, recorded bool) {
	a.Op, recorded = o.Verb().String(), true
	switch x := o.(type) {
	case *op.Create:
		if x.Replace {
			if a, ends := s.termEnd(session, x.Path); ends {
				return a, true
			}
		}
		a.Path = x.Path
		a.Detail = entries(x.ACL)
		recorded = s.Writes || (len(x.ACL) > 0 && !slices.Equal(x.ACL, op.OpenACL))
	case *op.Set:
		return s.change(session, x)
	case *op.RaiseSequence:
		a.Path, a.Detail = x.Path, fmt.Sprint("next=", x.Next)
	case *op.AsZooKeeper: // it can open the nodes below a recipe
		a.Path, a.Detail = x.Path, fmt.Sprintf("kind=%t acl=%t", x.Kind, x.ACL)
		recorded = s.Writes || x.ACL
	case *op.Receive:
		a.Path, recorded = x.Queue, s.Writes
	case *op.Lead:
		a.Path, recorded = x.Dir, s.Writes
	case *op.OpenSession, *op.SetTimeout, *op.Adopt, *op.Withdraw:
		recorded = s.Writes
	case *op.Delete:
		return s.deletion(session, x)
	case *op.CloseSession:
		a.Detail, recorded = x.Session.String(), s.Writes
		if x.Session != session {
			a.Op, recorded = "kill_session", true
		}
	case *op.SetACL:
		a.Path, a.Detail = x.Path, entries(x.ACL)
	case *op.SetQuota:
		a.Path, a.Detail = ofKey(x.Path, fields(x.Quota))
	case *op.OpenStandby:
		a.Detail = fields(x)
	case *op.SetLimits:
		a.Detail = fields(x.Limits)
	case *op.SetAccount, *op.LimitAccount: // a negative number keeps a setting
		a.Detail = fieldsExcept(x, func(v reflect.Value) bool { return v.CanInt() && v.Int() < 0 })
	case *op.SetRule:
		a.Path, a.Detail = ofKey(x.Path, entries(x.ACL))
	case *op.ClearHistory:
		a.Path = x.Path
	case *op.RemoveRule:
		a.Path, a.Detail = ofKey(x.Path, "")
	case *op.AddToken: // without the hash
		a.Detail = "account=" + x.Account + " name=" + x.Token.Name
		if x.Token.Expires != 0 {
			a.Detail += " expires=" + string(x.Token.Expires.Append(nil))
		}
	default:
		recorded = o.Verb().Administrative()
		if recorded {
			a.Detail = fields(o)
		}
	}
	return a, recorded
}

// change recognises a transfer by its effect: a write to the node of another session's candidate asks a leader to resign.
func (s *Selector) change(session op.SessionID, x *op.Set) (Action, bool) {
	if scheme, _ := locknode.SchemeOf(x.Path); scheme == "curator-latch" {
		if owner := s.Owner(x.Path); owner != 0 && owner != session {
			return Action{"transfer_election", op.Parent(x.Path), owner.String()}, true
		}
	}
	if a, ends := s.termEnd(session, x.Path); ends {
		return a, true
	}
	return Action{Op: x.Verb().String(), Path: x.Path}, s.Writes
}

// termEnd recognises a write to the directory of an election, which removes its leader as a
// deletion of the leader's node does.
func (s *Selector) termEnd(session op.SessionID, dir string) (Action, bool) {
	if leader := s.Leader(dir); leader != 0 && leader != session {
		return Action{"break_lock", dir, leader.String()}, true
	}
	return Action{}, false
}

// deletion recognises a broken lock by its effect, so the record doesn't depend on the route or client that was used.
func (s *Selector) deletion(session op.SessionID, x *op.Delete) (Action, bool) {
	if scheme, _ := locknode.SchemeOf(x.Path); scheme != "" || locknode.Slots(x.Path) > 0 || op.Base(x.Path) == locknode.MinHold {
		if owner := s.Owner(x.Path); owner != 0 && owner != session {
			return Action{"break_lock", op.Parent(x.Path), owner.String()}, true
		}
		if session == 0 && s.IsTTL(x.Path) { // a delay or a minimum hold; the next holder deletes those in its session
			return Action{Op: "break_lock", Path: op.Parent(x.Path)}, true
		}
	}
	if x.Recursive {
		return Action{Op: deleteRecursive, Path: x.Path}, true
	}
	return Action{Op: "delete", Path: x.Path}, s.Writes
}

// Name returns an identity without the hash of its password.
func Name(scheme, id string) string {
	if scheme == "digest" {
		name, hash, _ := strings.Cut(id, ":")
		id = UserName(name)
		// A ZooKeeper client's credentials needn't have a colon. All of them are then the name, and may be a password.
		if sum := sha1.Sum([]byte(name)); hash == base64.StdEncoding.EncodeToString(sum[:]) {
			id = ""
		}
	}
	return strings.TrimSuffix(scheme+":"+id, ":")
}

// longWord matches what may be most of a token.
var longWord = lazy.Regexp(`[\w-]{40,}`)

// UserName returns a name that a caller has chosen, for messages. It shortens each word that may be a damaged token, or one of
// another cluster. Long names of hosts and services have no capitals.
func UserName(name string) string {
	return longWord().ReplaceAllStringFunc(name, func(word string) string {
		if word == strings.ToLower(word) || word == strings.ToUpper(word) {
			return word
		}
		return word[:8] + "..."
	})
}

func entries(acl []op.ACL) string {
	var all []string
	for _, e := range acl {
		all = append(all, Name(e.Scheme, e.ID)+"="+e.Perms.String())
	}
	return strings.Join(all, " ")
}

var wordStart = lazy.Regexp(`\B[A-Z][a-z]`)

// fields returns the fields of a structure that aren't zero, such as "hard_count=5".
func fields(x any) string { return fieldsExcept(x, reflect.Value.IsZero) }

func fieldsExcept(x any, skip func(reflect.Value) bool) string {
	var all []string
	for f, v := range reflect.Indirect(reflect.ValueOf(x)).Fields() {
		if !skip(v) {
			all = append(all, fmt.Sprintf("%s=%v", strings.ToLower(wordStart().ReplaceAllString(f.Name, "_$0")), v))
		}
	}
	return strings.Join(all, " ")
}

// ofKey returns the path and the detail of a change to the rule or quota with this key.
func ofKey(key, setting string) (path, detail string) {
	path, isPrefix := rulekey.Split(key)
	if isPrefix {
		return path, strings.TrimSpace("prefix " + setting)
	}
	return path, setting
}
