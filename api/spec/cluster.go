package spec

import (
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// The routes of the cluster. The first five answer at any time from what the member knows.
var (
	ShowCluster = newRoute[None, Status](Info{
		Method: "GET", Path: "/v1/cluster", ID: "showCluster", Needs: SignedIn,
		Summary: "Show what this member knows about itself and its cluster", Answer: "The state now.",
	})
	ShowHealth = newRoute[HealthWait, health.Report](Info{
		Method: "GET", Path: "/v1/cluster/health", ID: "showHealth", Needs: SignedIn,
		Summary: "Show whether the cluster works, what is wrong, and what that means",
		Detail: "This is the verdict of `coord status`, from what this member knows, with the conditions of all members. A linearizable read proves that there is a quorum. " +
			"The status of the response is always 200; load balancers need `/readyz`.",
		Answer: "The verdict, and the reasons for it.",
	})
	ShowMembers = newRoute[None, Members](Info{
		Method: "GET", Path: "/v1/cluster/members", ID: "showMembers", Needs: SignedIn,
		Summary: "Show the members, as this one sees them", Answer: "The state now.",
	})
	ShowLeader = newRoute[None, LeaderStatus](Info{
		Method: "GET", Path: "/v1/cluster/leader", ID: "showLeader", Needs: SignedIn,
		Summary: "Show the leader", Answer: "The leader, as far as this member knows.",
	})
	ShowSettings = newRoute[None, Settings](Info{
		Method: "GET", Path: "/v1/cluster/config", ID: "showSettings", Needs: AdministratorIfRules,
		Summary: "Show how this member is configured",
		Detail: "The options of `coord serve` that are in effect. Members may differ in them. What is the same on all members is at " +
			"`/v1/cluster/limits`.",
		Answer: "All options.",
	})
	RaiseLevel = newRoute[None, Raised](Info{
		Method: "POST", Path: "/v1/cluster/level", ID: "raiseLevel", Needs: AdministratorIfRules, Headers: Headers{Repeatable: true},
		Summary: "Upgrade the state to the newest version",
		Detail: "The state has a version of its own. It rises automatically when all members have run the new release for " +
			"`raise-state-version-after` (24 h unless configured otherwise), or at once by this request. **Afterwards the old release can't start " +
			"any more.** If a member that is up runs an older release, the request fails with `precondition_failed`. It needs the " +
			"permission to administer the root.",
		Answer: "The state has the newest version that the member supports.",
	})
	ShowLimits = newRoute[None, Limits](Info{
		Method: "GET", Path: "/v1/cluster/limits", ID: "showLimits", Needs: SignedIn, Headers: Reading,
		Summary: "Show the limits of requests, which are the same on all members", Answer: "All limits.",
	})
	SetLimits = newRoute[Limits, Limits](Info{
		Method: "PUT", Path: "/v1/cluster/limits", ID: "setLimits", Needs: AdministratorIfRules,
		Headers: Headers{Request: []string{"inSession", "sessionSecret", "idempotencyKey"}},
		Summary: "Set limits",
		Detail: "The others stay as they are. What exceeds a new limit already isn't affected. This needs the permission to administer " +
			"the root.",
		Answer: "All limits, as they are now.",
	})
	ListQuotas = newRoute[None, Quotas](Info{
		Method: "GET", Path: "/v1/quotas", ID: "listQuotas", Headers: Reading,
		Summary: "List the quotas, and how much of each is used", Answer: "The quotas of nodes and prefixes that the caller may read, by path.",
	})
	PutPrefixQuota = newRoute[QuotaWrite, QuotaAnswer](Info{
		Method: "PUT", Path: prefixQuotaPattern, ID: "putPrefixQuota", Needs: AdministratorIfRules, Headers: administering,
		Summary: "Set the quota of all recipes whose paths begin with a prefix, such as /queues/shop-",
		Detail:  "The body is a quota as JSON. A missing field means no limit. This needs the permission to administer the root.",
		Answer:  "The quota.",
	})
	DeletePrefixQuota = newRoute[NodePath, QuotaAnswer](Info{
		Method: "DELETE", Path: prefixQuotaPattern, ID: "deletePrefixQuota", Needs: AdministratorIfRules, Headers: administering,
		Summary: "Remove the quota of a prefix", Answer: "The prefix has no quota.",
	})
	WhoAmI = newRoute[None, Caller](Info{
		Method: "GET", Path: "/v1/whoami", ID: "whoami", Needs: Public, Headers: InSession,
		Summary: "Show the identities that the caller has proven, and what it may use", Answer: "The identities and their rights.",
	})
)

// None is for requests without parameters, and for responses that aren't JSON.
type None struct{}

// HealthWait has the parameter of ShowHealth.
type HealthWait struct {
	Wait time.Duration `json:"wait" doc:"maximum time to wait for the proof of a quorum (default: 3s)"`
}

// Status is what a member knows about itself and its cluster.
type Status struct {
	Cluster string `json:"cluster" doc:"ID of the cluster"`
	Member  string `json:"member" doc:"ID of this member"`
	Name    string `json:"name"`
	Boot    uint64 `json:"boot" doc:"how often this member has started"`

	Networked bool `json:"networked,omitempty" doc:"it listens for clients on an address other than loopback"`

	Ready  bool        `json:"ready" doc:"it serves requests"`
	Reason string      `json:"reason,omitempty" doc:"why it isn't ready, or what is wrong although it is"`
	Code   health.Code `json:"readiness,omitempty" enum:"ok,limited,stale,not_ready" doc:"limited: ready, but refuses some requests; stale: not ready, but serves eventual reads"`

	Conditions []op.MemberCondition `json:"conditions,omitempty" doc:"what is wrong, would stop the next start, or is unfinished"`

	Role    string   `json:"role" enum:"leader,follower,candidate,learner,"`
	Leader  string   `json:"leader" doc:"name of the leader; empty if none is known"`
	Term    uint64   `json:"term"`
	Members []Member `json:"members"`

	Zxid       op.Zxid `json:"zxid"`
	Oldest     op.Zxid `json:"oldest" doc:"watches can continue from here"`
	Committed  uint64  `json:"committed"`
	Applied    uint64  `json:"applied"`
	Last       uint64  `json:"last"`
	StateLevel uint32  `json:"state_level" doc:"version of the state"`
	Digest     string  `json:"digest" doc:"of the state"`

	Upgrade     *Upgrade `json:"upgrade,omitempty" doc:"to a newer version of the state, if the member supports one"`
	MemoryUsed  int64    `json:"memory_used" doc:"estimated size of the state in memory"`
	MemoryLimit int64    `json:"memory_limit" doc:"from this size on, writes are refused unless they delete something; 0 for no limit"`
	OverQuota   int      `json:"over_quota" doc:"number of subtrees above a soft quota"`

	Standby *op.Standby `json:"standby,omitempty" doc:"absent unless the cluster is a standby of ZooKeeper that hasn't opened"`

	CertificateExpires op.Time `json:"certificate_expires,omitzero" doc:"when the TLS certificate or its CA expires; absent without TLS"`

	LogBytes        int64  `json:"log_bytes"`
	CheckpointBytes int64  `json:"checkpoint_bytes"`
	CheckpointIndex uint64 `json:"checkpoint_index"`
	FreeBytes       int64  `json:"free_bytes" doc:"free disk space"`
	ReadOnly        bool   `json:"read_only" doc:"writes are refused because disk or memory is nearly full"`

	Pending       int       `json:"pending" doc:"number of requests in progress"`
	PendingBytes  int64     `json:"pending_bytes"`
	LeaderChanges uint64    `json:"leader_changes"`
	Sessions      int       `json:"sessions"`
	Staleness     *Duration `json:"staleness" schema:"MaybeText" doc:"upper bound of the state's age; null if it is unknown"`
	Uptime        Duration  `json:"uptime"`
}

// Report returns what the status says about the health of the cluster. Version is the release that the member runs.
func (s *Status) Report(version string) *health.Report {
	r := &health.Report{Member: s.Name, Cluster: s.Cluster, Leader: s.Leader, State: health.State{
		Version: s.StateLevel, MemoryUsed: s.MemoryUsed, MemoryLimit: s.MemoryLimit, OverQuota: s.OverQuota, Standby: s.Standby,
	}}
	if u := s.Upgrade; u != nil {
		r.State.Upgrade = &health.Upgrade{Level: u.Level, WaitsFor: u.WaitsFor}
		if u.In != nil {
			r.State.Upgrade.In = u.In.String()
		}
	}
	members := s.Members
	if !slices.ContainsFunc(members, func(m Member) bool { return m.Self }) { // it joins, and doesn't have the data that lists it yet
		members = slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.Name == s.Name })
		members = append(members, Member{Name: s.Name, Self: true, Up: true, Learner: true})
	}
	for _, m := range members {
		one := health.Member{Name: m.Name, Up: m.Up, Lag: m.Lag, Learner: m.Learner, Replaced: m.Replaced}
		if m.Self {
			r.Member = m.Name // differs while it is being replaced
			one.Role = s.Role
			one.Ready = s.Ready
			one.Zxid = fmt.Sprint(s.Zxid)
			one.Version = version
			one.Code = s.Code
			one.CertificateExpires = s.CertificateExpires
			one.Conditions = s.Conditions
			one.State = health.OwnState(s.Ready, s.Reason, s.ReadOnly, s.Leader != "")
		}
		r.Members = append(r.Members, one)
	}
	return r
}

// Upgrade says how the state gets its next version.
type Upgrade struct {
	Level    uint32    `json:"level"`
	In       *Duration `json:"in,omitempty" doc:"time until this happens automatically"`
	WaitsFor []string  `json:"waits_for,omitempty" doc:"members that are down or run an older release"`
}

// Member is a member of the cluster, as another one sees it.
type Member struct {
	ID       string   `json:"id" doc:"empty until the member has joined, or in a new cluster until it has answered"`
	Name     string   `json:"name"`
	PeerAddr string   `json:"peer_addr"`
	Learner  bool     `json:"learner"`
	Replaced bool     `json:"replaced,omitempty" doc:"its successor has joined"`
	Self     bool     `json:"self" doc:"this member answers"`
	Leader   bool     `json:"leader"`
	Level    uint32   `json:"level" doc:"newest version of the state that it supports; 0 if that is unknown"`
	Up       bool     `json:"up" doc:"it is connected"`
	Lag      uint64   `json:"lag" doc:"number of log entries that it is behind; only the leader knows it"`
	RTT      Duration `json:"rtt"`
}

// LeaderStatus is the leader of the cluster.
type LeaderStatus struct {
	Term uint64 `json:"term"`
	Member
}

// Settings has the options of a member.
type Settings struct {
	Member   string    `json:"member" doc:"name of the member that answers"`
	Settings []Setting `json:"settings"`
}

// Setting is an option of a member.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value" doc:"as in a configuration file, without secrets"`
	From  string `json:"from" doc:"where it is set: file:line, a flag, an environment variable, or default"`
}

// Raised is the state after an upgrade.
type Raised struct {
	StateLevel uint32   `json:"state_level"`
	Down       []string `json:"down" doc:"members that are down; they can only start with the new release"`
}

// Limits has the limits of the state. In a request, 0 leaves a limit as it is.
type Limits struct {
	DataBytes       int64    `json:"data_bytes,omitempty" in:"body" min:"1" doc:"size of one node's data"`
	RequestBytes    int64    `json:"request_bytes,omitempty" in:"body" min:"1" doc:"size of one request"`
	TxnOps          int64    `json:"txn_ops,omitempty" in:"body" min:"1" doc:"operations of one transaction, in all branches"`
	ChangedNodes    int64    `json:"changed_nodes,omitempty" in:"body" min:"1" doc:"nodes that one request creates, changes or deletes"`
	EventBytes      int64    `json:"event_bytes,omitempty" in:"body" min:"1" doc:"size of the events of one request"`
	ReadBytes       int64    `json:"read_bytes,omitempty" in:"body" min:"1" doc:"size of what one transaction reads, if its result is kept for retries"`
	Ephemerals      int64    `json:"ephemerals,omitempty" in:"body" min:"1" doc:"ephemeral nodes of one session"`
	Sessions        int64    `json:"sessions,omitempty" in:"body" min:"1" doc:"sessions and leases that are alive"`
	SeqWindow       int64    `json:"seq_window,omitempty" in:"body" min:"1" doc:"how far the numbers of a session's requests may be ahead of its lowest unanswered one"`
	SessionResults  int64    `json:"session_results,omitempty" in:"body" min:"1" doc:"size of the responses kept for retries of one session"`
	AllResults      int64    `json:"all_results,omitempty" in:"body" min:"1" doc:"size of all responses kept for retries"`
	PrincipalKeys   int64    `json:"principal_keys,omitempty" in:"body" min:"1" doc:"idempotency keys kept for one principal"`
	KeyWindow       Duration `json:"key_window,omitempty" in:"body" doc:"how long an idempotency key is kept"`
	SessionMin      Duration `json:"session_min,omitempty" in:"body" doc:"shortest timeout of a session"`
	SessionMax      Duration `json:"session_max,omitempty" in:"body" doc:"longest timeout of a session"`
	ContainerUnused Duration `json:"container_unused,omitempty" in:"body" doc:"time after which a container that never had a child is deleted"`
	ACLEntries      int64    `json:"acl_entries,omitempty" in:"body" min:"1" doc:"entries of one node's access control list"`
}

// Caller is who sent a request.
type Caller struct {
	Identities []Identity     `json:"identities"`
	Principal  string         `json:"principal" doc:"the owner of the caller's idempotency keys"`
	Session    *op.SessionID  `json:"session" doc:"null if the request acts in none"`
	Rights     []PathRights   `json:"rights,omitzero" doc:"an entry for each rule that names the caller, by path; only / for an administrator, or without rules. Absent while the member loads its data"`
	MoreRights bool           `json:"more_rights,omitempty" doc:"rights has only the first 1,000 entries"`
	Account    *CallerAccount `json:"account,omitempty" doc:"absent without an account, and while the member serves no data"`
}

// CallerAccount has the limits of the caller's account.
type CallerAccount struct {
	Name   string            `json:"name"`
	Rate   int               `json:"rate" doc:"writes a second at each member; 0 for no limit"`
	Limits limits.AccountUse `json:"limits" doc:"its other limits, and its use of them"`
}

// PathRights is what a rule grants the caller. A deeper rule or an ACL can take that away.
type PathRights struct {
	Path   string `json:"path"`
	Perms  string `json:"perms" doc:"letters of cdrwa"`
	Prefix bool   `json:"prefix,omitempty" doc:"it covers all recipes whose paths begin with path"`
}

// Identity is an identity as in an access control list.
type Identity struct {
	Scheme string `json:"scheme"`
	ID     string `json:"id"`
}

const prefixQuotaPattern = "/v1/prefix-quotas/{path}"

// Quotas has the quotas of subtrees and prefixes.
type Quotas struct {
	Quotas []QuotaUse `json:"quotas"`
}

// QuotaUse is a quota, and how much of it is used.
type QuotaUse struct {
	Path     string `json:"path"`
	Quota    Quota  `json:"quota"`
	Nodes    int64  `json:"nodes"`
	Bytes    int64  `json:"bytes"`
	Exceeded bool   `json:"exceeded" doc:"it is above a soft limit, which refuses nothing"`
	State    string `json:"state,omitempty" doc:"for people: ok, above a soft limit, nearly full, full, or above a hard limit"`
	Prefix   bool   `json:"prefix,omitempty" doc:"the quota covers all recipes whose paths begin with its path"`
}
