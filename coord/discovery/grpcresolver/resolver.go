// Package grpcresolver lets gRPC clients find services in coord. Calls to coord:///payments go to the usable instances
// of the service payments, also after these change.
//
//	conn, err := grpc.NewClient("coord:///payments", grpc.WithResolvers(grpcresolver.New(client)),
//		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`), ...)
//
// Without this service config, gRPC sends all calls to the same instance while it can be reached. To use only instances
// with a tag, append ?tag=v1 to the name. If there are several tags, an instance must have all of them.
//
// The package is a separate module, so that other programs don't depend on gRPC.
//
// # Guarantees
//
//   - gRPC gets the instances that are Passing, or if there are none, those with a Warning; see [discovery.InUse]. It
//     is updated after each change.
//   - While no member of the cluster can be reached, gRPC keeps the last known instances.
//   - Calls to a service without a usable instance fail with Unavailable, or wait if they are WaitForReady.
//   - A resolver has one goroutine and one watch, which end with the gRPC connection.
//
// # Limitations
//
// If a machine fails, its instances stay in the list until their session expires. gRPC notices that it can't reach
// them, and uses others. The authority of calls, for which certificates are verified, is the name of the service.
package grpcresolver

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/resolver"

	"github.com/coord-kv/coord/coord/discovery"
)

// Scheme is the URL scheme of targets: coord:///NAME.
const Scheme = "coord"

// New returns a resolver for grpc.WithResolvers. The options select instances, in addition to the tags of a target. The
// resolver is safe for concurrent use, and works as long as c.
func New(c discovery.Source, opts ...discovery.Option) resolver.Builder {
	return &builder{c, slices.Clone(opts)}
}

type builder struct {
	source discovery.Source
	opts   []discovery.Option
}

// Scheme returns the scheme of targets.
func (b *builder) Scheme() string { return Scheme }

// Build starts to follow the service of a target. The error says what is wrong with an invalid target.
func (b *builder) Build(target resolver.Target, cc resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	service, opts, err := parse(target)
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancel(context.Background())
	f := &following{end: end, done: make(chan struct{})}
	go func() {
		defer close(f.done)
		for {
			follow(ctx, b.source, service, append(slices.Clone(b.opts), opts...), cc)
			select {
			case <-time.After(time.Second): // a cause such as a missing right may go away
			case <-ctx.Done():
				return
			case <-b.source.Conn().Context().Done():
				return
			}
		}
	}()
	return f, nil
}

// parse reads coord:///NAME?tag=TAG.
func parse(target resolver.Target) (service string, opts []discovery.Option, err error) {
	u := target.URL
	service = target.Endpoint()
	if u.Host != "" || service == "" || strings.Contains(service, "/") || u.Fragment != "" || u.User != nil {
		return "", nil, fmt.Errorf("grpcresolver: the target %q is invalid; use coord:///NAME, with three slashes", u.String())
	}
	for name, values := range u.Query() {
		if name != "tag" {
			return "", nil, fmt.Errorf("grpcresolver: the target %q has the unknown parameter %q; only ?tag=TAG is supported", u.String(), name)
		}
		for _, v := range values {
			opts = append(opts, discovery.Tag(v))
		}
	}
	return service, opts, nil
}

// follow sends the instances to gRPC until the watch ends. It ignores errors of UpdateState: they mean that
// gRPC can't use the instances, for example because there are none.
func follow(ctx context.Context, c discovery.Source, service string, opts []discovery.Option, cc resolver.ClientConn) {
	for list, err := range discovery.Watch(ctx, c, service, opts...) {
		if err != nil {
			if ctx.Err() == nil {
				cc.ReportError(fmt.Errorf("couldn't follow the service %s: %w", service, err))
			}
			return
		}
		_ = cc.UpdateState(stateOf(list))
	}
}

func stateOf(list []discovery.Instance) resolver.State {
	var s resolver.State
	for _, x := range discovery.InUse(list) {
		a := resolver.Address{Addr: x.HostPort()}
		s.Endpoints = append(s.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{a}})
		s.Addresses = append(s.Addresses, a) // for balancers that are built on the package balancer/base
	}
	return s
}

type following struct {
	end  context.CancelFunc
	done chan struct{}
}

// ResolveNow does nothing, because changes are reported anyway.
func (f *following) ResolveNow(resolver.ResolveNowOptions) {}

// Close waits until the resolver's goroutine has ended.
func (f *following) Close() {
	f.end()
	<-f.done
}
