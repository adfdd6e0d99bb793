package handler

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// This file names the limit in an error. The state machine can't add that text, because its results
// are part of the state.

// A limit has a name, and a phrase for what it has counted.
type limit struct{ name, counted string }

var dataLimit = limit{"data_bytes", "the value has %d bytes"}

func exceeds(e *op.Error, l limit) string {
	return fmt.Sprintf(l.counted+", and the limit %s is %d", e.Have, l.name, e.Limit)
}

// NameLimit returns res, the result of o. If its error is about a limit and has no text, it returns
// a copy that names the limit. If an ACL has denied o, the copy names that ACL.
func NameLimit(b frontend.Backend, who *access.Caller, o op.Op, res *op.Result) *op.Result {
	res = nameACL(o, res)
	if res.Err == nil || res.Err.Detail != "" || (res.Err.Limit == 0 && res.Err.Code != op.BadPath && res.Err.Code != op.WindowFull) {
		return res
	}
	out, e := *res, *res.Err
	e.Detail = describe(b, who, o, &e)
	out.Err = &e
	return &out
}

// describe returns the reason of e, or "".
func describe(b frontend.Backend, who *access.Caller, o op.Op, e *op.Error) string {
	if bad, ok := errors.AsType[*op.Error](op.CheckPath(e.Path)); ok && e.Code == op.BadPath && e.Path != "" {
		return bad.Detail
	}
	if e.Code == op.RateLimited {
		return access.OverSessions(who, e.Limit).Detail
	}
	v, _, err, ok := b.ViewNow(op.ReadOptions{Level: op.Eventual})
	if !ok || err != nil {
		return ""
	}
	if e.Code == op.WindowFull {
		return describeWindow(v.Limits(), o, e)
	}
	if _, opens := o.(*op.OpenSession); opens && e.Code == op.QuotaExceeded {
		return describeSessions(v, who, e)
	}
	var reasons []string
	for _, l := range limitsHit(v, o, e) {
		reasons = append(reasons, exceeds(e, l))
	}
	text := strings.Join(reasons, "; or ")
	if u := refusingQuota(v, e); u.Quota != (op.Quota{}) {
		return text + ". " + v.LargestIn(u.Path, e.Limit == u.Quota.HardCount, who.Auth).String()
	}
	return text
}

// refusingQuota returns the quota that has caused e, or a zero one. The path of the error is that
// of a node or a prefix, and a recipe can have the prefix itself as its name.
func refusingQuota(v *fsm.View, e *op.Error) (u fsm.Usage) {
	if e.Code != op.QuotaExceeded {
		return u
	}

	u, _ = v.Usage(rulekey.OfPrefix(e.Path))
	if e.Limit != u.Quota.HardCount && e.Limit != u.Quota.HardBytes {
		u, _ = v.Usage(e.Path)
	}
	return u
}

// describeSessions returns the reason why a client can't open another session.
func describeSessions(v *fsm.View, who *access.Caller, e *op.Error) string {
	client, name := v.SessionsOf(who.Auth)
	text := fmt.Sprintf("%s would have %d sessions and leases, and its per-client maximum under the limit sessions is %d",
		strings.TrimSpace("the client "+client), e.Have, e.Limit)
	if name != "" {
		text += fmt.Sprintf(". Most of them have the name %q", name)
	}
	if !v.May(op.Root, who.Auth, op.Admin) {
		return text + ". Have the limit raised, or " + limits.StopPrograms
	}
	return text + ". Raise the limit with coord limits sessions=N, or " + limits.EndSessions
}

// describeWindow returns the reason of a window_full error. The error doesn't say which limit it
// was.
func describeWindow(l op.Limits, o op.Op, e *op.Error) string {
	shared := fmt.Sprintf("the responses that are stored for this client's retries have reached all_results (%d bytes) or "+
		"principal_keys (%d keys in %s): %s. For other ways to a higher rate, see %s",
		l.AllResults, l.PrincipalKeys, l.KeyWindow, limits.ExpireResponses,
		manual.Ref("docs/reference/retries.md#how-many-writes-a-second"))
	switch _, isTxn := o.(*op.Txn); {
	case e.Outcome != op.Decided:
		return fmt.Sprintf("the session has %d unacknowledged responses (limit seq_window), or %s", l.SeqWindow, shared)
	case isTxn:
		return fmt.Sprintf("there is no room to keep the response for a retry (limit session_results, %d bytes): "+
			"split the transaction, or send it without a session and a key. Or %s", l.SessionResults, shared)
	}
	return shared
}

// limitsHit returns the limits that can have caused e. Several limits can have the same value, so
// the operation decides too.
func limitsHit(v *fsm.View, o op.Op, e *op.Error) (hit []limit) {
	l := v.Limits()
	add := func(value int64, possible bool, x limit) {
		if possible && value == e.Limit {
			hit = append(hit, x)
		}
	}
	all := []op.Op{o}
	txn, isTxn := o.(*op.Txn)
	if isTxn {
		all = slices.Concat(txn.If, txn.Then, txn.Else)
	}
	has := func(f func(op.Op) bool) bool { return slices.ContainsFunc(all, f) }
	_, opens := o.(*op.OpenSession)
	if e.Code == op.QuotaExceeded {
		u := refusingQuota(v, e)
		ephemeral := u.Quota == (op.Quota{}) && has(createsEphemeral)
		quota, subject := "of its quota", "the subtree"
		if _, isPrefix := rulekey.Split(u.Path); isPrefix {
			quota, subject = "of their quota", "the recipes with the prefix "+strings.ReplaceAll(e.Path, "%", "%%")
		}
		add(u.Quota.HardCount, true, limit{quota, subject + " would have %d nodes"})
		add(u.Quota.HardBytes, true, limit{quota, subject + " would have %d bytes"})
		add(l.Ephemerals, ephemeral, limit{"ephemerals", "the session would have %d ephemeral nodes"})
		add(l.EventBytes, ephemeral, limit{"event_bytes", "the end of the session would cause %d bytes of events"})
		return hit
	}
	if e.Code != op.TooLarge {
		return nil
	}
	add(op.MaxMetadata, opens, limit{"of metadata", "the new session's metadata, such as the path that it is made for, has %d bytes"})
	add(op.MaxLabel, opens, limit{"of labels", "the new session's name or identity has %d bytes"})
	add(l.RequestBytes, e.Outcome != op.Decided, limit{"request_bytes", "the request has %d bytes"})
	add(l.DataBytes, has(func(o op.Op) bool { _, data := dataOf(o); return int64(len(data)) == e.Have }), dataLimit)
	add(l.TxnOps, isTxn && int64(len(all)) == e.Have, limit{"txn_ops", "the transaction has %d operations"})
	if len(hit) > 0 {
		return hit[:1]
	}
	reads := has(func(o op.Op) bool { return o.Verb().Reads() })
	writes := has(func(o op.Op) bool { return !o.Verb().Reads() })
	add(l.ACLEntries, writes, limit{"acl_entries", "the access control list has %d entries"})
	add(l.ReadBytes, reads, limit{"read_bytes", "the transaction reads %d bytes"})
	add(l.RequestBytes, reads, limit{"request_bytes", "the transaction reads %d bytes"})
	add(l.ChangedNodes, writes, limit{"changed_nodes", "the request changes at least %d nodes"})
	add(l.EventBytes, writes, limit{"event_bytes", "the request causes at least %d bytes of events"})
	return hit
}

func createsEphemeral(o op.Op) bool {
	x, ok := o.(*op.Create)
	return (ok && x.Kind == op.Ephemeral) || o.Verb() == op.VerbReceive
}
