// Package discovery implements service discovery: the instances of a service, with their addresses and health.
//
// An instance is an ephemeral node, /services/NAME/ID, with JSON data: address, port, tags, meta and status. The client
// that registers an instance also sets its status; coord makes no health checks. The node is deleted when the client's
// session ends. A status that another client has set is an override, which outlives the instance: see override.go.
//
// Guarantees: an id is registered only once. Resolve returns one state of the service if it fits into one response
// (10,000 instances, 1 MiB). Otherwise it reads several pages, none of which is older than the returned position. A
// Watch begins with the current instances, and always ends with the latest state, though it may combine several
// changes. It reads only the instances that have changed.
//
// Limitations: an instance that has died stays until its session expires, and a registered instance may not be
// reachable from every client. Clients must be able to try another instance.
package discovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Dir is the directory of all services.
const Dir = "/services"

// Registry gives access to the services. It can be used by several goroutines.
type Registry struct{ conn recipe.Conn }

// New returns the registry. Registering needs a connection with a session.
func New(c recipe.Conn) *Registry { return &Registry{c} }

func (r *Registry) group(service string) *group.Group { return group.At(r.conn, op.Join(Dir, service)) }

// Register registers an instance for this session. If the session already has an instance with this id, it changes that
// one, which keeps what x leaves out; see keeping. If another session has one, replace replaces it
// in one transaction; otherwise the error is node_exists. Invalid fields are a bad_request.
// Register returns the registered instance, whose status may be that of an override.
func (r *Registry) Register(ctx context.Context, x Instance, replace bool) (Instance, error) {
	named := x
	x.Status = cmp.Or(x.Status, Passing)
	if err := x.Check(); err != nil {
		return x, err
	}
	g := r.group(x.Service)
	m, err := g.Update(ctx, x.ID, func(old group.Member) ([]byte, error) {
		if old.Stat.EphemeralOwner != r.conn.Session() {
			return nil, errNotMine
		}
		override, err := r.readOverride(ctx, x.Service, x.ID)
		if err != nil {
			return nil, err
		}
		x := named.keeping(old, override)
		y := x.with(x.health(), override)
		was, _ := decode(old.Data)
		y.replaced = was.Replaced
		y.unreported = (was.Unreported || old.Stat.Version == 0) && x.Status != Passing && x.health() == health{was.Status, was.Reason}
		return y.data(y.sinceIn(old)), x.Check()
	})
	if errors.Is(err, errNotMine) || errors.Is(err, &op.Error{Code: op.NoNode}) {
		return r.join(ctx, x, replace, g.Join) // a repetition of this request may create the node first
	}
	if err != nil {
		return x, err
	}
	return instance(x.Service, m)
}

// keeping returns x with the old tags and metadata in place of nil, and with the status that the
// instance has last reported in place of none. A reason belongs to its status, so it stays only
// with that.
func (x Instance) keeping(old group.Member, override *health) Instance {
	was, err := instance(x.Service, old)
	if err != nil { // a user has written the node, so there is nothing to keep
		was = Instance{Status: Passing}
	}
	if x.Tags == nil {
		x.Tags = was.Tags
	}
	if x.Meta == nil {
		x.Meta = was.Meta
	}
	if x.Status == "" {
		own := was.reported(override)
		x.Status, x.Reason = own.Status, cmp.Or(x.Reason, own.Reason)
	}
	return x
}

// RegisterAnew is like Register, but also replaces an instance of this session; see group.Group.JoinAnew.
func (r *Registry) RegisterAnew(ctx context.Context, x Instance, replace bool) (Instance, error) {
	x.Status = cmp.Or(x.Status, Passing)
	if err := x.Check(); err != nil {
		return x, err
	}
	return r.join(ctx, x, replace, r.group(x.Service).JoinAnew)
}

// joining is Join or JoinAnew of a service's group.
type joining func(ctx context.Context, id string, data []byte, replace bool) (group.Member, error)

// join creates the node of an instance. Until then, an operator can still change the override through the instance's
// predecessor, so join reads the override again afterwards.
func (r *Registry) join(ctx context.Context, x Instance, replace bool, enter joining) (Instance, error) {
	before, err := r.overridden(ctx, x)
	if err == nil && replace {
		before.replaced, err = r.predecessors(ctx, x)
	}
	if err != nil {
		return x, err
	}
	m, err := enter(ctx, x.ID, before.data(0), replace)
	if err != nil {
		return x, err
	}
	made, err := instance(x.Service, m)
	if err != nil {
		return x, err
	}
	if now, err := r.overridden(ctx, x); err != nil || now.health() == before.health() {
		return made, nil
	}
	now, err := r.Report(ctx, made, x.Status, x.Reason)
	if err != nil {
		recipe.CleanupFailed(r.conn, r.Quit(r.conn.Context(), made))
	}
	return now, err
}

var errNotMine = errors.New("the instance belongs to another session")

// SetStatus changes the status of an instance and the reason for it. If the instance doesn't belong
// to this session, see override.go. The error is then not_holder with mine, or if the instance has
// replaced one of this session. It is no_node if the instance doesn't exist.
func (r *Registry) SetStatus(ctx context.Context, service, id string, s Status, reason string, mine bool) (Instance, error) {
	session := r.conn.Session()
	return r.setStatus(ctx, service, id, s, reason, func(now group.Member) bool {
		x, _ := decode(now.Data)
		return now.Stat.EphemeralOwner == session || !(mine || slices.Contains(x.Replaced, session))
	})
}

// Report changes the status of exactly the instance that Register has returned. The error is no_node or not_holder if that no
// longer exists.
func (r *Registry) Report(ctx context.Context, x Instance, s Status, reason string) (Instance, error) {
	return r.setStatus(ctx, x.Service, x.ID, s, reason, func(now group.Member) bool { return now.Stat.Czxid == x.created })
}

// setStatus fails with not_holder unless the node of the instance is the one that the caller means.
func (r *Registry) setStatus(ctx context.Context, service, id string, s Status, reason string, meant func(group.Member) bool) (Instance, error) {
	if err := cmp.Or(CheckName(service), checkHealth(s, reason)); err != nil {
		return Instance{}, err
	}
	var data []byte
	res, err := attempt.Do(ctx, r.conn, func() ([]op.Op, error) {
		old, err := r.group(service).Member(ctx, id, op.ReadOptions{Level: op.Linearizable})
		if err != nil {
			return nil, err
		}
		owner := old.Stat.EphemeralOwner
		if !meant(old) {
			return nil, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Detail: id + " belongs to " + owner.String()}
		}
		x, err := instance(service, old)
		if err != nil {
			return nil, err
		}
		var more []op.Op
		if owner == r.conn.Session() {
			x.Status, x.Reason = s, reason
			x, err = r.overridden(ctx, x)
		} else {
			x, more, err = r.override(ctx, x, health{s, reason})
		}
		x.unreported = false
		data = x.data(x.sinceIn(old))
		unchanged := op.Cond{Version: old.Stat.Version, Mzxid: old.Stat.Mzxid}
		// Recognised by fsm/accepted.go.
		return append([]op.Op{&op.Set{Path: op.Join(op.Join(Dir, service), id), Data: data, If: unchanged}}, more...), err
	})
	if err != nil {
		return Instance{}, err
	}
	return instance(service, group.Member{ID: id, Data: data, Stat: *res.Results[0].Stat})
}

// Instance reads one instance. The error is no_node if it doesn't exist.
func (r *Registry) Instance(ctx context.Context, service, id string, o op.ReadOptions) (Instance, error) {
	if err := CheckName(service); err != nil {
		return Instance{}, err
	}
	m, err := r.group(service).Member(ctx, id, o)
	if err != nil {
		return Instance{}, err
	}
	return instance(service, m)
}

// Deregister removes an instance. With mine, the instance must belong to this session; otherwise the error is
// not_holder. Without mine, Deregister also removes the override. The error is no_node if there is nothing to remove.
func (r *Registry) Deregister(ctx context.Context, service, id string, mine bool) error {
	if err := CheckName(service); err != nil {
		return err
	}
	err := r.group(service).Leave(ctx, id, mine)
	if mine || (err != nil && !errors.Is(err, &op.Error{Code: op.NoNode})) {
		return err
	}
	if o, readErr := r.readOverride(ctx, service, id); o == nil {
		return cmp.Or(err, readErr)
	}
	_, err = r.conn.Do(recipe.Finishing(ctx), &op.Delete{Path: overridePath(service, id), If: op.Always})
	return err
}

// Quit removes exactly the instance that Register has returned. The error is not_holder if it no longer exists.
func (r *Registry) Quit(ctx context.Context, x Instance) error {
	return r.group(x.Service).Quit(ctx, x.member())
}

// Lost waits until the instance that Register has returned no longer exists, and returns the reason: not_holder or
// session_expired. If ctx ends first, Lost returns its error.
func (r *Registry) Lost(ctx context.Context, x Instance) error {
	return r.group(x.Service).Lost(ctx, x.member())
}

// Query selects instances of a service.
type Query struct {
	Passing bool     // only instances with the status Passing
	Tags    []string // only instances with all of these tags
}

func (q Query) matches(x *Instance) bool {
	if q.Passing && x.Status != Passing {
		return false
	}
	return !slices.ContainsFunc(q.Tags, func(tag string) bool { return !slices.Contains(x.Tags, tag) })
}

// literals returns JSON strings that the data of each matching instance has.
func (q Query) literals() (all [][]byte) {
	for _, tag := range q.Tags {
		if tag != "" && visible(tag) { // the decoder makes others of null and of invalid UTF-8
			all = append(all, []byte(`"`+tag+`"`))
		}
	}
	if q.Passing {
		all = append(all, []byte(`"`+Passing+`"`))
	}
	return all
}

// lacksOne reports whether it is certain that data lacks one of the literals, which is much cheaper
// than to decode it. With an escape, data may have another spelling.
func lacksOne(data []byte, literals [][]byte) bool {
	missing := func(literal []byte) bool { return !bytes.Contains(data, literal) }
	return slices.ContainsFunc(literals, missing) && bytes.IndexByte(data, '\\') < 0
}

// Resolve returns the matching instances of a service, sorted by id, and the position from which to watch. A service
// without instances isn't an error.
func (r *Registry) Resolve(ctx context.Context, service string, q Query, o op.ReadOptions) ([]Instance, op.Zxid, error) {
	if err := CheckName(service); err != nil {
		return nil, 0, err
	}
	members, at, err := r.group(service).Members(ctx, o)
	literals := q.literals()
	members = slices.DeleteFunc(members, func(m group.Member) bool { return lacksOne(m.Data, literals) })

	list := make([]Instance, 0, len(members))
	for _, m := range members {
		if x, err := instance(service, m); err == nil && q.matches(&x) {
			list = append(list, x)
		}
	}
	return list, at, err
}

// Watch returns a Mirror of the matching instances. The name of the service must be valid.
func (r *Registry) Watch(service string, q Query) *follow.Mirror[Instance] {
	return WatchAs(r, service, q, func(x Instance) Instance { return x })
}

// WatchAs is like Watch, but converts each instance once, when it has changed.
func WatchAs[T any](r *Registry, service string, q Query, as func(Instance) T) *follow.Mirror[T] {
	return group.WatchAs(r.group(service), func(m group.Member) (none T, _ bool) {
		x, err := instance(service, m)
		if err != nil || !q.matches(&x) {
			return none, false
		}
		return as(x), true
	})
}

// Filter matches all changes of a service.
func Filter(service string) watch.Filter {
	return watch.Filter{Path: op.Join(Dir, service), Scope: watch.Children}
}

// Service is an entry in the result of Services.
type Service struct {
	Name     string
	Tags     []string // of all its instances, sorted
	Passing  int
	Warning  int
	Critical int
}

// Count counts the instances of a service. A name that no service can have has none.
func (r *Registry) Count(ctx context.Context, service string, o op.ReadOptions) (Service, error) {
	s := Service{Name: service}
	if CheckName(service) != nil {
		return s, nil
	}
	list, _, err := r.Resolve(ctx, service, Query{}, o)
	for i := range list {
		s.add(&list[i])
	}
	return s, err
}

func (s *Service) add(x *Instance) {
	switch x.Status {
	case Passing:
		s.Passing++
	case Warning:
		s.Warning++
	default:
		s.Critical++
	}
	for _, tag := range x.Tags {
		if at, found := slices.BinarySearch(s.Tags, tag); !found {
			s.Tags = slices.Insert(s.Tags, at, tag)
		}
	}
}
