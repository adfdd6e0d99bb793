package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

// dump writes everything that a state contains, including derived values, in a fixed order.
func dump(s *state) string {
	var b strings.Builder
	fmt.Fprintf(&b, "digest %s kept %d kinds %v data %d leases %d\n", s.Digest(), s.answerBytes, s.kinds, s.dataBytes, s.leases)
	for _, p := range parts {
		for record := range p.records(s) {
			fmt.Fprintf(&b, "%s %q\n", p.name, record)
		}
	}
	for _, id := range sorted(s.nodes.acls.Snapshot().All()) {
		a, _ := s.nodes.acls.Get(id)
		fmt.Fprintf(&b, "acl %d of %d nodes\n", id, a.refs)
	}
	for _, k := range sorted(s.aclNumbers.Snapshot().All()) {
		id, _ := s.aclNumbers.Get(k)
		fmt.Fprintf(&b, "acl %q is %d\n", k, id)
	}
	for x := range s.Nodes() {
		path := x.Path
		n, _ := s.nodes.Get(path)
		nodes, bytes := n.subtreeSize()
		fmt.Fprintf(&b, "node %s weighs %d %d, has %d:", path, nodes, bytes, n.children())
		if d := n.dir(); d != nil {
			for name := range d.names.After("") {
				fmt.Fprintf(&b, " %q", name)
			}
		}
		for sn := range s.Order(path) {
			fmt.Fprintf(&b, " %+v", sn)
		}
		if q := n.sequence(); q != nil {
			for sn := range q.exclusive.Ascend(SequenceNode{}) {
				fmt.Fprintf(&b, " !%d", sn.Seq)
			}
		}
		b.WriteString("\n")
	}
	for x := range s.Sessions(0) {
		in, _ := s.sessions.Get(x.ID)
		fmt.Fprintf(&b, "session %s kept %d end %d:", x.ID, in.answerBytes, in.endBytes)
		for path := range x.Ephemerals() {
			fmt.Fprintf(&b, " %s", path)
		}
		b.WriteString("\n")
	}
	identities := map[string]op.SessionID{}
	for k, id := range s.identities.Snapshot().All() {
		identities[fmt.Sprintf("%q", k)] = id
	}
	fmt.Fprintf(&b, "identities %v\n", identities)
	holders := map[string]int64{}
	for h, n := range s.keyCounts.Snapshot().All() {
		holders[fmt.Sprintf("%q", h)] = n
	}
	fmt.Fprintf(&b, "holders %v\n", holders)
	for _, k := range sorted(s.clients.Snapshot().All()) {
		n, _ := s.clients.Get(k)
		fmt.Fprintf(&b, "client %q %+v\n", k, n)
	}
	fmt.Fprintf(&b, "ids %v\n", slices.Collect(s.byID.Ascend(0)))
	fmt.Fprintf(&b, "requests %v\n", slices.Collect(s.requestSessions.Ascend(requestSession{})))
	fmt.Fprintf(&b, "births %v\n", slices.Collect(s.keysByAge.Ascend(keyAge{})))
	x := &s.sessionKeys
	fmt.Fprintln(&b, "session keys", slices.Collect(x.all.Ascend(sessionKey{})), maps.Collect(x.bytes.Snapshot().All()))
	fmt.Fprintln(&b, "ended", slices.Collect(x.ended.Ascend(0)), x.endedKeys, x.endedBytes, maps.Collect(x.endedBytesOf.Snapshot().All()))
	fmt.Fprintf(&b, "due %v\n", slices.Collect(s.due.Ascend(due{})))
	fmt.Fprintf(&b, "calendar %v\n", slices.Collect(s.calendarDue.Ascend(due{})))
	fmt.Fprintf(&b, "leftovers %v\n", slices.Collect(s.leftovers.Ascend(due{})))
	fmt.Fprintf(&b, "available %v\n", slices.Collect(s.queues.available.Ascend("")))
	fmt.Fprintf(&b, "unused %v\n", slices.Collect(s.neverUsed.Ascend(due{})))
	return b.String()
}

// audit computes the derived values from scratch in the simplest way, and compares them with the stored ones.
func audit(t *testing.T, m *machine) {
	t.Helper()
	s := &m.state
	var all sum
	var kept int64
	clients := map[string]usage{}
	holders := map[keyOwner]int64{}
	use := func(client string, sessions, bytes int64) {
		u := clients[client]
		clients[client] = usage{u.sessions + sessions, u.answerBytes + bytes}
		kept += bytes
	}
	kinds := [4]int64{}
	data := int64(0)
	texts := int64(0)
	seen, packed := 0, 0
	recount := new(machine)
	refs := map[uint64]int64{}
	ephemerals := map[op.SessionID][]string{}
	root, _ := s.nodes.Get(op.Root)
	s.preorder(op.Root, root, func(p treeNode) bool {
		n := p.node
		all.Add(n.statHash(p.path))
		if !n.null {
			all.Add(hashData(p.path, n.bytes()))
		}
		kinds[n.kind]++
		data += int64(n.dataLen)
		texts += int64(len(p.path))
		seen++
		refs[n.acl().ID]++
		if n.kind == op.Ephemeral {
			ephemerals[n.rare.owner] = append(ephemerals[n.rare.owner], p.path)
		}
		auditDir(t, s, p)
		packed += auditPacked(t, s, p)
		recount.nodeMemory += n.memory(p.path)
		if s.nodes.isPacked(p.path) {
			recount.countPacked(new(dir), p.path, +1)
		}
		return true
	})
	for _, a := range s.nodes.acls.Snapshot().All() {
		all.Add(hash(tagACL, appendACL(nil, a.ref)))
		texts += aclBytes(a.ref)
		if a.refs != refs[a.ref.ID] {
			t.Errorf("ACL %d counts %d nodes, %d have it", a.ref.ID, a.refs, refs[a.ref.ID])
		}
	}
	for id, x := range s.sessions.All() {
		all.Add(x.profileHash())
		all.Add(x.attachmentHash())
		all.Add(x.timingHash())
		if x.next-x.low != uint64(len(x.results)) {
			t.Errorf("%s has %d results from %d to %d", id, len(x.results), x.low, x.next)
		}
		for i, r := range x.results {
			all.Add(resultHash(id, x.low+uint64(i), r))
			use(x.client, 0, answerBytes(r))
		}
		use(x.client, 1, 0)
		texts += x.profile.texts()
		slices.Sort(ephemerals[id])
		if got := slices.Collect(x.ephemerals.After("")); !slices.Equal(got, ephemerals[id]) {
			t.Errorf("session %s lists the ephemeral nodes %v, want %v as in the tree", id, got, ephemerals[id])
		}
		delete(ephemerals, id)
	}
	for id, a := range s.keys.Snapshot().All() {
		all.Add(hash(tagKey, appendKey(nil, id, a)))
		use(a.client, 0, keyBytes(id, a))
		holders[keyOwner{id.principal, a.client}]++
	}
	for path, q := range s.quotas.Snapshot().All() {
		all.Add(hash(tagQuota, appendQuota(nil, path, q)))
		if !s.isPrefixQuotaKey(path) {
			auditExists(t, s, path)
		}
	}
	auditPrefixes(t, s)
	for record := range s.memberRecords() {
		all.Add(hash(tagMembers, record))
	}
	for x := range s.access.Accounts() {
		all.Add(hash(tagAccount, x.record()))
	}
	for x := range s.access.Rules() {
		all.Add(hash(tagRule, x.record()))
	}
	for dir, x := range s.terms.Snapshot().All() {
		all.Add(hash(tagTerm, appendTerm(nil, dir, x)))
		auditExists(t, s, dir)
	}
	if have := maps.Collect(s.clients.Snapshot().All()); !maps.Equal(have, clients) {
		t.Errorf("stored usage by client = %v, want the recount %v", have, clients)
	}
	if have := maps.Collect(s.keyCounts.Snapshot().All()); !maps.Equal(have, holders) {
		t.Errorf("stored key counts = %v, want the recount %v", have, holders)
	}
	if packed != s.nodes.packed {
		t.Errorf("the store counts %d packed nodes, want the recount %d", s.nodes.packed, packed)
	}
	if size := data + kept + texts; size != s.dataBytes+s.pathBytes+s.answerBytes+s.textBytes {
		t.Errorf("the counted bytes differ from the recount %d", size)
	}
	if recount.nodeMemory != s.nodeMemory {
		t.Errorf("the nodes count as %d bytes, want the recount %d", s.nodeMemory, recount.nodeMemory)
	}
	if all != s.sum || kept != s.answerBytes || kinds != s.kinds || data != s.dataBytes || seen != s.nodes.Len() || len(ephemerals) != 0 {
		t.Errorf("sum %x is %x; kept %d is %d; kinds %v are %v; data %d is %d; nodes %d are %d; orphans %v",
			s.sum, all, s.answerBytes, kept, s.kinds, kinds, s.dataBytes, data, s.nodes.Len(), seen, ephemerals)
	}
}

func auditExists(t *testing.T, s *state, path string) {
	if _, ok := s.nodes.Get(path); !ok {
		t.Errorf("something hangs on %q, which doesn't exist", path)
	}
}

// auditDir compares what a dir stores about its descendants with the actual descendants.
func auditDir(t *testing.T, s *state, p treeNode) {
	var nodes, bytes int64
	for q := range s.postorder(p.path, p.node) {
		nodes++
		bytes += int64(q.node.dataLen)
	}
	if haveNodes, haveBytes := p.node.subtreeSize(); nodes != haveNodes || bytes != haveBytes {
		t.Errorf("subtreeSize() of %s = %d, %d; want the recount %d, %d", p.path, haveNodes, haveBytes, nodes, bytes)
	}
	var names []string
	if d := p.node.dir(); d != nil {
		for name := range d.names.After("") {
			if c, _ := s.nodes.Get(op.Join(p.path, name)); c.numbered {
				names = append(names, name)
			}
		}
	}
	var have []string
	for sn := range s.Order(p.path) {
		have = append(have, sn.Name)
	}
	number := func(a, b string) int { return strings.Compare(a[len(a)-digits:], b[len(b)-digits:]) }
	slices.SortFunc(names, number)
	if !slices.Equal(have, names) {
		t.Errorf("%s has the sequence nodes %v, not %v", p.path, have, names)
	}
	auditDue(t, s, p)
}

// auditPacked checks that each child is either packed or in the table, and returns the number of packed ones.
func auditPacked(t *testing.T, s *state, p treeNode) (packed int) {
	if p.node.dir() == nil {
		return 0
	}
	var nameBytes int64
	for name, value := range p.node.dir().names.All() {
		nameBytes += int64(len(name))
		path := op.Join(p.path, name)
		if _, inTable := s.nodes.table.Get(path); inTable == (value != "") {
			t.Errorf("%s has the value %q, and is in the table: %t; want exactly one of both", path, value, inTable)
		}
		if value != "" {
			packed++
		}
	}
	if have := s.ChildNameBytes(p.path); have != nameBytes {
		t.Errorf("ChildNameBytes(%s) = %d, want the recount %d", p.path, have, nameBytes)
	}
	if have := p.node.dir().packed; have != packed {
		t.Errorf("%s counts %d packed children, want the recount %d", p.path, have, packed)
	}
	return packed
}

func auditDue(t *testing.T, s *state, p treeNode) {
	n := p.node
	reapable := (n.kind == op.Container || n.kind == op.TTL) && n.children() == 0 && !s.keptForQuota(p.path) && !s.awaitsChild(n)
	listed := 0
	for _, set := range [...]bool{s.due.Has(dueFor(p)), s.calendarDue.Has(dueFor(p)), s.neverUsed.Has(dueFor(p)), s.leftovers.Has(dueFor(p))} {
		if set {
			listed++
		}
	}
	if reapable != (listed == 1) {
		t.Errorf("%s is reapable: %t, and is in %d due sets; want it in exactly one set if and only if it is reapable", p.path, reapable, listed)
	}
}

func dueFor(p treeNode) due {
	age, _, _ := p.node.dueAge()
	return due{age, p.path}
}
