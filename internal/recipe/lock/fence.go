package lock

import (
	"context"
	"errors"
	"strconv"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// A fence register stores the highest fencing token with which a resource outside of coord was used. The program that
// protects the resource passes the token of each access to the register, and allows the access only if the register
// accepts it. After an access by a newer holder, older tokens are rejected. All tokens must come from one exclusive
// lock or one election, because only these grow.

// Fence is the state of a register.
type Fence struct {
	Resource string
	Token    op.Zxid
	Since    op.Time // when the token was first used
}

// ReadFence returns the state of a register. The error is no_node if no token was used yet.
func ReadFence(ctx context.Context, r recipe.Reader, resource string) (Fence, error) {
	f, _, err := readFence(ctx, r, resource)
	return f, err
}

func readFence(ctx context.Context, r recipe.Reader, resource string) (Fence, *op.Stat, error) {
	path, err := recipe.Dir(recipe.FencesDir, resource)
	if err != nil {
		return Fence{}, nil, err
	}
	res, err := r.Read(ctx, &op.Get{Path: path}, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return Fence{}, nil, err
	}
	token, err := strconv.ParseUint(string(res.Data), 10, 63)
	if err != nil {
		return Fence{}, nil, op.Errorf(op.PreconditionFailed, "%s isn't a fence register: its data isn't a token", path)
	}
	return Fence{resource, op.Zxid(token), res.Stat.Mtime}, res.Stat, nil
}

// Pass checks a token against the register of a resource. If no higher token was used before, it stores the token and
// returns nil. Otherwise the error is stale_token. Each attempt is one transaction. If several run at the same time,
// some of them have to read the register again.
func Pass(ctx context.Context, c recipe.Conn, resource string, token op.Zxid) (_ Fence, err error) {
	path, err := recipe.Dir(recipe.FencesDir, resource)
	if err != nil {
		return Fence{}, err
	}
	if token == 0 {
		return Fence{}, op.Errorf(op.BadRequest, "0 isn't a fencing token")
	}
	data := []byte(strconv.FormatUint(uint64(token), 10))
	for range races {
		f, stat, readErr := readFence(ctx, c, resource)
		// Recognised by treefile/recognise.go.
		var o op.Op
		switch {
		case errors.Is(readErr, &op.Error{Code: op.NoNode}):
			o = &op.Create{Path: path, Data: data, Parents: true}
		case readErr != nil:
			return f, readErr
		case token < f.Token:
			return f, &op.Error{
				Code: op.StaleToken, Outcome: op.Decided, Path: path,
				Detail: "token " + string(data) + " is stale: " + strconv.FormatUint(uint64(f.Token), 10) + " was already used",
			}
		case token == f.Token:
			return f, nil
		default:
			o = &op.Set{Path: path, Data: data, If: op.Cond{Version: stat.Version, Mzxid: stat.Mzxid}}
		}
		_, err = c.Do(ctx, o)
		if !lostRace(err) {
			return Fence{Resource: resource, Token: token}, err
		}
	}
	return Fence{}, err
}

// races is the maximum number of attempts if other clients change the register at the same time.
const races = 1000

// lostRace reports whether another client has changed the register in the meantime.
func lostRace(err error) bool {
	return errors.Is(err, &op.Error{Code: op.BadVersion}) || errors.Is(err, &op.Error{Code: op.NodeExists}) ||
		errors.Is(err, &op.Error{Code: op.NoNode})
}
