package fsm

import (
	"slices"

	"github.com/coord-kv/coord/op"
)

// ZooKeeperLevel is the first state version with sessions of ZooKeeper's clients, and with the ACL entries that they use.
const ZooKeeperLevel uint32 = 3

const (
	// containerDelay is how many milliseconds an empty container of a ZooKeeper client stays. ZooKeeper looks for them once a
	// minute, and recipes such as Curator's LeaderLatch fail if their directory goes with their last node.
	containerDelay = 60_000
	// zooKeeperTxnOps replaces the default of Limits.TxnOps. op.DefaultLimits can't change, because old logs start from it.
	zooKeeperTxnOps = 10_000
)

// raiseLimits adjusts the limits that no operator has changed, when the state reaches ZooKeeperLevel.
func (m *machine) raiseLimits() {
	if m.limits.TxnOps == op.DefaultLimits().TxnOps {
		m.limits.TxnOps = zooKeeperTxnOps
	}
}

// knowsACL reports whether the state version accepts all entries of an ACL.
func (s *state) knowsACL(list []op.ACL) bool {
	return !slices.ContainsFunc(list, func(a op.ACL) bool {
		return a.Scheme == "user" && s.level < AccessLevel || (a.Scheme == "sasl" || a.Perms == 0) && s.level < ZooKeeperLevel
	})
}

// withoutAnswer applies a request with the next sequence number of a ZooKeeper session. s must be mutable. The answer isn't stored:
// these clients never repeat a request, and their protocol has no error for an answer that doesn't fit.
func (m *machine) withoutAnswer(s *session, r *op.Request) op.Result {
	s.next++
	s.low = s.next
	m.recount(s)
	return m.decide(r, m.defaultAllowance())
}
