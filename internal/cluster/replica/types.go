package replica

import "github.com/coord-kv/coord/internal/cluster/replica/core"

// The types of package core that the methods and options of a Replica use.
type (
	Core             = core.Core
	Config           = core.Config
	Start            = core.Start
	Clock            = core.Clock
	Call             = core.Call
	Message          = core.Message
	Published        = core.Published
	Checkpoint       = core.Checkpoint
	ReceivedSnapshot = core.ReceivedSnapshot
)

// The constants of package core that are needed to configure a Replica or to implement its Disk.
const (
	DefaultTick          = core.DefaultTick
	DefaultElectionTicks = core.DefaultElectionTicks
	DefaultRaiseAfter    = core.DefaultRaiseAfter
	CheckpointEvery      = core.CheckpointEvery
	EntryCost            = core.EntryCost
	UnknownSpace         = core.UnknownSpace
)

// ErrNoFiles is the error of Disk.Entries that doesn't end the member.
var ErrNoFiles = core.ErrNoFiles

// ErrOutdated is the error of Disk.WriteCheckpoint after Checkpoint.Outdated was set.
var ErrOutdated = core.ErrOutdated
