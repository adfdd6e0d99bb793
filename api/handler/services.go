package handler

import (
	"bytes"
	"cmp"
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// ServiceListChanges returns the filter of what changes the list of services.
func ServiceListChanges(*spec.Poll) (watch.Filter, error) {
	return watch.Filter{Path: discovery.Dir, Scope: watch.Subtree}, nil
}

// ServiceChanges returns the filter of what changes a service.
func ServiceChanges(in *spec.Resolve) (watch.Filter, error) {
	return discovery.Filter(in.Service), discovery.CheckName(in.Service)
}

// RegisterInstance registers an instance in the client's session.
func RegisterInstance(ctx context.Context, x Acquirer, in *spec.Registration) (*spec.Instance, *Held, error) {
	i := InstanceOf(in)
	if err := i.Check(); err != nil {
		return nil, nil, err
	}
	r := discovery.New(x)
	i, err := r.Register(ctx, i, in.Replace)
	if err != nil {
		return nil, nil, err
	}
	urls := InstanceURLs(&in.InstanceName, i)
	lease, err := x.Grant(urls)
	out := NewInstance(i)
	out.Token = urls.Token
	out.Renew, out.Release = lease.Renew, lease.Release
	if lease.Secret != "" {
		out.Lease = &spec.InstanceLease{ID: lease.Session, Secret: lease.Secret, TTL: lease.ExpiresIn}
	}
	return out, &Held{
		Token:   urls.Token,
		Path:    urls.Node,
		Created: urls.Token,
		Lost:    func(ctx context.Context) error { return r.Lost(ctx, i) },
		Release: func(ctx context.Context) error { return r.Quit(ctx, i) },
	}, err
}

// InstanceURLs returns the URLs of an instance that was just registered.
func InstanceURLs(in *spec.InstanceName, i discovery.Instance) URLs {
	return URLs{Token: i.Czxid(), Node: InstancePath(in), Release: spec.DeregisterInstance.URL(in.Service, in.Instance)}
}

// InstancePath returns the path of an instance's node.
func InstancePath(in *spec.InstanceName) string {
	return op.Join(op.Join(discovery.Dir, in.Service), in.Instance)
}

// InstanceOf returns the instance that a request registers.
func InstanceOf(in *spec.Registration) discovery.Instance {
	return discovery.Instance{
		Service: in.Service, ID: in.Instance, Address: in.Address, Port: uint16(in.Port), Tags: in.Tags, Meta: in.Meta,
		Status: discovery.Status(in.Status), Reason: in.Reason,
	}
}

// NewInstance describes an instance.
func NewInstance(x discovery.Instance) *spec.Instance {
	out := &spec.Instance{
		Service: x.Service, ID: x.ID, Address: x.Address, Port: int(x.Port), Tags: append([]string{}, x.Tags...), Meta: x.Meta,
		Status: string(x.Status), Reason: x.Reason, Since: x.Since, Registered: x.Registered, Session: x.Session,
	}
	if out.Meta == nil {
		out.Meta = map[string]string{}
	}
	return out
}

// ListServices answers spec.ListServices.
func ListServices(ctx context.Context, x Request, _ *spec.Poll) (*spec.Services, error) {
	out := &spec.Services{Services: []spec.Service{}, Next: x.State().Zxid()}
	all, err := eachName(x, discovery.Dir, spec.Page{}, func(name string) error {
		s, err := discovery.New(x).Count(ctx, name, op.ReadOptions{})
		if s.Passing+s.Warning+s.Critical > 0 {
			out.Services = append(out.Services, spec.Service{
				Name: s.Name, Passing: s.Passing, Warning: s.Warning, Critical: s.Critical, Tags: append([]string{}, s.Tags...),
			})
		}
		return err
	})
	out.Omitted = all.Omitted
	return out, err
}

// ResolveService answers spec.ResolveService.
func ResolveService(ctx context.Context, x Request, in *spec.Resolve) (*spec.Instances, error) {
	list, _, err := discovery.New(x).Resolve(ctx, in.Service, discovery.Query{Passing: in.Passing, Tags: in.Tags}, op.ReadOptions{})
	if err != nil {
		return nil, err
	}
	out := &spec.Instances{Service: in.Service, Instances: []spec.Instance{}, Next: x.State().Zxid()}
	for _, i := range list {
		out.Instances = append(out.Instances, *NewInstance(i))
	}
	return out, nil
}

// ReadInstance answers spec.ReadInstance.
func ReadInstance(ctx context.Context, x Request, in *spec.InstanceName) (*spec.Instance, error) {
	if err := discovery.CheckName(in.Service); err != nil {
		return nil, err
	}
	i, err := discovery.New(x).Instance(ctx, in.Service, in.Instance, op.ReadOptions{})
	return NewInstance(i), noInstance(err, in)
}

func noInstance(err error, in *spec.InstanceName) error {
	if err == nil {
		return nil
	}
	return errcode.Explain(err, op.NoNode, "the service %s has no instance %s", in.Service, in.Instance)
}

// RegistrationLease returns the metadata of the lease that a registration without hold opens. It
// differs from that of LeaseFor, because no release ends this lease.
func RegistrationLease(in *spec.InstanceName) []byte {
	return []byte("coord: registers " + InstancePath(in))
}

// UpdateInstance answers spec.UpdateInstance.
func UpdateInstance(ctx context.Context, x Request, in *spec.InstanceStatus) (*spec.Instance, error) {
	if err := discovery.CheckName(in.Service); err != nil {
		return nil, err
	}

	// The lease of a registration is never an operator's, also after its instance is gone.
	s, err := x.OwnSession()
	if err != nil {
		return nil, err
	}
	mine := bytes.Equal(s.Metadata, RegistrationLease(&in.InstanceName))

	i, err := discovery.New(x).SetStatus(ctx, in.Service, in.Instance, discovery.Status(in.Status), in.Reason, mine)
	return NewInstance(i), noInstance(err, &in.InstanceName)
}

// DeregisterInstance removes an instance: with a token only that one, and with a session only one of that session.
func DeregisterInstance(ctx context.Context, x Acquirer, in *spec.InstanceName) (*spec.Deregistered, error) {
	if err := cmp.Or(discovery.CheckName(in.Service), recipe.CheckName(in.Instance)); err != nil {
		return nil, err
	}
	if x.Session() == 0 && in.Token == 0 && attempt.Repeats(x) {
		return nil, op.Errorf(op.BadRequest, "Idempotency-Key needs Coord-Session here: without a session, the request also ends an override")
	}

	whichever := func() error { return discovery.New(x).Deregister(ctx, in.Service, in.Instance, x.Session() != 0) }
	_, err := release(ctx, x, memberKind(ctx, x, InstancePath(in), keepLease, whichever), in.Token)
	return &spec.Deregistered{Service: in.Service, ID: in.Instance, Deregistered: true}, noInstance(err, in)
}
