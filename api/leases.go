package api

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// keepLeasesAlive exists because a keep-alive waits for a tick. With a request for each, a connection renews about 20 leases a second.
func (c *call) keepLeasesAlive(in *spec.LeaseSecrets) error {
	if n := len(in.Leases); n > spec.MaxLeaseSecrets {
		return op.Errorf(op.BadRequest, "the request has %d leases; send at most %d at a time", n, spec.MaxLeaseSecrets)
	}
	live, ended, err := c.ownedLeases(in.Leases, op.Eventual)
	if len(ended) > 0 { // see findSession
		live, ended, err = c.ownedLeases(in.Leases, op.Linearizable)
	}
	if err != nil {
		return err
	}
	renewals, err := c.renew(live)
	if err != nil {
		return err
	}
	out := spec.LeasesAlive{Alive: make([]spec.Alive, 0, len(live)), Ended: append([]op.SessionID{}, ended...)}
	for i, r := range renewals {
		switch {
		case r.err == nil:
			out.Alive = append(out.Alive, spec.Alive{ID: live[i], TTL: spec.Duration(r.ttl)})
		case hasEnded(r.err):
			out.Ended = append(out.Ended, live[i])
		default:
			return handler.ReadError(r.err)
		}
	}
	slices.Sort(out.Ended)
	c.respondJSON(spec.KeepLeasesAlive.Status, out)
	return nil
}

// ownedLeases divides leases by whether a state has them, and checks the secrets of those that it has.
func (c *call) ownedLeases(secrets map[string]string, at op.Level) (live, missing []op.SessionID, err error) {
	v, err := c.viewFor(at)
	if err != nil {
		return nil, nil, err
	}
	for name, secret := range secrets {
		id, err := parseSession(name)
		if err != nil {
			return nil, nil, err
		}
		s, ok := v.Session(id)
		if !ok {
			missing = append(missing, id)
			continue
		}
		if err := c.checkOwner(s, "leases."+name, secret); err != nil {
			return nil, nil, err
		}
		if !s.Lease {
			return nil, nil, op.Errorf(op.NoSession, "%s is not a lease", id)
		}
		live = append(live, id)
	}
	slices.Sort(live)
	return slices.Compact(live), missing, nil
}

func hasEnded(err error) bool { return errors.Is(err, &op.Error{Code: op.SessionExpired}) }

type renewal struct {
	ttl time.Duration
	err error
}

// renew sends a keep-alive for each session, and waits for all responses. They count in the client's share until then, even if
// the request ends earlier, because the member can't take a keep-alive back.
func (c *call) renew(ids []op.SessionID) ([]renewal, error) {
	pool := c.s.frontend.Renewals
	client := c.who.Client
	n := int64(len(ids))
	if err := pool.Take(client, n); err != nil || n == 0 {
		return nil, err
	}
	all := make([]renewal, n)
	answered := new(atomic.Int64)
	done := make(chan struct{})
	for i, id := range ids {
		answer := func(ttl time.Duration, err error) {
			all[i] = (renewal{ttl, err})
			if answered.Add(1) == n {
				pool.Give(client, n)
				close(done)
			}
		}
		c.s.backend.KeepAliveLater(id, func(err error) {
			if err != nil {
				answer(0, err)
			}
		}, answer)
	}
	ctx, cancel := c.withTimeout()
	defer cancel()
	if _, err := c.s.backend.KeepAlive(ctx, ids[0]); err != nil && !hasEnded(err) { // its error says why none is confirmed
		return nil, handler.ReadError(err)
	}
	select {
	case <-done:
		return all, nil
	case <-ctx.Done():
		return nil, op.Errorf(op.NoQuorum, "no leader confirmed the keep-alives in time")
	}
}
