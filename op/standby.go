package op

import (
	"time"

	"github.com/coord-kv/coord/op/wire"
)

// Replay is the report of the follower of one ZooKeeper server to a standby cluster, with records of that server's log. The state
// machine skips the changes that it has, and stops at a gap or at the limits on one request. The caller must be an administrator.
type Replay struct {
	Server  uint64 // myid
	Source  string // host and directory of the log
	Zxid    Zxid   // the highest one that the follower has found
	Matches bool   // the log has had a record that the cluster has too; otherwise Changes and End have no effect
	Running bool
	Fenced  bool   // the server can't start
	Lags    bool   // the follower reads records faster than it can deliver them
	Final   Zxid   // the attempt to open in which the server was fenced, then found stopped, and then read to the end; or 0
	End     string // why the standby can't go on; or ""
	Changes []Replayed
}

// Replayed is a part of a record of ZooKeeper's log. A record can exceed the limits on one request, so the state counts its parts.
type Replayed struct {
	Zxid Zxid
	Part uint64 // from 0
	Time Time
	// Verb is VerbCreate, VerbSet, VerbSetACL, VerbDelete, VerbOpenSession or VerbCloseSession. The last part of a record has 0.
	Verb Verb

	Session SessionID // that is opened or closed, or owns the new node
	Path    string
	Data    []byte // of a new session, the hash of its password
	ACL     []ACL
	Kind    NodeKind
	TTL     time.Duration // of a node, or the timeout of a session
	Version int32         // of the data or the ACL after the change; with VerbCreate, the parent's count of created children

	// Only the last part has these.
	Checksum  uint64 // of the record
	Digest    uint64 // of ZooKeeper's tree after the record
	HasDigest bool
}

// OpenStandby begins an attempt to open a standby cluster, or prolongs it. The cluster opens if a majority of ZooKeeper's voters is
// final within that time. 0 cancels the attempt. The caller must be an administrator.
type OpenStandby struct {
	Within       time.Duration
	IgnoreDigest bool
}

// The states of a standby.
const (
	StandbyFollowing = "following"
	StandbyOpening   = "opening"
	StandbyOpen      = "open"
	StandbyEnded     = "ended"
)

// The results of comparing the tree with ZooKeeper's digest.
const (
	DigestUnknown = "unknown"
	DigestMatches = "matches"
	DigestDiffers = "differs"
)

// Standby describes a cluster that replays the log of a ZooKeeper ensemble.
type Standby struct {
	State   string          `json:"state" enum:"following,opening,open,ended"`
	Problem string          `json:"problem,omitempty" doc:"why the standby has ended, or can't open whatever its digest is"`
	Zxid    Zxid            `json:"zxid" doc:"of the last record of ZooKeeper that the cluster has"`
	Time    Time            `json:"time" doc:"when ZooKeeper wrote that record"`
	Behind  uint64          `json:"behind" doc:"number of later records that followers have found"`
	Digest  string          `json:"digest" enum:"unknown,matches,differs" doc:"how the tree compares with ZooKeeper's digest"`
	Needed  int             `json:"needed" doc:"number of servers that must stop before the cluster opens"`
	Servers []StandbyServer `json:"servers" doc:"ZooKeeper's voters"`

	Checksum uint64 `json:"checksum" doc:"of the last record"`
	Parts    uint64 `json:"parts" doc:"number of changes of the next record that the cluster has"`
	Attempt  Zxid   `json:"attempt" doc:"the zxid at which the current or successful attempt to open began, or 0"`
	Floor    Zxid   `json:"floor" doc:"the first zxid of this cluster"`
	AsOf     Zxid   `json:"as_of" doc:"the zxid of this cluster that the description reflects"`
}

// The states of a server of ZooKeeper.
const (
	ServerUnfollowed = "not followed"
	ServerUnmatched  = "not matched"
	ServerUnproven   = "never seen running"
	ServerRunning    = "running"
	ServerStopped    = "stopped"
	ServerFinal      = "final"
)

// StandbyServer is a voter of ZooKeeper, as its follower has last reported it.
type StandbyServer struct {
	ID     uint64 `json:"id" doc:"its myid; 0 without an ensemble"`
	State  string `json:"state" enum:"not followed,not matched,never seen running,running,stopped,final" doc:"only the last three count for the opening"`
	Source string `json:"source,omitempty" doc:"host and directory of its log"`
	Zxid   Zxid   `json:"zxid" doc:"the highest one in its log"`
	Fenced bool   `json:"fenced" doc:"a file in its directory may keep it from starting"`
}

// Counts reports whether the server can be part of the majority that opens the cluster.
func (s StandbyServer) Counts() bool {
	return s.State == ServerRunning || s.State == ServerStopped || s.State == ServerFinal
}

func (*Replay) Verb() Verb      { return VerbReplay }
func (*OpenStandby) Verb() Verb { return VerbOpenStandby }

func (x *Replay) append(b []byte) []byte {
	b = wire.Uint(wire.String(wire.Uint(b, x.Server), x.Source), uint64(x.Zxid))
	b = wire.Bool(wire.Bool(wire.Bool(wire.Bool(b, x.Matches), x.Running), x.Fenced), x.Lags)
	b = wire.Uint(wire.String(wire.Uint(b, uint64(x.Final)), x.End), uint64(len(x.Changes)))
	for i := range x.Changes {
		b = x.Changes[i].append(b)
	}
	return b
}

func (x *Replay) decode(d *decoder) {
	x.Server = d.Uint()
	x.Source = d.String()
	x.Zxid = Zxid(d.Uint())
	x.Matches = d.Bool()
	x.Running = d.Bool()
	x.Fenced = d.Bool()
	x.Lags = d.Bool()
	x.Final, x.End = Zxid(d.Uint()), d.String()
	x.Changes = make([]Replayed, d.Count(14))
	for i := range x.Changes {
		x.Changes[i].decode(d)
	}
}

func (x *Replayed) append(b []byte) []byte {
	b = append(wire.Int(wire.Uint(wire.Uint(b, uint64(x.Zxid)), x.Part), int64(x.Time)), byte(x.Verb))
	b = AppendACL(wire.Bytes(wire.String(wire.Uint(b, uint64(x.Session)), x.Path), x.Data), x.ACL)
	b = wire.Int(appendMillis(append(b, byte(x.Kind)), x.TTL), int64(x.Version))
	return wire.Bool(wire.Uint(wire.Uint(b, x.Checksum), x.Digest), x.HasDigest)
}

func (x *Replayed) decode(d *decoder) {
	x.Zxid = Zxid(d.Uint())
	x.Part = d.Uint()
	x.Time = Time(d.Int())
	x.Verb = Verb(d.Byte())
	x.Session = SessionID(d.Uint())
	x.Path = d.String()
	x.Data = d.Bytes()
	x.ACL = DecodeACL(&d.Reader)
	x.Kind = NodeKind(d.small(uint8(numNodeKinds), "node kind"))
	x.TTL = d.millis()
	x.Version = d.Int32()
	x.Checksum = d.Uint()
	x.Digest = d.Uint()
	x.HasDigest = d.Bool()
}

func (x *OpenStandby) append(b []byte) []byte {
	return wire.Bool(appendMillis(b, x.Within), x.IgnoreDigest)
}
func (x *OpenStandby) decode(d *decoder) { x.Within, x.IgnoreDigest = d.millis(), d.Bool() }
