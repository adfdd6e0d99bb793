package zk

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// maxFrame returns the size of the largest request. Without the option zk-max-frame, it rises with the limit data_bytes, which so
// takes the place of ZooKeeper's jute.maxbuffer on all members at once.
func (s *Server) maxFrame() int {
	if s.MaxFrame != 0 {
		return s.MaxFrame
	}
	if v := s.view(); v != nil && v.Limits().DataBytes > jute.DefaultMaxFrame+1 {
		return int(v.Limits().DataBytes)
	}
	return jute.DefaultMaxFrame
}

// frameLimit returns the size of the largest request that also fits into the memory for bodies, and the setting that raises it.
func (s *Server) frameLimit() (limit int, option string) {
	limit = s.maxFrame()
	switch alone := s.pools.Bodies.Alone(); {
	case alone < int64(limit):
		return int(alone), s.pools.Bodies.Option
	case s.MaxFrame != 0:
		return limit, "zk-max-frame"
	}
	return limit, "data_bytes"
}

// reportWatches updates the conditions of the limit on watches.
func (s *Server) reportWatches() {
	if who := s.watches.refused.Swap(nil); who != nil {
		s.Conditions.Raise(condition.WatchesRefused, "", *who)
	}
	pool := s.pools.ZooKeeperWatches
	near := nearlyFull(pool)
	if near == nil && pool.Memory != nil && pool.Usage().Used > 0 {
		near = nearlyFull(pool.Memory)
	}
	s.Conditions.Set(condition.WatchesNearlyFull, "", near)
}

// nearlyFull describes a pool that is nearly full, and returns nil for any other.
func nearlyFull(p *frontend.Pool) error {
	u := p.Usage()
	switch {
	case !u.NearlyFull:
		return nil
	case u.Largest == 0:
		return fmt.Errorf("all clients have %d of %d %s", u.Used, u.Total, p.Unit)
	case u.Share == 0:
		return fmt.Errorf("all clients have %d of %d %s, so none gets more; %s has %d", u.Used, u.Total, p.Unit, u.Holder.Value(), u.Largest)
	}
	return fmt.Errorf("all clients have %d of %d %s, and %s has %d of its per-client limit of %d", u.Used, u.Total, p.Unit, u.Holder.Value(), u.Largest, u.Share)
}

// warnOfQuota logs the command that does what a client has tried with ZooKeeper's setquota. That only writes a node, and succeeds.
func (c *conn) warnOfQuota(o op.Op) {
	var node string
	var data []byte
	switch x := o.(type) {
	case *op.Create:
		node, data = x.Path, x.Data
	case *op.Set:
		node, data = x.Path, x.Data
	}
	path, ok := jute.QuotaPath(node)
	if !ok {
		return
	}
	q := jute.ParseQuota(data)
	quoted := strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(path) // in fish, a backslash also escapes inside quotes
	command := fmt.Sprintf("coord quotas set '%s' --soft-count %d --soft-bytes %d --hard-count %d --hard-bytes %dB",
		quoted, q.SoftCount, q.SoftBytes, q.HardCount, q.HardBytes)
	// The limitedLog would omit a session's next quota. Each line stands for a committed write, which no client retries.
	c.s.limitedLog.log.Warn("a ZooKeeper client has changed a quota below /zookeeper/quota, which limits nothing",
		"client", c.raw.RemoteAddr().String(), "session", c.id.String(), "repair", command)
}
