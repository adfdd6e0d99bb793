package member

import (
	"context"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
)

// With Config.AdminToken, a member keeps its replica from the front ends until the state has a
// rule. Until then, all members try to create the same account and rule. Each step can be repeated,
// so it doesn't matter which members fail meanwhile.

const (
	firstAccount = "admin"
	firstToken   = "first"

	closeTimeout = 5 * time.Second // for one attempt
	closePause   = 100 * time.Millisecond
)

// closeCluster returns once the cluster has a rule, or ctx has ended.
func (m *Member) closeCluster(ctx context.Context, r *replica.Replica) {
	for !r.Published().View.Access().HasRules() && ctx.Err() == nil {
		if r.Published().Serving {
			err := m.createFirstAdmin(ctx, r)
			if err == nil {
				return
			}
			m.closeError.Store(&err)
		}
		wakeup.Sleep(ctx, closePause)
	}
}

func (m *Member) createFirstAdmin(ctx context.Context, r *replica.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	v, _, err := r.View(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil || v.Access().HasRules() {
		return err
	}
	hash, err := m.cfg.AdminToken()
	if err != nil {
		return err
	}
	for _, o := range []op.Op{
		&op.SetAccount{Name: firstAccount},
		&op.AddToken{Account: firstAccount, Token: op.Token{Name: firstToken, Hash: hash}},
		&op.SetRule{Path: op.Root, ACL: []op.ACL{{Scheme: "user", ID: firstAccount, Perms: op.AllPerm}}},
	} {
		switch err := r.Do(ctx, &op.Request{Op: o, Auth: []op.Identity{op.Super}}).Err; {
		case err == nil:
		case err.Code == op.NodeExists:
			m.log.Warn("ignoring admin-token-file, because the administrator already has a different token", "account", firstAccount)
		default:
			return err
		}
	}
	m.log.Info("closed the cluster, which had no rules: only its administrator has access", "account", firstAccount)
	return nil
}

// whyClosing returns what closeCluster waits for.
func (m *Member) whyClosing() string {
	if err := m.closeError.Load(); err != nil {
		return fmt.Sprintf("couldn't close the cluster, which has no rules: %v; repair that, or remove admin-token-file to serve every caller", *err)
	}
	return "loading the data, or creating the administrator if the cluster has no rules"
}
