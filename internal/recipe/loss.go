package recipe

// Kind says what a session holds, in the log and the statistics of losses.
type Kind string

// The kinds.
const (
	KindLock         Kind = "lock" // also a reader's lock, or a semaphore's slot
	KindTerm         Kind = "term"
	KindMembership   Kind = "membership"
	KindRegistration Kind = "registration"
	KindItem         Kind = "item"
	KindRun          Kind = "run"
	KindBarrier      Kind = "barrier"
)

// Kinds has every Kind.
var Kinds = [...]Kind{KindLock, KindTerm, KindMembership, KindRegistration, KindItem, KindRun, KindBarrier}

// LossReporter is a Conn that logs and counts losses.
type LossReporter interface {
	// Holding records that the session holds something until end is called: with the reason of its
	// loss, or with nil if it was given up. Only the first call counts, and none after the
	// session's end, which reports all that it held at once.
	Holding(kind Kind, name string) (end func(lost error))
}
