package fsm

import "github.com/coord-kv/coord/op"

// Zxid returns the zxid of the latest decision.
func (s *state) Zxid() op.Zxid { return s.zxid }

// Floor returns the first zxid of this history; lower ones belong to another. It is 0 if the cluster was never restored
// from a backup.
func (s *state) Floor() op.Zxid { return s.floor }

// Level returns the state version.
func (s *state) Level() uint32 { return s.stateVersion }

// Limits returns the current limits.
func (s *state) Limits() op.Limits { return s.limits }

// Age returns the cluster clock in milliseconds: the sum of all batches' Age.
func (s *state) Age() uint64 { return s.age }

// Digest returns the hash of everything that results depend on. It takes constant time.
func (s *state) Digest() Digest {
	all := s.sum
	all.Add(hash(tagValues, s.appendValues(nil)))
	return all.Bytes()
}

// Counts has the numbers of nodes, sessions and other parts of a state.
type Counts struct {
	Nodes     map[op.NodeKind]int64
	DataBytes int64
	PathBytes int64 // of all nodes
	Sessions  int64 // without leases
	Leases    int64
	Keys      int64
	KeptBytes int64 // memory used by stored responses
	ACLs      int64 // without the open ACL
	Quotas    int64
}

// Counts returns the sizes of the state, in constant time.
func (s *state) Counts() Counts {
	c := Counts{
		Nodes: make(map[op.NodeKind]int64, len(s.kinds)), DataBytes: s.dataBytes, PathBytes: s.pathBytes,
		Sessions: s.clientSessions() - s.leases, Leases: s.leases, Keys: int64(s.keys.Len()), KeptBytes: s.answerBytes,
		ACLs: int64(s.nodes.acls.Len()), Quotas: int64(s.quotas.Len()),
	}
	for kind, n := range s.kinds {
		c.Nodes[op.NodeKind(kind)] = n
	}
	return c
}
