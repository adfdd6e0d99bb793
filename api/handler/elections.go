package handler

import (
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// StartCampaign answers spec.StartCampaign.
func StartCampaign(ctx context.Context, x Acquirer, in *spec.Campaign) (*spec.Elected, *Held, error) {
	grace := x.TTL()
	e, err := lock.NewElection(x, lock.Candidacy{Name: in.Name, CandidateOptions: in.CandidateOptions, Grace: grace, Waiting: x.Waiting})
	if err != nil {
		return nil, nil, err
	}
	t, err := resumeTerm(x, in)
	if t == nil && err == nil {
		t, err = e.Campaign(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	lease, err := x.Grant(URLs{Token: t.Token, Renew: spec.RenewTerm.URL(in.Name), Release: spec.Resign.URL(in.Name), Parameter: "term"})
	promised, _ := t.Promise(x.Context(), time.Duration(lease.ExpiresIn)) // after an error, it is the shortest grace period
	return &spec.Elected{
		Election: in.Name, Term: t.Token, Session: lease.Session, Secret: lease.Secret, Candidate: t.ID, ExpiresIn: spec.Duration(promised),
		Renew: lease.Renew, Release: lease.Release,
	}, &Held{Token: t.Token, Path: t.Path, Lost: t.Lost, Over: t.Over, Grace: grace, Release: t.Resign}, err
}

// resumeTerm returns the term that a request continues after its session was resumed, or nil if it has to campaign.
func resumeTerm(x Acquirer, in *spec.Campaign) (t *lock.Term, err error) {
	if in.Term != 0 {
		if t, err = lock.InTerm(x.Context(), x, in.Name, in.Term); err != nil {
			return nil, err
		}
	}
	fits := func(p *lock.Participant) bool { return in.Term == 0 || p.Path == t.Path }
	var found *lock.Term
	resumed, err := x.Resume(fits, func(op.Zxid) (err error) {
		found, err = lock.InTerm(x.Context(), x, in.Name, in.Term)
		return err
	})
	switch {
	case resumed:
		return found, nil
	case err == nil && in.Term != 0:
		return nil, errNotResumable
	}
	return nil, err
}

// Resign answers spec.Resign.
func Resign(ctx context.Context, x Acquirer, in *spec.ElectionTerm) (*spec.Resigned, error) {
	_, dir, err := in.Dir()
	if err != nil {
		return nil, err
	}

	r, err := release(ctx, x, &grantKind{
		dir: dir, tokenInDir: true,
		end: func(term op.Zxid) (released, error) {
			t, err := lock.InTerm(ctx, x, in.Name, term)
			if t == nil {
				return released{}, err
			}
			return released{token: t.Token}, t.Resign(ctx)
		},
	}, in.Term)
	return &spec.Resigned{Election: in.Name, Term: r.token, Resigned: !r.withdrawn, Withdrawn: r.withdrawn}, err
}

// RenewTerm answers spec.RenewTerm.
func RenewTerm(ctx context.Context, x Request, in *spec.ElectionName) (*spec.RenewedTerm, error) {
	ttl, err := x.Confirm(ctx)
	if err != nil {
		return nil, err
	}

	t, err := findOwn(x, func(c recipe.Conn) (*lock.Term, error) { return lock.InTerm(ctx, c, in.Name, in.Term) })
	if err == nil {
		err = x.Adopt(ctx, t.Path, true)
	}
	if err == nil {
		ttl, err = t.Promise(ctx, ttl)
	}
	if err != nil {
		return nil, err
	}
	return &spec.RenewedTerm{Election: in.Name, Term: t.Token, ExpiresIn: spec.Duration(ttl)}, nil
}

// TransferElection answers spec.TransferElection.
func TransferElection(ctx context.Context, x Request, in *spec.Transfer) (*spec.Transferred, error) {
	t, err := lock.Transfer(ctx, x, in.Name, in.To, in.By)
	if err != nil {
		return nil, err
	}
	return &spec.Transferred{Election: in.Name, To: in.To, Forced: t.Forced, Unchanged: t.Unchanged}, nil
}

// AwaitLeader waits for another leader than that of the term in.Since. A client that sends the term of the last response misses
// no leader: if the term is over already, this returns at once.
func AwaitLeader(ctx context.Context, x Request, in *spec.ObserveElection) error {
	o, err := lock.ObserveAfter(x, in.Name, *in.Since)
	if err == nil {
		_, err = o.Next(ctx)
	}
	return err
}

// ReadElection answers spec.ReadElection.
func ReadElection(ctx context.Context, x Request, in *spec.ObserveElection) (*spec.Election, error) {
	i, err := lock.InspectElection(ctx, x, in.Name)
	switch {
	case errors.Is(err, &op.Error{Code: op.NoLock}) && in.Since != nil: // there may be no candidate yet
		i = &lock.ElectionInfo{Name: in.Name}
	case err != nil:
		return nil, err
	}
	return electionOf(ctx, x, i), nil
}

func electionOf(ctx context.Context, x Request, i *lock.ElectionInfo) *spec.Election {
	out := &spec.Election{Election: i.Name}
	var leader []spec.Participant
	leader, out.Candidates, out.History = participants(ctx, x, &i.Info)
	if l := i.Leader; l.Token != 0 {
		out.Leader = &spec.Leader{
			Candidate: l.ID, Value: l.Value, Term: l.Token, Session: l.Session, Since: l.Since, LedFor: *Since(x.Now(), l.Since),
			Resigning: i.Resigning(), Successor: i.Successor(),
		}
		if len(leader) > 0 {
			out.Leader.ExpiresIn = leader[0].ExpiresIn
		}
	}
	return out
}

// ListElections lists the elections that have candidates.
func ListElections(ctx context.Context, x Request, in *spec.Page) (*spec.Elections, error) {
	out := &spec.Elections{Elections: []spec.Election{}}
	page, err := eachName(x, recipe.ElectionsDir, *in, func(name string) error {
		i, err := lock.InspectElection(ctx, x, name)
		if err == nil && len(i.Holders)+len(i.Waiters) > 0 {
			i.History = nil
			out.Elections = append(out.Elections, *electionOf(ctx, x, i))
		}
		return err
	})
	out.Next, out.Omitted = page.Next, page.Omitted
	return out, err
}
