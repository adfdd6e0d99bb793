package plan

import (
	"errors"
	"fmt"
)

// Action is a kind of step.
type Action uint8

const (
	// These change nothing, and need no ballot.
	Look Action = iota
	CheckMove
	CheckStandby
	CheckBack // of the backup in its input
	GiveLive  // a backup from the running member
	AwaitZooKeeper
	AwaitCoord
	AwaitQuorum // of coord, also in a standby
	AwaitReady  // until ZooKeeper may be stopped

	Prepare // a ballot: the server refuses the steps of lower ones from now on
	Assign  // a plan; Paxos calls this accept

	StopZooKeeper // and fence it
	StopCoord     // and fence it
	StartZooKeeper
	StartCoord
	StartStandby
	Halt // ZooKeeper begins to stop
	Open // the same, and the standby tries to open
	Import
	ImportStandby
	GiveFiles // a backup from the stopped member
	GiveSaved // the backup of the last export
	Export    // of the backup in its input
	Retire    // coord's data is moved away

	actions
)

var actionNames = [actions]string{
	"look", "check-move", "check-standby", "check-back", "give-live", "await-zookeeper", "await-coord", "await-quorum", "await-ready",
	"claim", "assign", "stop-zookeeper", "stop-coord", "start-zookeeper", "start-coord", "start-standby", "halt", "open", "import",
	"import-standby", "give-files", "give-saved", "export", "retire",
}

func (a Action) String() string { return actionNames[a] }

// IsKnown reports whether this release has the action.
func (a Action) IsKnown() bool { return a < actions }

// NeedsBallot reports whether a step reads or changes what another run may change. A server takes one such step at a time.
func (a Action) NeedsBallot() bool { return a >= Prepare }

// Step is what a server is to do.
type Step struct {
	Action Action
	Ballot int  `json:"Turn"`
	Plan   Plan // on which the step was decided, or which Assign writes
}

// Server has the operations of which steps consist. Each is durable when it returns. A service is ZooKeeper or Coord.
type Server interface {
	// Local returns a report without what only a running service can tell, and without Files.
	Local() (Report, error)
	Record() (Record, error)
	Save(Record) error

	Stop(service Side) error // with coord, also the follower
	Start(service Side) error
	Fence(service Side) error
	Unfence(service Side) error
	// Enable lets only this service start at a boot, or both for a standby.
	Enable(Side) error
	Follow() error
	// Enrol gives an empty data directory its origin, and keeps its member from creating a cluster.
	Enrol(origin int64) error

	// Export replaces ZooKeeper's files by those of the input and a fence, saves the input, and returns the zxid of the files.
	Export() (int64, error)
	// DropSaved deletes what Export has saved.
	DropSaved() error
	// Do does what the other actions stand for.
	Do(Action) error
}

// ErrOutdated is the error of a step that comes too late.
var ErrOutdated = errors.New("another run of move.sh has taken over this server")

// Take checks the precondition of a step, and takes it. If the step needs a ballot, the caller must hold the server's lock. Take may be
// cut short after any operation.
func Take(s Step, on Server) error {
	if !s.Action.NeedsBallot() {
		return on.Do(s.Action)
	}
	r, err := on.Record()
	switch {
	case err != nil:
		return err
	case s.Action == Prepare && s.Ballot > r.Ballot:
		r.Ballot = s.Ballot
		return on.Save(r)
	case s.Action == Prepare || s.Ballot != r.Ballot:
		return ErrOutdated
	case s.Action == Assign:
		r.Plan = s.Plan
		r.Moved = r.Moved || s.Plan.Side != ZooKeeper
		return on.Save(r)
	case s.Plan != r.Plan:
		return ErrOutdated
	}
	t := &taker{on: on, record: r}
	t.take(s.Action)
	return t.err
}

// taker skips all operations after the first one that fails.
type taker struct {
	on     Server
	record Record
	err    error
}

func (t *taker) take(a Action) {
	p := t.record.Plan
	switch a {
	case StopZooKeeper:
		t.freeze(ZooKeeper)
	case StopCoord:
		t.freeze(Coord)
	case StartZooKeeper:
		t.freeze(Coord)
		t.require("ZooKeeper's files are from before the way back", func(r *Report) bool { return r.Zxid >= p.Export })
		t.start(ZooKeeper)
	case StartCoord:
		t.freeze(ZooKeeper)
		t.startMember()
		t.dropSaved()
	case StartStandby:
		t.startMember()
		t.run(t.on.Follow)
		t.dropSaved()
	case Import, ImportStandby:
		t.require("coord's data directory isn't empty", func(r *Report) bool { return r.Coord.Frozen() && !r.Occupied })
		t.require("ZooKeeper isn't stopped", func(r *Report) bool { return r.ZooKeeper.Frozen() || a == ImportStandby })
		t.requireMembers()
		t.record.Moved = true
		t.save()
		t.do(a)
		t.require("coord restore has left no data in COORD_DIR: it must be the data-dir of COORD_FILE", func(r *Report) bool { return r.Coord.HasData })
	case GiveFiles:
		t.require("coord isn't stopped", func(r *Report) bool { return r.Coord.Frozen() })
		t.do(a)
	case Export:
		t.run(func() (err error) {
			t.record.Export, err = t.on.Export()
			return err
		})
		t.save()
	case Retire:
		t.require("coord isn't stopped", func(r *Report) bool { return r.Coord.Frozen() })
		t.do(a)
		t.record.Moved = false
		t.save()
	default:
		t.do(a)
	}
}

func (t *taker) run(operation func() error) {
	if t.err == nil {
		t.err = operation()
	}
}

func (t *taker) do(a Action) { t.run(func() error { return t.on.Do(a) }) }

func (t *taker) save() { t.run(func() error { return t.on.Save(t.record) }) }

func (t *taker) require(otherwise string, holds func(*Report) bool) {
	t.run(func() error {
		r, err := t.on.Local()
		if err == nil && !holds(&r) {
			return errors.New(otherwise)
		}
		return err
	})
}

func (t *taker) startMember() {
	p := t.record.Plan
	t.require("COORD_DIR has the data of an earlier move: move these files away", func(r *Report) bool { return !r.predates(p) })
	t.requireMembers()
	t.run(func() error {
		r, err := t.on.Local()
		if err != nil || r.Coord.HasData {
			return err
		}
		return t.on.Enrol(p.Origin)
	})
	t.start(Coord)
}

// requireMembers fails if a member without data wouldn't look for the others.
func (t *taker) requireMembers() {
	want := t.record.Plan.Members
	t.require(fmt.Sprintf("COORD_FILE must pass coord check-config, and its option cluster must list %s", want), func(r *Report) bool { return r.Coord.HasData || r.Members == want })
}

// freeze stops first, because a running ZooKeeper would take its fence for a log.
func (t *taker) freeze(service Side) {
	t.run(func() error { return t.on.Stop(service) })
	t.run(func() error { return t.on.Fence(service) })
	t.require(service.String()+" still runs, although its unit has stopped", func(r *Report) bool { return r.service(service).Frozen() })
}

func (t *taker) start(service Side) {
	t.run(func() error { return t.on.Unfence(service) })
	t.run(func() error { return t.on.Start(service) })
	t.run(func() error { return t.on.Enable(t.record.Plan.Side) })
}

func (t *taker) dropSaved() {
	if t.record.Export != 0 {
		t.record.Export = 0
		t.save()
	}
	t.run(t.on.DropSaved)
}

func (r *Report) service(s Side) *Service {
	if s == ZooKeeper {
		return &r.ZooKeeper
	}
	return &r.Coord
}
