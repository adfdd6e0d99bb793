package api

import (
	"cmp"
	"io"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// NewGuard returns what all front ends of a member share: the pools that limit clients, the check of credentials, and
// the audit log.
func NewGuard(c Config) *access.Guard {
	zooKeeperWatches := c.Limits.Subscriptions // has another default
	c = c.withDefaults()
	l := c.Limits
	pools := frontend.New(frontend.Config{
		Backend: c.Backend, Conns: l.Conns, ConnsPerIP: l.ConnsPerIP, ConnRate: l.ConnRate, Requests: l.Requests, Polls: l.Watches,
		Watches: l.Subscriptions, PipelinedRequests: l.PipelinedRequests,
		Budget:           budget.For(memory.Available(), budget.Options{Bodies: l.BodyBytes, Answers: l.AnswerBytes}),
		ZooKeeperWatches: zooKeeperWatches, Super: c.Super, AllowedHosts: c.AllowedHosts, Logger: c.Logger, Refused: c.Metrics.Rejected,
	})
	pools.AllowHostsBy(c.AllowsHost)
	return access.New(access.Config{
		Member: c.Backend, Frontend: pools, Audit: audit.New(cmp.Or(c.Audit, io.Discard), c.Name), AuditWrites: c.AuditWrites,
		Development: c.Development, Log: c.Logger, Now: c.Now, Timeout: l.RequestTimeout, Anonymous: c.Metrics.AnonymousRequest,
	})
}
