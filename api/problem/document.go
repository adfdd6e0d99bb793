package problem

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// addHolder adds the holder of a lock and the number of waiters.
func addHolder(p *spec.Problem, i *lock.Info) {
	if i == nil {
		return
	}
	// A partial listing doesn't tell the readers that hold the lock from those that wait.
	if i.Others == 0 || len(i.Holders) == 0 || !i.Holders[0].Shared {
		p.Waiters = new(i.Waiting())
	}
	if len(i.Holders) > 0 {
		h := i.Holders[0]
		p.Holder = &spec.LockHolder{Owner: h.Owner, Token: h.Token, Session: h.Session, Since: h.Since}
	}
}

// OwnHint is the hint for a session that requests what it already holds.
const OwnHint = "This session already holds it; GET shows the token. Release it before you request it again, or renew it to keep it."

// New describes err. keyed says that the request has an idempotency key, so that a retry is safe even if the outcome is unknown.
func New(err error, keyed bool) *spec.Problem {
	h := Of(err)
	e, status := h.What, h.Status
	m := errcode.For(e)
	if status == 0 {
		status = m.Status
	}
	p := &spec.Problem{
		Type: "urn:coord:error:" + e.Code.String(), Title: m.Title, Status: status, Detail: Detail(e),
		Code: e.Code.String(), Outcome: e.Outcome.String(), ZKCode: m.ZooKeeper,
		Retryable: m.Retry != errcode.Never || (e.Code == op.OutcomeUnknown && keyed),
		Path:      e.Path, Zxid: e.Zxid, Oldest: e.Oldest, Limit: e.Limit, Have: e.Have,
		Operation: h.At, FieldErrors: h.Fields, Hint: cmp.Or(h.Hint, WithURLs(m.HTTP, e.Path)),
	}
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		p.RetryAfter = 1
	}
	if busy, ok := errors.AsType[*lock.HeldError](err); ok {
		addHolder(p, busy.Info)
	} else if e.Code == op.LockHeld {
		p.Retryable, p.Hint = false, OwnHint
	}
	if len(e.Path) > op.MaxPathBytes {
		p.Path = "" // the error is that it is too long
	}
	if e.Stat != nil {
		p.Current = &spec.Current{ETag: e.Stat.ETag(), Version: int64(e.Stat.Version), Zxid: e.Stat.Mzxid}
	}
	if conflict, ok := errors.AsType[*appconfig.Conflict](err); ok && p.Current != nil {
		p.Current.Version = conflict.Number
	}
	return p
}

// Detail returns the reason of an error, without its code and path.
func Detail(e *op.Error) string {
	switch {
	case e.Detail != "":
		return e.Detail
	case e.Limit != 0:
		return fmt.Sprintf("the request exceeds a limit of %d, by %d", e.Limit, e.Have-e.Limit)
	case e.Stat != nil:
		return fmt.Sprintf("%s is at version %d, ETag %q", e.Path, e.Stat.Version, e.Stat.ETag())
	case e.Code == op.HistoryGone:
		return fmt.Sprintf("the oldest zxid kept is %d", e.Oldest)
	case e.Path != "":
		return fmt.Sprintf("%s: %s", e.Path, strings.ToLower(errcode.Of(e.Code).Title))
	}
	return errcode.Of(e.Code).Title
}

// WithURLs returns a hint with the URLs of the node at path and its parent.
func WithURLs(hint, path string) string {
	if !strings.Contains(hint, "{") {
		return hint
	}
	hint = strings.ReplaceAll(hint, "{base}", url.PathEscape(op.Base(path)))
	node, parent := NodesURL+"/{path}", NodesURL+"/{parent}"
	if path != "" && op.CheckPath(path) == nil {
		node, parent = spec.ReadNode.URL(path), spec.ReadNode.URL(cmp.Or(op.Parent(path), op.Root))
	}
	return strings.ReplaceAll(strings.ReplaceAll(hint, NodesURL+"{path}", node), NodesURL+"{parent}", parent)
}

// NodesURL is the URL path of nodes.
const NodesURL = "/v1/nodes"
