package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/health/platform"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// Verdict says how a cluster is. Its value is the exit code of coord status.
type Verdict int

// The verdicts.
const (
	Healthy  Verdict = 0
	Unclear  Verdict = 1
	Degraded Verdict = 2
	NoQuorum Verdict = 3
)

func (v Verdict) String() string {
	return [...]string{"healthy", "could not tell", "degraded", "no quorum"}[v]
}

// MarshalText returns String with underscores.
func (v Verdict) MarshalText() ([]byte, error) {
	return []byte(strings.ReplaceAll(v.String(), " ", "_")), nil
}

// UnmarshalText reads what MarshalText returns.
func (v *Verdict) UnmarshalText(text []byte) error {
	for *v = Healthy; *v <= NoQuorum; *v++ {
		if known, _ := v.MarshalText(); string(known) == string(text) {
			return nil
		}
	}
	return fmt.Errorf("there is no verdict %q", text)
}

// Report is the state of a cluster.
type Report struct {
	Status  Verdict  `json:"status" enum:"healthy,could_not_tell,degraded,no_quorum" doc:"the verdict"`
	Member  string   `json:"member,omitempty" doc:"the member that answers"`
	Cluster string   `json:"cluster,omitempty" doc:"the id of the cluster"`
	Leader  string   `json:"leader,omitempty" doc:"the leader, if one is known"`
	Members []Member `json:"members" doc:"the members, as the one that answers sees them"`
	Silent  []Silent `json:"silent,omitempty" doc:"endpoints that don't answer and may belong to any member"`
	Voters  int      `json:"voters" doc:"number of voting members, 0 if unknown"`
	Up      int      `json:"up" doc:"number of voting members that are up"`
	Needed  int      `json:"needed" doc:"number of voting members that a quorum needs"`
	Meaning []string `json:"meaning" doc:"what is wrong and what it means, the worst first"`
	Next    string   `json:"next,omitempty" doc:"what to do"`
	State   State    `json:"state,omitzero" doc:"the replicated state"`

	Findings []Finding         `json:"findings,omitempty" doc:"the problems and notes of all members, the most serious first, with their repairs"`
	Platform platform.Platform `json:"platform,omitzero" doc:"what runs the member that answers"`

	// Unconfirmed is why the member couldn't prove that there is a quorum; "" if it could.
	Unconfirmed string `json:"unconfirmed,omitempty" doc:"why a linearizable read fails, if it does"`
}

// Member is a member, or an endpoint that may belong to any.
type Member struct {
	Name     string `json:"name,omitempty"`
	Endpoint string `json:"endpoint,omitempty"`
	Role     string `json:"role,omitempty" doc:"leader, follower, candidate or learner; only the member itself knows it"`
	Up       bool   `json:"up"`
	Ready    bool   `json:"ready" doc:"it serves requests"`
	State    string `json:"state" doc:"ok, or what is wrong"`
	Code     Code   `json:"code,omitempty" enum:"ok,limited,stale,not_ready,relayed,mute,unasked,down" doc:"the state, for programs; the first four if the member itself answers"`
	Zxid     string `json:"zxid,omitempty"`
	Lag      uint64 `json:"lag" doc:"log entries that it is behind the leader"`
	Version  string `json:"version,omitempty" doc:"the release that it runs"`
	Learner  bool   `json:"learner,omitempty"`
	Replaced bool   `json:"replaced,omitempty" doc:"its successor has joined"`

	Silence *Silent `json:"silence,omitempty" doc:"why its endpoint doesn't answer"`

	Restricted bool   `json:"restricted,omitempty" doc:"the caller is no administrator; only the member itself reports it"`
	Socket     string `json:"admin_socket,omitempty" doc:"the path of its administration socket, while the cluster has no rules"`

	CertificateExpires op.Time `json:"certificate_expires,omitzero" doc:"when its TLS certificate expires; only the member itself reports it"`

	Conditions []op.MemberCondition `json:"conditions,omitempty" doc:"what is wrong or unfinished"`
}

// Answered reports whether the member itself has answered. Otherwise, the fields are what others know about it.
func (m *Member) Answered() bool { return m.Zxid != "" }

// Code is the state of a member.
type Code string

// What a member says about itself.
const (
	OK       Code = "ok"
	Limited  Code = "limited" // it is ready, but refuses some requests
	Stale    Code = "stale"   // it isn't ready, but serves eventual reads
	NotReady Code = "not_ready"
)

// What other members say about it.
const (
	Relayed Code = "relayed" // it has sent them its conditions
	Mute    Code = "mute"    // it is up, but hasn't sent them in time
	Unasked Code = "unasked" // it is up, but they haven't asked it, for example because it has only just come up
	Down    Code = "down"
)

// Silent is an endpoint that doesn't answer.
type Silent struct {
	Endpoint string           `json:"endpoint"`
	Reason   string           `json:"reason"`
	Code     endpoint.Failure `json:"code,omitempty" doc:"the reason, for programs, such as timeout"`
}

// OwnCode returns the code of a member with this status.
func OwnCode(s *op.Status) Code {
	switch {
	case !s.Ready && s.Readable:
		return Stale
	case !s.Ready:
		return NotReady
	case s.Reason != "":
		return Limited
	}
	return OK
}

// OwnState returns what a member says about itself, for its State.
func OwnState(ready bool, reason string, readOnly, hasLeader bool) string {
	switch {
	case !ready:
		return "not ready: " + cmp.Or(reason, "not caught up yet")
	case reason != "":
		return reason
	case readOnly:
		return "writes are refused"
	case !hasLeader:
		return "knows no leader"
	}
	return "ok"
}
