package api

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/op"
)

// status returns a route that answers from the member's own status. It needs no quorum, because people look at the status when
// something is wrong.
func status[Out any](r spec.Route[spec.None, Out], f func(*op.Status) (*Out, error)) route {
	return ofMember(r, "cluster", func(c *call, _ *spec.None) error {
		st := c.s.backend.Status()
		out, err := f(&st)
		if err != nil {
			return err
		}
		c.respondJSON(r.Status, out)
		return nil
	})
}

func (c *call) showCluster(*spec.None) error {
	out, err := handler.ShowCluster(new(c.s.backend.Status()))
	if err != nil {
		return err
	}
	out.Networked = c.s.networked
	c.respondJSON(spec.ShowCluster.Status, out)
	return nil
}

// quorumWait is how long showHealth waits by default for a linearizable read, which proves that there is a quorum. An election
// takes about a second.
const quorumWait = 3 * time.Second

// showHealth reports the health of the cluster, from this member's status, the conditions of the others, and whether a
// linearizable read succeeds.
func (c *call) showHealth(in *spec.HealthWait) error {
	wait := min(cmp.Or(in.Wait, quorumWait), c.s.limits.RequestTimeout)
	ctx, cancel := context.WithTimeout(c.r.Context(), wait)
	defer cancel()
	var reported map[uint64][]op.MemberCondition
	var silent []uint64
	var surveying sync.WaitGroup
	surveying.Go(func() { reported, silent = c.s.backend.Survey(ctx) })
	_, _, err := c.s.backend.View(ctx, op.ReadOptions{Level: op.Linearizable})
	surveying.Wait()
	st := c.s.backend.Status()
	known, _ := handler.ShowCluster(&st)
	own := known.Report(c.s.version)
	own.Platform = c.s.platform
	if rules := c.s.guard.Current(); rules.HasRules() {
		own.Self().Restricted = !rules.Administers(c.who.Auth)
	} else { // everybody may read the options then, with the data directory
		own.Self().Restricted = !rules.Administers(c.who.Auth) && !c.s.development
		own.Self().Socket = c.s.adminSocket
	}
	for _, x := range st.Members {
		i := slices.IndexFunc(own.Members, func(m health.Member) bool { return m.Name == x.Name })
		if conditions, ok := reported[x.ID]; ok && i >= 0 {
			own.Members[i].Code, own.Members[i].Conditions = health.Relayed, conditions
		} else if i >= 0 && slices.Contains(silent, x.ID) {
			own.Members[i].Code = health.Mute
		}
	}
	if err != nil {
		own.Unconfirmed = handler.ReadError(err).Error()
	}
	r := health.Judge([]*health.Report{own}, nil)
	r.Member, r.Unconfirmed = own.Member, own.Unconfirmed
	c.respondJSON(spec.ShowHealth.Status, r)
	return nil
}

// Setting is an option of the member with the value in effect.
type Setting = spec.Setting

func (c *call) showSettings(*spec.None) error {
	out := spec.Settings{Member: c.s.name, Settings: append([]Setting{}, c.s.settings...)} // not null
	c.respondJSON(spec.ShowSettings.Status, out)
	return nil
}

func (c *call) setLimits(in *spec.Limits) error {
	o, err := handler.ChangeLimits(c.r.Context(), c.s.backend, in)
	if err != nil {
		return err
	}
	if _, err := c.do(o); err != nil {
		return err
	}
	// The new limits have been applied here.
	v, err := c.viewFor(op.Eventual)
	if err != nil {
		return &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown, Detail: "this member has stopped serving; read the limits at another one"}
	}
	c.respondJSON(spec.SetLimits.Status, handler.NewLimits(v.Limits()))
	return nil
}

func (c *call) whoami(*spec.None) error {
	session, err := c.session()
	if err != nil {
		return err
	}
	if err := c.q.Done(); err != nil {
		return err
	}
	out := spec.Caller{Identities: []spec.Identity{{Scheme: "world", ID: "anyone"}}, Principal: frontend.Principal(session, c.who.Auth)}
	if session != 0 {
		out.Session = &session
	}
	for _, id := range c.who.Auth {
		out.Identities = append(out.Identities, spec.Identity(id))
	}
	out.Rights, out.MoreRights = c.s.guard.Rights(&c.who)
	if v, _, err, ok := c.s.backend.ViewNow(op.ReadOptions{Level: op.Eventual}); ok && err == nil {
		if a, ok := handler.OwnAccount(v, c.who.Auth); ok {
			out.Account = &spec.CallerAccount{Name: a.Name, Rate: int(a.Rate), Limits: c.s.guard.Use(v, a.Name)}
		}
	}
	c.respondJSON(spec.WhoAmI.Status, out)
	return nil
}
