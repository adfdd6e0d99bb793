package discovery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/op"
)

// Status is the health of an instance, as set by the client that has registered it, or by an override.
type Status string

// The statuses.
const (
	Passing  Status = "passing"
	Warning  Status = "warning" // it works, but needs attention
	Critical Status = "critical"
)

func (s Status) check() error {
	switch s {
	case Passing, Warning, Critical:
		return nil
	}
	return op.Errorf(op.BadRequest, "the status must be passing, warning or critical, not %.64q", string(s))
}

// InUse removes the instances that get no traffic from list. It keeps those that are Passing, or if
// there are none, those with a Warning, so that a service that sheds load doesn't lose all at once.
// Select by tags first. The libraries for Python and Node.js have a copy of this rule.
func InUse[T any](list []T, status func(T) Status) []T {
	best := Warning
	if slices.ContainsFunc(list, func(x T) bool { return status(x) == Passing }) {
		best = Passing
	}
	return slices.DeleteFunc(list, func(x T) bool { return status(x) != best })
}

func checkHealth(s Status, reason string) error {
	if err := s.check(); err != nil {
		return err
	}
	if len(reason) > MaxReason || !utf8.ValidString(reason) || strings.ContainsFunc(reason, unicode.IsControl) {
		return op.Errorf(op.BadRequest, "the reason must be one line of text of at most %d bytes", MaxReason)
	}
	return nil
}

// Instance is an instance of a service.
type Instance struct {
	Service string            // a DNS label: 1 to 63 characters of a-z, 0-9 and hyphens, without a hyphen at either end
	ID      string            // one path segment, up to 255 bytes
	Address string            // an IP address or a host name
	Port    uint16            // 1 to 65535
	Tags    []string          // up to 32, each with 1 to 63 visible ASCII characters
	Meta    map[string]string // up to 32 entries
	Status  Status            // default: Passing
	Reason  string            // reason for the status, up to MaxReason bytes in one line; may be empty

	// Set by the registry; Register ignores these.
	Since      op.Time      // when the status last changed, by the leader's wall clock
	Registered op.Time      // when the id was registered
	Session    op.SessionID // that has registered the instance

	created, revision op.Zxid // czxid and mzxid of its node
	own               health  // what the instance has reported; zero unless it has had an override since

	replaced   []op.SessionID // see predecessors
	unreported bool           // the node has changed, but only by registrations with its first status and reason
}

// Created reports whether Register has created the instance, and not only changed it.
func (x *Instance) Created() bool { return x.created == x.revision }

// Czxid returns the position at which the node of the instance was created.
func (x *Instance) Czxid() op.Zxid { return x.created }

// member returns the group member with the fields that identify this instance.
func (x *Instance) member() group.Member {
	return group.Member{ID: x.ID, Stat: op.Stat{Czxid: x.created, Mzxid: x.revision, EphemeralOwner: x.Session}}
}

// Limits of an instance. Every client that resolves the service reads its node.
const (
	maxLabel = 63
	maxTags  = 32
	maxMeta  = 32
	maxData  = 8 << 10

	MaxReason = 256
)

// record is the data of an instance's node. Since is missing if it equals the mtime of the node, so that a change of
// the status can be written without knowing the time.
type record struct {
	Address string            `json:"address"`
	Port    uint16            `json:"port"`
	Tags    []string          `json:"tags,omitempty"`
	Meta    map[string]string `json:"meta,omitempty"`
	Status  Status            `json:"status"`
	Reason  string            `json:"reason,omitempty"`
	Since   op.Time           `json:"since,omitzero"`
	Own     health            `json:"own,omitzero"`

	Replaced   []op.SessionID `json:"replaced,omitempty"`
	Unreported bool           `json:"unreported,omitempty"`
}

// instance decodes a member of a service's group. If it isn't an instance, the error is bad_request.
func instance(service string, m group.Member) (Instance, error) {
	r, ok := decode(m.Data)
	if !ok {
		return Instance{}, op.Errorf(op.BadRequest, "%s/%s/%s isn't an instance", Dir, service, m.ID)
	}
	if r.Since == 0 {
		r.Since = m.Stat.Mtime
	}
	return Instance{
		Service: service, ID: m.ID, Address: r.Address, Port: r.Port, Tags: r.Tags, Meta: r.Meta, Status: r.Status,
		Reason: r.Reason, Since: r.Since, Registered: m.Stat.Ctime, Session: m.Stat.EphemeralOwner,
		created: m.Stat.Czxid, revision: m.Stat.Mzxid, own: r.Own, replaced: r.Replaced, unreported: r.Unreported,
	}, nil
}

func decode(data []byte) (r record, ok bool) {
	err := json.Unmarshal(data, &r)
	return r, err == nil && r.Status.check() == nil && r.Address != ""
}

// StatusOf returns the status in the data of a node, and whether the node is an instance.
func StatusOf(data []byte) (Status, bool) {
	r, ok := decode(data)
	return r.Status, ok
}

// sinceIn returns the time of the last change of the status if the old instance has the same status, otherwise 0.
func (x *Instance) sinceIn(old group.Member) op.Time {
	before, err := instance(x.Service, old)
	if err != nil || before.Status != x.Status {
		return 0
	}
	return before.Since
}

func (x *Instance) data(since op.Time) []byte {
	b, err := json.Marshal(record{x.Address, x.Port, x.Tags, x.Meta, x.Status, x.Reason, since, x.own, x.replaced, x.unreported})
	if err != nil {
		panic(fmt.Sprintf("registry: couldn't encode an instance: %v", err)) // these types can always be encoded
	}
	return b
}

// CheckName returns a bad_request error unless name is a valid service name: a DNS label in lower case.
func CheckName(name string) error {
	ok := len(name) >= 1 && len(name) <= maxLabel && name[0] != '-' && name[len(name)-1] != '-' &&
		!strings.ContainsFunc(name, func(r rune) bool { return !isLabel(r) })
	if !ok {
		return op.Errorf(op.BadRequest,
			"%.64q isn't a valid service name: it must have 1 to 63 characters a-z, 0-9 and hyphens, without a hyphen at either end", name)
	}
	return nil
}

func isLabel(r rune) bool { return (r >= 'a' && r <= 'z') || (r >= '0' && r <= '9') || r == '-' }

// Check returns an error if the instance can't be registered: bad_request, bad_path or too_large. An empty status means
// Passing.
func (x *Instance) Check() error {
	if err := CheckName(x.Service); err != nil {
		return err
	}
	if err := checkAddress(x.Address); err != nil { // before the id, which may be derived from it
		return err
	}
	if err := recipe.CheckName(x.ID); err != nil {
		return err
	}
	if err := checkHealth(cmp.Or(x.Status, Passing), x.Reason); err != nil {
		return err
	}
	switch {
	case x.Port == 0:
		return op.Errorf(op.BadRequest, "the port must be 1 to 65535")
	case len(x.Tags) > maxTags:
		return op.Errorf(op.BadRequest, "an instance has %d tags; the maximum is %d", len(x.Tags), maxTags)
	case len(x.Meta) > maxMeta:
		return op.Errorf(op.BadRequest, "an instance has %d entries in meta; the maximum is %d", len(x.Meta), maxMeta)
	}
	for _, tag := range x.Tags {
		if tag == "" || len(tag) > maxLabel || !visible(tag) {
			return op.Errorf(op.BadRequest, "the tag %.64q is invalid: a tag must have 1 to %d visible ASCII characters", tag, maxLabel)
		}
	}
	for k, v := range x.Meta {
		if k == "" || !utf8.ValidString(k) || !utf8.ValidString(v) {
			return op.Errorf(op.BadRequest, "the entry %.64q in meta has no name or isn't UTF-8 text", k)
		}
	}
	if n := len(x.data(0)); n > maxData {
		why := fmt.Sprintf("the tags and meta of an instance have %d bytes; the maximum is %d", n, maxData)
		return &op.Error{Code: op.TooLarge, Limit: maxData, Have: int64(n), Detail: why}
	}
	return nil
}

func visible(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}
