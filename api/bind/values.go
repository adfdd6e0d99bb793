package bind

import (
	"encoding/json"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// ACL reads an access control list. It returns nil if the field is absent.
func (o *Object) ACL(name string) spec.ACL {
	if !o.Has(name) {
		o.Take(name)
		return nil
	}
	list := spec.ACL{}
	o.List(name, func(e *Object) {
		list = append(list, spec.ACLEntry{Scheme: e.Require("scheme"), ID: e.Text("id"), Perms: e.perms("perms")})
	})
	return list
}

func (o *Object) perms(name string) spec.Perms {
	p := spec.Perms(o.Require(name))
	if _, ok := p.Parse(); !ok {
		o.Fault(name, "must be letters of cdrwa: create, delete, read, write, admin")
	}
	return p
}

// ReadOptions reads how fresh the state of a read has to be.
func (o *Object) ReadOptions() (ro op.ReadOptions) {
	ro.MinZxid = o.Zxid("min_zxid")
	if s := o.Text("consistency"); s != "" {
		var why string
		ro.Level, ro.Max, why = ParseConsistency(s)
		if why != "" {
			o.Fault("consistency", "%s", why)
		}
	}
	return ro
}

// Session reads the id of a session.
func (o *Object) Session(name string) (id op.SessionID) {
	if err := id.UnmarshalText([]byte(o.Text(name))); err != nil || id == 0 {
		o.Fault(name, "must be a session id, such as s-10000002a")
	}
	return id
}

// Scope reads which nodes are watched, with the parameters of GET /v1/watch.
func (o *Object) Scope() watch.Scope {
	given := o.Has("recursive")
	recursive := o.Flag("recursive") || !given
	if o.Flag("children") {
		if given {
			o.Fault("recursive", "can't be given together with children")
		}
		return watch.Children
	}
	if recursive {
		return watch.Subtree
	}
	return watch.Exact
}

// Types reads an array of event types; 0 stands for all.
func (o *Object) Types(name string) (set watch.Types) {
	raw := o.Take(name)
	if raw == nil {
		return 0
	}
	var names []string
	if len(raw) > 1<<10 || json.Unmarshal(raw, &names) != nil || len(names) == 0 {
		o.Fault(name, "must be an array of created, changed, deleted and acl_changed, or of some of them")
		return 0
	}
	for _, n := range names {
		t, ok := eventTypes[n]
		if !ok {
			o.Fault(name, "%.64q is none of created, changed, deleted and acl_changed", n)
		}
		set |= watch.TypesOf(t)
	}
	return set
}

var eventTypes = func() map[string]op.EventType {
	m := make(map[string]op.EventType)
	for t := op.Created; t <= op.ACLChanged; t++ {
		m[t.String()] = t
	}
	return m
}()

// Patience reads how long to wait: "0s" for not at all, nil if the field is absent.
func (o *Object) Patience(name string) *time.Duration {
	if !o.Has(name) {
		o.Take(name)
		return nil
	}
	s := o.Text(name)
	d, err := units.Duration(s)
	if err != nil || d != 0 {
		var why string
		d, why = parseDuration(s)
		if why != "" {
			o.Fault(name, "%s; or \"0s\"", why)
		}
	}
	return &d
}

// ParseConsistency reads a consistency level in any form that op.CutLevel accepts. It returns why it can't, or "".
func ParseConsistency(s string) (op.Level, time.Duration, string) {
	level, age, ok := op.CutLevel(s)
	switch {
	case !ok:
		return 0, 0, NoLevel
	case age == "":
		return level, 0, ""
	}
	d, why := parseDuration(age)
	return level, d, why
}

// NoLevel is the reason if a text is no consistency level.
const NoLevel = "must be " + Models + ", as in bounded; max=500ms"

// Models lists the names of the consistency models, for messages.
const Models = "strong, linearizable, sequential, causal, session, read-your-writes, monotonic-reads, eventual, or bounded with an age"

// MaxKeyBytes is the maximum length of an idempotency key.
const MaxKeyBytes = 255
