package handler

import (
	"cmp"
	"context"
	"crypto/sha256"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

const (
	noAccount = "there is no account %.64q"
	badName   = "%.80q is not a valid name: use up to 64 lower-case letters, digits and .-_@, and begin with a letter or digit; " +
		"anyone is reserved"
)

func newAccount(r Request, x fsm.Account) *spec.Account {
	a := r.State().Access()
	out := &spec.Account{
		Name: x.Name, Administrator: a.Administers([]op.Identity{{Scheme: "user", ID: x.Name}}), Rate: int(x.Rate),
		Tokens: []spec.AccountToken{}, Limits: new(r.Use(x.Name)),
	}
	for _, t := range x.Tokens {
		out.Tokens = append(out.Tokens, spec.AccountToken{Name: t.Name, Expires: t.Expires})
	}
	return out
}

// OwnAccount returns the account of a caller, and whether it has one.
func OwnAccount(v *fsm.View, auth []op.Identity) (fsm.Account, bool) {
	if len(auth) == 0 || auth[0].Scheme != "user" {
		return fsm.Account{}, false
	}
	return v.Access().Account(auth[0].ID)
}

// ListAccounts answers spec.ListAccounts.
func ListAccounts(_ context.Context, x Request, _ *spec.None) (*spec.Accounts, error) {
	out, a := &spec.Accounts{Accounts: []spec.Account{}}, x.State().Access()
	for account := range a.Accounts() {
		if err := x.Weigh(1); err != nil {
			return nil, err
		}
		out.Accounts = append(out.Accounts, *newAccount(x, account))
	}
	return out, nil
}

// ReadAccount answers spec.ReadAccount.
func ReadAccount(_ context.Context, x Request, in *spec.AccountName) (*spec.Account, error) {
	account, ok := x.State().Access().Account(in.Account)
	if !ok {
		return nil, op.Errorf(op.NoNode, noAccount, in.Account)
	}
	return newAccount(x, account), nil
}

// PutAccount answers spec.PutAccount.
func PutAccount(ctx context.Context, x Request, in *spec.AccountSettings) (*spec.Account, error) {
	account, _ := x.State().Access().Account(in.Account)
	account.Name = in.Account
	set := &op.SetAccount{Name: account.Name, Rate: account.Rate}
	if in.Rate != nil {
		account.Rate, set.Rate = int32(*in.Rate), int32(*in.Rate)
	} else if x.State().Level() >= stateversion.KeptSettings {
		// The rate that was read could undo a concurrent change. Below this state version,
		// members of release 0.11 may run, and they refuse -1.
		set.Rate = -1
	}
	_, err := x.Do(ctx, set)
	return newAccount(x, account), errcode.Explain(err, op.BadRequest, badName, in.Account)
}

// LimitAccount answers spec.LimitAccount.
func LimitAccount(ctx context.Context, x Request, in *spec.AccountLimits) (*spec.Account, error) {
	account, _ := x.State().Access().Account(in.Account)
	account.Name = in.Account
	out, rate := newAccount(x, account), int64(account.Rate)

	// The operation has only the changes, so two administrators don't undo each other's.
	change := func(shown, asked *int64) int64 {
		if asked == nil {
			return -1
		}
		*shown = *asked
		return *asked
	}
	_, err := x.Do(ctx, &op.LimitAccount{
		Name:        in.Account,
		Rate:        int32(change(&rate, in.Rate)),
		Sessions:    change(&out.Limits.Sessions.Limit, in.Sessions),
		Results:     change(&out.Limits.Results.Limit, in.Results),
		Connections: change(&out.Limits.Connections.Limit, in.Connections),
		ByteRate:    change(&out.Limits.ByteRate.Limit, in.ByteRate),
	})
	out.Rate = int(rate)
	return out, errcode.Explain(err, op.NoNode, noAccount, in.Account)
}

// DeleteAccount answers spec.DeleteAccount.
func DeleteAccount(ctx context.Context, x Request, in *spec.AccountName) (*spec.DeletedName, error) {
	_, err := x.Do(ctx, &op.RemoveAccount{Name: in.Account})
	return &spec.DeletedName{Name: in.Account, Deleted: true}, errcode.Explain(err, op.NoNode, noAccount, in.Account)
}

// errTokenAsName keeps a secret out of the Raft log and the audit log.
var errTokenAsName = op.Errorf(op.BadRequest, "this is a token; use the name of the token, which the list of accounts shows")

// PutToken answers spec.PutToken.
func PutToken(ctx context.Context, x Request, in *spec.TokenSettings) (*spec.IssuedToken, error) {
	if spec.IsToken(in.Name) {
		return nil, errTokenAsName
	}
	if r, ok := x.(attempt.Repeating); ok && r.Repeating() && in.Token == "" {
		return nil, op.Errorf(op.BadRequest, "with Idempotency-Key, send the token yourself: only its hash is stored, so a retry couldn't return it")
	}
	out := &spec.IssuedToken{Account: in.Account, Name: in.Name, Token: cmp.Or(in.Token, spec.NewToken())}
	if in.TTL != 0 {
		out.Expires = op.Time(x.Now().Add(in.TTL).UnixMilli())
	}
	// A token is long and random, so a fast hash suffices, unlike for a password.
	_, err := x.Do(ctx, &op.AddToken{
		Account: in.Account, Token: op.Token{Name: in.Name, Hash: sha256.Sum256([]byte(out.Token)), Expires: out.Expires},
	})
	err = errcode.Explain(err, op.BadRequest, badName, in.Name)
	err = errcode.Explain(err, op.NodeExists, "%s has another token called %s, or the same secret is in use", in.Account, in.Name)
	err = errcode.Explain(err, op.QuotaExceeded, "%s has the maximum of %d tokens; remove one that no client uses", in.Account, op.MaxTokens)
	return out, errcode.Explain(err, op.NoNode, noAccount, in.Account)
}

// DeleteToken answers spec.DeleteToken.
func DeleteToken(ctx context.Context, x Request, in *spec.TokenName) (*spec.DeletedName, error) {
	if spec.IsToken(in.Name) {
		return nil, errTokenAsName
	}
	_, err := x.Do(ctx, &op.RemoveToken{Account: in.Account, Name: in.Name})
	return &spec.DeletedName{Name: in.Name, Deleted: true}, errcode.Explain(err, op.NoNode, noAccount+" with a token called %.64q", in.Account, in.Name)
}
