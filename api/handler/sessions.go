package handler

import (
	"context"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// leaseMark begins the metadata of a lease that a member has opened for a request.
const leaseMark = "coord: for "

// LeaseFor returns the metadata of a lease that is opened for a request about path.
func LeaseFor(path string) []byte { return []byte(leaseMark + path) }

// OpenedFor returns the path that LeaseFor got, or "" if a client has opened the session itself.
func OpenedFor(s fsm.Session) string {
	if path, ok := strings.CutPrefix(string(s.Metadata), leaseMark); ok {
		return path
	}
	return ""
}

// AccountOf returns the account of a session, or "" if the caller may not see it. Without rules,
// everybody sees all sessions, but the names of accounts are still only for administrators.
func AccountOf(v *fsm.View, s fsm.Session, auth []op.Identity) string {
	if slices.Contains(auth, op.Identity{Scheme: "user", ID: s.Account}) || v.Access().Administers(auth) {
		return s.Account
	}
	return ""
}

func newSession(v *fsm.View, s fsm.Session, auth []op.Identity) spec.Session {
	return spec.Session{
		ID: s.ID, Name: s.Name, Identity: s.Identity, Lease: s.Lease, TTL: spec.Duration(s.Timeout), Opened: s.Opened,
		Ephemerals: s.EphemeralCount(), Metadata: spec.NewMetadata(s.Metadata), Account: AccountOf(v, s, auth),
	}
}

// ListSessions answers spec.ListSessions.
func ListSessions(_ context.Context, x Request, in *spec.SessionPage) (*spec.Sessions, error) {
	page := spec.Sessions{Sessions: []spec.Session{}}
	return &page, addSessions(x, &page, in, false)
}

// ListLeases answers spec.ListLeases.
func ListLeases(_ context.Context, x Request, in *spec.SessionPage) (*spec.Leases, error) {
	page := spec.Sessions{Sessions: []spec.Session{}}
	return (*spec.Leases)(&page), addSessions(x, &page, in, true)
}

// addSessions adds sessions to a page until it is full.
func addSessions(x Request, page *spec.Sessions, in *spec.SessionPage, leases bool) error {
	for s := range x.State().Sessions(in.After) {
		if leases && !s.Lease {
			continue
		}
		if n := len(page.Sessions); n == in.Limit {
			page.Next = page.Sessions[n-1].ID
			return nil
		}
		if !MaySee(x.State(), s, x.Auth()) {
			page.Hidden++
			continue
		}
		if err := x.Weigh(1); err != nil {
			return err
		}
		page.Sessions = append(page.Sessions, newSession(x.State(), s, x.Auth()))
	}
	return nil
}

// MaySee reports whether a session is shown to the caller. If there are rules, only administrators see those of others.
// A ZooKeeper client logs in after it has opened its session, so the account counts too.
func MaySee(v *fsm.View, s fsm.Session, auth []op.Identity) bool {
	return !v.Access().HasRules() || s.OpenedBy(auth) || AccountOf(v, s, auth) != "" || v.Access().Administers(auth)
}

// NoSession returns the error for a session that doesn't exist or that MaySee hides. It is the same
// for both, so that it doesn't reveal which sessions exist.
func NoSession(v *fsm.View, id string, auth []op.Identity) error {
	if v.Access().HasRules() && !v.Access().Administers(auth) {
		return op.Errorf(op.NoSession, "session %.64s has ended or doesn't exist, or you may not see it", id)
	}
	return op.Errorf(op.NoSession, "session %.64s has ended, or doesn't exist", id)
}

// ShowSession describes a session with its ephemeral nodes. Nodes that the caller may not read are only counted.
func ShowSession(v *fsm.View, s fsm.Session, auth []op.Identity) spec.Session {
	out := newSession(v, s, auth)
	for path := range s.Ephemerals() {
		if res := v.Read(&op.Exists{Path: path}, auth); res.Err != nil {
			out.Hidden++
			continue
		}
		out.Nodes = append(out.Nodes, path)
	}
	return out
}
