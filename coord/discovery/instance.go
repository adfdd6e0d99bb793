package discovery

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

// Status is the health of an instance.
type Status string

// The statuses, from the best to the worst.
const (
	Passing  Status = Status(discovery.Passing)
	Warning  Status = Status(discovery.Warning) // usable, but needs attention
	Critical Status = Status(discovery.Critical)
)

var severity = map[Status]int{Passing: 0, Warning: 1, Critical: 2}

func (s Status) check() error {
	if _, ok := severity[s]; !ok {
		return op.Errorf(op.BadRequest, "%.64q isn't a valid status; use passing, warning or critical", string(s))
	}
	return nil
}

// health is a status and the reason for it, which may be empty.
type health struct {
	status Status
	reason string
}

// worse returns the worse status. If both are equal, it prefers the one with a reason, and then the first one.
func worse(a, b health) health {
	if severity[b.status] > severity[a.status] || (a.status == b.status && a.reason == "") {
		return b
	}
	return a
}

// reasonOf returns the text of an error as a Reason: on one line, and shortened to the maximum length.
func reasonOf(err error) string {
	if err == nil {
		return ""
	}
	text := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(err.Error(), "?"))
	return cut(text, discovery.MaxReason)
}

// cut shortens a text to size bytes, without splitting a character.
func cut(text string, size int) string {
	const rest = "…"
	if len(text) <= size {
		return text
	}
	size -= len(rest)
	for !utf8.RuneStart(text[size]) {
		size--
	}
	return text[:size] + rest
}

// Instance is one instance of a service.
type Instance struct {
	Service string            // a DNS label: 1 to 63 of a-z, 0-9 and inner hyphens
	ID      string            // one path segment of up to 255 bytes; default: HostPort
	Address string            // an IP address or host name
	Port    int               // 1 to 65535
	Tags    []string          // up to 32, of 1 to 63 visible ASCII characters
	Meta    map[string]string // up to 32 entries; the whole instance may have up to 8 KiB
	Status  Status            // default: Passing
	Reason  string            // reason for the status, if known; one line of up to 256 bytes

	// Set by coord; Register ignores these fields. The times are by the leader's wall clock.
	Since      time.Time // last change of the status
	Registered time.Time
	Session    string // to which the instance belongs, such as "s-1c"
}

// HostPort returns address and port in the form that net.Dial expects.
func (x Instance) HostPort() string { return net.JoinHostPort(x.Address, strconv.Itoa(x.Port)) }

// String describes the instance, for logs.
func (x Instance) String() string {
	return fmt.Sprintf("%s/%s at %s, %s", x.Service, x.ID, x.HostPort(), cmp.Or(x.Status, Passing))
}

func (x Instance) clone() Instance {
	x.Tags, x.Meta = slices.Clone(x.Tags), maps.Clone(x.Meta)
	return x
}

func (x Instance) record() (discovery.Instance, error) {
	if x.Port < 1 || x.Port > 65535 {
		return discovery.Instance{}, op.Errorf(op.BadRequest, "the port %d; it must be 1 to 65535", x.Port)
	}
	return discovery.Instance{
		Service: x.Service, ID: cmp.Or(x.ID, x.HostPort()), Address: x.Address, Port: uint16(x.Port), Tags: x.Tags,
		Meta: x.Meta, Status: discovery.Status(x.Status), Reason: x.Reason,
	}, nil
}

func instance(r discovery.Instance) Instance {
	return Instance{
		Service: r.Service, ID: r.ID, Address: r.Address, Port: int(r.Port), Tags: r.Tags, Meta: r.Meta,
		Status: Status(r.Status), Reason: r.Reason, Since: r.Since.Std(), Registered: r.Registered.Std(), Session: r.Session.String(),
	}
}

func instances(list []discovery.Instance) []Instance {
	all := make([]Instance, len(list))
	for i, r := range list {
		all[i] = instance(r)
	}
	return all
}

// Source is a *coord.Client or a *coord.Session, through which services are found.
type Source interface{ Conn() recipe.Conn }

// Option selects instances, or the consistency of the result.
type Option func(*query)

type query struct {
	discovery.Query
	level op.Level
}

func queryOf(opts []Option) query {
	q := query{level: op.Linearizable}
	for _, o := range opts {
		o(&q)
	}
	return q
}

// PassingOnly selects only instances with the status Passing.
func PassingOnly() Option { return func(q *query) { q.Passing = true } }

// Tag selects only instances with this tag. If Tag is given several times, an instance must have all tags.
func Tag(tag string) Option { return func(q *query) { q.Tags = append(q.Tags, tag) } }

// Eventual lets Resolve use the state of any member, even if there is no majority. The result is never older than what
// the Client or Session has seen before. For Watch, this applies to the first result.
func Eventual() Option { return func(q *query) { q.level = op.Eventual } }

// Resolve returns the instances of a service, sorted by id. If there are none, that isn't an error. To resolve the same
// service often, for example for each request, use a Balancer or Watch, which read it only once.
func Resolve(ctx context.Context, c Source, service string, opts ...Option) ([]Instance, error) {
	q := queryOf(opts)
	list, _, err := discovery.New(c.Conn()).Resolve(ctx, service, q.Query, op.ReadOptions{Level: q.level})
	if err != nil {
		return nil, err
	}
	return instances(list), nil
}

// Watch yields the current instances of a service, and then the new ones after each change. While no member can be
// reached, it waits. If it yields an error, that is the last element: ctx's error, the reason why the Client or
// Session has ended, or coord.ErrDenied.
func Watch(ctx context.Context, c Source, service string, opts ...Option) iter.Seq2[[]Instance, error] {
	return watchAs(ctx, c, service, opts, func(shared []*Instance) []Instance {
		list := make([]Instance, len(shared))
		for i, x := range shared {
			list[i] = x.clone()
		}
		return list
	})
}

// watchAs is Watch, and yields what as makes of the instances. as owns the slice, but must not change the instances.
func watchAs[T any](ctx context.Context, c Source, service string, opts []Option, as func([]*Instance) T) iter.Seq2[T, error] {
	if err := discovery.CheckName(service); err != nil {
		return following.None[T](err)
	}
	return func(yield func(T, error) bool) {
		q, conn := queryOf(opts), c.Conn()
		w := discovery.WatchAs(discovery.New(conn), service, q.Query, func(x discovery.Instance) *Instance { return new(instance(x)) })
		if q.level == op.Eventual {
			w.Eventual()
		}
		following.Seq(ctx, conn, w, as)(yield)
	}
}
