package zkmove

import (
	"cmp"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

const (
	// highestServer is the highest myid whose sessions can be imported. It is the first byte of their ids, and the zxids of the new
	// cluster must fit between those and 2^63.
	highestServer = 126
	// defaultSessionMax is that of the ZooKeeper port, and ZooKeeper's.
	defaultSessionMax = 40 * time.Second
)

// inspection has what a walk through the tree has found.
type inspection struct {
	*job
	kinds     [4]int // nodes of each kind that are imported
	leftOut   int    // ephemeral nodes
	frame     int64  // the limit data_bytes that the nodes and sessions need
	private   bool   // not everybody may read all nodes
	aclUses   []int  // nodes, by index of the ACL
	aclFaults []string
	quotas    []op.Op
}

// inspect leaves out the nodes that have no session, and fills the report. It returns the changes of limits and quotas that the
// state needs.
func (j *job) inspect() []op.Op {
	i := &inspection{job: j, aclUses: make([]int, len(j.acls))}
	for _, acl := range j.acls {
		i.aclFaults = append(i.aclFaults, aclFault(acl.List))
	}
	j.report.Zxid = op.Zxid(j.zxid)
	if uint64(j.zxid)>>56 > highestServer {
		j.report.addf(CannotHold, "a zxid as high as %s", hex(j.zxid))
	}
	j.root.walk(pathBuffer(), i.node)
	if j.NoSessions {
		clear(j.sessions)
	}
	i.checkSessions()
	i.differences()
	limits := i.limits()
	i.access()
	slices.SortFunc(i.quotas, func(a, b op.Op) int { return cmp.Compare(a.(*op.SetQuota).Path, b.(*op.SetQuota).Path) })
	return append(slices.DeleteFunc(i.quotas, func(q op.Op) bool { return j.find([]byte(q.(*op.SetQuota).Path)) == nil }), limits...)
}

// node inspects a node, and reports whether it is imported.
func (i *inspection) node(raw []byte, n *node) bool {
	path, kind := cmp.Or(string(raw), op.Root), i.kind(n)
	refuse := func(what string) { i.report.add(CannotHold, what, fmt.Sprintf("%.200q", path)) }
	if e, ok := errors.AsType[*op.Error](op.CheckPath(path)); ok {
		refuse("nodes of which " + e.Detail)
		return false
	}
	_, alive := i.sessions[n.owner]
	switch builtIn := path == op.Root || path == "/zookeeper" || path == jute.QuotaDir; {
	case kind == op.Ephemeral && len(n.children) > 0, kind != op.Persistent && builtIn:
		refuse("nodes with an owner that they can't have")
	case kind == op.Ephemeral && i.NoSessions:
		i.remove(raw, 0)
		i.leftOut++
		return false
	case kind == op.Ephemeral && !alive:
		i.remove(raw, i.zxid+1) // so that watches of the parent fire
		i.report.add(Warning, "ephemeral nodes whose session has ended are left out", fmt.Sprintf("%.200q", path))
		return false
	}
	if n.creates < 0 {
		refuse("nodes whose sequence counter has overflowed")
	}
	if n.creates == math.MaxInt32 {
		i.report.add(Warning, "these sequence counters have reached 2^31 - 1, where ZooKeeper repeats numbers; coord counts on", fmt.Sprintf("%.200q", path))
	}
	if near(len(n.data), op.MaxDataBytes) || near(len(path), op.MaxPathBytes) || near(op.Depth(path), op.MaxDepth) ||
		(n.acl != unknownACL && near(len(i.acls[n.acl].List), op.MaxACLEntries)) {
		i.report.add(Differs, "these nodes are near a fixed limit: 16 MiB of data, 65,535 bytes or 256 segments of a path, 1,024 entries of an ACL", fmt.Sprintf("%.200q", path))
	}
	i.private = i.private || (n.acl != unknownACL && !op.Permits(i.acls[n.acl].List, nil, op.Read))
	if len(n.data) > op.MaxDataBytes {
		refuse("nodes with more than 16 MiB of data")
	} else {
		i.frame = max(i.frame, int64(len(n.data)))
	}
	if n.acl == unknownACL {
		refuse("nodes whose ACL is neither in the snapshot nor in the logs; set it again")
	} else {
		i.aclUses[n.acl]++
		if fault := i.aclFaults[n.acl]; fault != "" {
			refuse("nodes whose ACL has " + fault)
		}
	}
	if limited, ok := jute.QuotaPath(path); ok {
		i.quotas = append(i.quotas, &op.SetQuota{Path: limited, Quota: parseQuota(n.data, i.HardQuotas)})
	}
	i.kinds[kind]++
	i.report.Nodes++
	return true
}

// near reports whether a size is in the last quarter below a limit.
func near[T int | int64](size, limit T) bool { return size <= limit && size > limit/4*3 }

// aclFault returns what coord can't hold of an ACL, or "".
func aclFault(list []op.ACL) string {
	if len(list) > op.MaxACLEntries {
		return "more than 1,024 entries"
	}
	for _, a := range list {
		if a.Perms&^op.AllPerm != 0 {
			return "permissions other than cdrwa"
		}
		if _, ok := op.ResolveACL([]op.ACL{a}, nil); !ok {
			return "an invalid id, or another scheme than world, digest, ip, sasl and x509"
		}
	}
	return ""
}

func (i *inspection) checkSessions() {
	const leaveOut = "; --no-sessions leaves all sessions out"
	r, limits := &i.report, op.DefaultLimits()
	var longest time.Duration
	var highest int64
	for id, ms := range i.sessions {
		if id <= 0 || id>>56 > highestServer || ms <= 0 {
			r.add(CannotHold, fmt.Sprintf("sessions of a server whose myid is above %d%s", highestServer, leaveOut), hex(id))
		}
		var nodes, bytes int64
		slices.Sort(i.owned[id])
		for _, path := range slices.Compact(i.owned[id]) {
			if n := i.find([]byte(path)); n != nil && n.owner == id {
				nodes, bytes = nodes+1, bytes+int64(len(path))+32 // the size of the event when the session ends
			}
		}
		if nodes > op.MaxChangedNodes || bytes > op.MaxEventBytes {
			r.add(CannotHold, "sessions with more than 262,144 ephemeral nodes, or 32 MiB of their paths"+leaveOut, hex(id))
		} else {
			i.frame = max(i.frame, fsm.DataBytesFor(nodes, bytes))
		}
		timeout := time.Duration(ms) * time.Millisecond
		r.ShortestTimeout = min(cmp.Or(r.ShortestTimeout, timeout), timeout)
		longest = max(longest, timeout)
		highest = max(highest, id)
		r.Sessions++
	}
	ours, err := time.ParseDuration(i.Successor["zk-session-max"])
	if err != nil {
		ours = defaultSessionMax
	}
	kind := Differs
	if i.Successor != nil && longest > ours { // these clients would expire in pauses that they now survive
		kind = CannotServe
	}
	longest = max(longest, i.sessionMax)
	if longest > ours || (i.sessionMax > 0 && longest < ours) {
		r.addf(kind, "ZooKeeper grants session timeouts up to %s, and coord up to %s: set zk-session-max to %[1]s", longest, ours)
	}
	if r.Sessions > 0 && r.ShortestTimeout < limits.SessionMin {
		r.addf(Differs, "session timeouts below %s become that long", limits.SessionMin)
	}
	if op.Zxid(highest) > backup.ZxidAt(time.Now()) {
		r.addf(Differs, "zxids continue above the ids of server %d, which are ahead of coord's clock: later restores need --above", highest>>56)
	}
}

func (i *inspection) differences() {
	r := &i.report
	if i.NoSessions {
		r.addf(Differs, "all sessions end, and with them %s; before coord starts, stop the applications or wait for their longest session timeout",
			phrase.Plural(i.leftOut, "ephemeral node"))
	}
	if n := i.kinds[op.TTL]; n > 0 {
		r.addf(Differs, "the time to live starts again for %s", phrase.Plural(n, "TTL node"))
	}
	if len(i.quotas) > 0 {
		r.addf(Differs, "coord takes over %s, which \"coord quotas\" changes from now on; the nodes below %s have no effect", phrase.Plural(len(i.quotas), "quota"), jute.QuotaDir)
		if !i.HardQuotas {
			r.add(Differs, "hard quotas become soft; if ZooKeeper runs with enforceQuota, give --hard-quotas")
		}
	}
	if i.private {
		r.add(Differs, "exists needs the right to read, as in ZooKeeper since 3.8.4; Curator calls it for the ancestors of a node that it creates")
	}
	r.add(Differs, configPath+" is empty, and reconfig is refused")
}

// limits returns a change of the limits if the data exceeds the defaults.
func (i *inspection) limits() []op.Op {
	const mebibyte = 1 << 20
	if near(i.frame, jute.DefaultMaxFrame) {
		i.report.add(Differs, "the largest node or session is near data_bytes (1 MiB); if your jute.maxbuffer is higher, set that with \"coord limits\"")
	}
	if i.frame <= jute.DefaultMaxFrame {
		return nil
	}
	// The request that writes a node is larger than its data.
	dataBytes := min((i.frame/mebibyte+1)*mebibyte, op.MaxDataBytes)
	i.report.addf(Differs, "large nodes or sessions raise data_bytes to %d; if your jute.maxbuffer is higher, set that with \"coord limits\"", dataBytes)
	return []op.Op{&op.SetLimits{Limits: op.Limits{DataBytes: dataBytes}}}
}

// access reports who can get in.
func (i *inspection) access() {
	r := &i.report
	var readable, writable int
	for index, acl := range i.acls {
		if op.Permits(acl.List, nil, op.Read) {
			readable += i.aclUses[index]
		}
		if op.Permits(acl.List, nil, op.AllPerm&^op.Read) {
			writable += i.aclUses[index]
		}
	}
	r.addf(Access, "the cluster has no rules, so whoever reaches its HTTP port or its ZooKeeper port can read %d and change %d of %s; "+
		"keep --listen on loopback until it has rules", readable, writable, phrase.Plural(r.Nodes, "node"))
	if acl := i.root.acl; acl != unknownACL && op.Permits(i.acls[acl].List, nil, op.Admin) {
		r.add(Access, "the ACL of / lets anybody end sessions and change limits")
	}
	if r.Sessions > 0 {
		r.add(Access, "as on ZooKeeper, anybody can compute the password of an imported session, until its client opens a new one")
	}
	for index, acl := range i.acls {
		if i.Successor != nil && !i.Successor.hasSASL() && i.aclUses[index] > 0 && NamesSASL(acl.List) {
			i.reportMisfits(NoSASL)
		}
		for _, a := range acl.List {
			if i.aclUses[index] > 0 && i.aclFaults[index] == "" && a.Scheme != "world" {
				i.identity(a)
			}
		}
	}
}

func (i *inspection) identity(a op.ACL) {
	i.report.add(Access, "ACLs apply even if ZooKeeper ran with skipACL, and its super user is an ordinary identity")
	text, id := map[string]string{
		"digest": "these digest users keep their passwords",
		"ip":     "ACLs admit these addresses, on all ports",
		"sasl":   "these SASL names need a password in --zk-sasl-users, or --zk-keytab with ZooKeeper's settings in --zk-kerberos-remove-realm, --zk-kerberos-remove-host and --zk-kerberos-rules",
		"x509":   "these certificates need --zk-tls-listen and their CA",
		"user":   "these names stand for accounts of coord",
	}[a.Scheme], a.ID
	if user, hash, _ := strings.Cut(a.ID, ":"); a.Scheme == "digest" {
		id = user
		if len(hash) != base64.StdEncoding.EncodedLen(sha1.Size) {
			text = "these digest users match no password, because their hashes aren't SHA-1"
		}
	}
	if a.Scheme == "sasl" && strings.ContainsAny(id, "/@") {
		text = "these Kerberos names need --zk-keytab, with ZooKeeper's settings in --zk-kerberos-remove-realm, --zk-kerberos-remove-host and --zk-kerberos-rules"
	}
	i.report.add(Access, text, fmt.Sprintf("%.200q", id))
}
