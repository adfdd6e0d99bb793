package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coord-kv/coord/watch"
)

// Profile has the parameters of a run. All of them follow from the seed.
type Profile struct {
	Seed    uint64
	Members int
	Clients int
	Active  time.Duration // phase with clients and faults

	Tick            time.Duration
	ElectionTicks   int
	RequestTimeout  time.Duration
	SegmentBytes    int64
	CheckpointBytes int          // of log between checkpoints
	History         watch.Limits // limits of the event history
	JournalBytes    int64

	SyncLow, SyncHigh   time.Duration
	DelayLow, DelayHigh time.Duration // range of the latency of a frame
	Duplicates          bool          // a stream that begins again may repeat frames
	FullQueue           float64       // percentage of frames for which the queue of a stream is full
	BreakTransfer       float64       // percentage of pieces of a snapshot after which the transfer breaks
	CrashAtStart        float64       // percentage of starts during which the process ends
	PowerLoss           float64       // percentage of crashes that are power failures
	FaultEvery          time.Duration // average time between faults
	Contenders          int           // clients that acquire locks and are candidates
	Prize               string        // the only lock or election that they use; "" for all
	Guests              int           // clients for which a member acquires a lock
	Workers             int           // clients that use the other recipes
	Providers           int           // clients that register instances of a service
	Configurers         int           // clients that change a configuration
	Flood               bool          // a client sends many writes without waiting
	SlowFaults          bool          // disks and links also become slow, and the cluster is overloaded
	Upgrade             bool          // the members start with an earlier release, and are upgraded one by one
	OneWrongClock       bool          // only the first member's wall clock goes wrong; otherwise that of any member

	Preferred [][]string // lists of preferred leaders, which the members get in turn; may be empty

	MinVoters int           // if not 0, an operator changes the members, and keeps at least so many voters
	Observers int           // learners that join before the clients start
	Distance  time.Duration // additional latency of frames to and from them
}

// spaceMark is the free space below which a member's disk counts as nearly full.
func (p *Profile) spaceMark() int64 { return 8 * p.SegmentBytes }

// preferredBy returns the option preferred-leaders of a member.
func (p *Profile) preferredBy(m *member) []string {
	if len(p.Preferred) == 0 {
		return nil
	}
	return p.Preferred[m.index%len(p.Preferred)]
}

// NewProfile returns the profile of a seed.
func NewProfile(seed uint64) Profile {
	r := rand.New(rand.NewPCG(seed, 0x70726f66))
	p := Profile{
		Seed: seed, Members: []int{1, 3, 3, 3, 5}[r.IntN(5)], Clients: 3 + r.IntN(4), Active: 15 * time.Second,
		Tick: 50 * time.Millisecond, ElectionTicks: 10, RequestTimeout: requestTimeout,
		SegmentBytes: 16 << 10 << r.IntN(4), CheckpointBytes: 4 << 10 << r.IntN(6),
		SyncLow: 100 * time.Microsecond, SyncHigh: time.Duration(1+r.IntN(8)) * time.Millisecond,
		DelayLow: 100 * time.Microsecond, DelayHigh: time.Duration(1+r.IntN(15)) * time.Millisecond,
		Duplicates: r.IntN(2) == 0, BreakTransfer: 10, CrashAtStart: 10, PowerLoss: 50,
		FaultEvery: time.Duration(200+r.IntN(1500)) * time.Millisecond,
	}
	if r.IntN(2) == 0 {
		p.FullQueue = 1
	}
	if r.IntN(2) == 0 {
		p.BreakTransfer = 40
	}
	if r.IntN(2) == 0 {
		p.History = watch.Limits{ChunkBytes: 128 << r.IntN(3), MemoryBytes: 1 << 10, TotalBytes: 2 << 10 << r.IntN(4)}
	}
	p.Contenders = []int{0, 2, 4, 6}[r.IntN(4)]
	if r.IntN(2) == 0 {
		p.Prize = prizes[r.IntN(len(prizes))]
	}
	p.Workers = []int{0, 0, 2, 4}[r.IntN(4)]
	p.Providers = []int{0, 0, 2, 4}[r.IntN(4)]
	p.Configurers = []int{0, 0, 2, 4}[r.IntN(4)]
	p.Flood, p.Upgrade = r.IntN(3) == 0, r.IntN(3) == 0
	p.OneWrongClock = r.IntN(3) > 0
	p.SlowFaults = r.IntN(2) == 0
	p.Guests = []int{0, 2, 3}[r.IntN(3)]
	for range []int{0, 0, 1, 2}[r.IntN(4)] { // two lists differ as while the option is being changed; m6 is seldom a member
		p.Preferred = append(p.Preferred, []string{fmt.Sprint("m", 1+r.IntN(p.Members)), fmt.Sprint("m", 1+r.IntN(6))})
	}
	p.JournalBytes = 16 << 10 << (2 * r.IntN(4))
	return p
}

// Counters say how often something happened that the simulator should test.
type Counters struct {
	Decisions, Leaders, HandOvers, StreamBreaks, Cuts, NotSent, Duplicates                      int
	Ends, PowerLosses, CrashesInWrite, CrashesAtStart, TornTails, DiskErrors                    int
	Checkpoints, Archived, Installs, Histories, TransferBreaks, TransferResumes, Stalls, Pauses int
	Flips, Heals, Attaches                                                                      int
	Retries, Unknown, Promises, Expired, Resumes, HistoryGone, Reads, WatchBatches              int
	Grants, Terms, GaveUp, Orphaned, Stopped, Fenced, Stale, Broken, Sightings                  int
	Pushed, Received, Acked, Added, Begun, Ended, Passed, Opened, Joined, Listed                int
	Registered, Resolved, Configured, RolledBack, TakenUp, Ran, Skipped                         int
	Delayed, Spared, Reaped, Revoked, HangUps, Withdrawn, Adopted, Yielded                      int
	FullDisks, Upgrades, RaisedToFloor, TakeOvers, Superseded, Deadlines, Returned              int
	SlowDisks, StalledDisks, Delays, LostPackets, NarrowLinks, BlockedFrames, Overloads         int
	PastReads, PastGone, JournalFlips, Erased                                                   int
}

// Add adds the counters of another run.
func (c *Counters) Add(o Counters) {
	for i, f := range c.fields() {
		*f += *o.fields()[i]
	}
}

func (c *Counters) fields() []*int {
	return []*int{
		&c.Decisions, &c.Leaders, &c.HandOvers, &c.StreamBreaks, &c.Cuts, &c.NotSent, &c.Duplicates,
		&c.Ends, &c.PowerLosses, &c.CrashesInWrite, &c.CrashesAtStart, &c.TornTails, &c.DiskErrors,
		&c.Checkpoints, &c.Archived, &c.Installs, &c.Histories, &c.TransferBreaks, &c.TransferResumes, &c.Stalls, &c.Pauses,
		&c.Flips, &c.Heals, &c.Attaches,
		&c.Retries, &c.Unknown, &c.Promises, &c.Expired, &c.Resumes, &c.HistoryGone, &c.Reads, &c.WatchBatches,
		&c.Grants, &c.Terms, &c.GaveUp, &c.Orphaned, &c.Stopped, &c.Fenced, &c.Stale, &c.Broken, &c.Sightings,
		&c.Pushed, &c.Received, &c.Acked, &c.Added, &c.Begun, &c.Ended, &c.Passed, &c.Opened, &c.Joined, &c.Listed,
		&c.Registered, &c.Resolved, &c.Configured, &c.RolledBack, &c.TakenUp, &c.Ran, &c.Skipped,
		&c.Delayed, &c.Spared, &c.Reaped, &c.Revoked, &c.HangUps, &c.Withdrawn, &c.Adopted, &c.Yielded,
		&c.FullDisks, &c.Upgrades, &c.RaisedToFloor, &c.TakeOvers, &c.Superseded, &c.Deadlines, &c.Returned,
		&c.SlowDisks, &c.StalledDisks, &c.Delays, &c.LostPackets, &c.NarrowLinks, &c.BlockedFrames, &c.Overloads,
		&c.PastReads, &c.PastGone, &c.JournalFlips, &c.Erased,
	}
}

// String returns all counters.
func (c Counters) String() string { return fmt.Sprintf("%+v", struct{ C Counters }{c}.C.plain()) }

type plainCounters Counters

func (c Counters) plain() plainCounters { return plainCounters(c) }

// Never returns the positions of the counters that are 0.
func (c Counters) Never() (zero []int) {
	for i, f := range c.fields() {
		if *f == 0 {
			zero = append(zero, i)
		}
	}
	return zero
}
