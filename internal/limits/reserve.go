package limits

// Purpose is what a request does. A higher one may use more of a reserve, so that no number of lower ones can keep it from
// succeeding: idle sessions leave room for receipts, and receipts for the grant of a waiter.
type Purpose int

// The purposes.
const (
	Adds     Purpose = iota // is new work
	Inspects                // changes nothing, but may store a response
	Connects                // opens a session
	Receives                // claims an item of a queue, or waits for one
	Finishes                // records the progress of work that was accepted before
	Frees                   // makes the data smaller, or is an operator's step
)

// Share returns how much of a reserve may be in use before requests with this purpose are refused.
func (p Purpose) Share(reserve int64) int64 {
	return reserve * int64(min(p, Finishes)) / int64(Finishes)
}

// AnswerOverhead is the bytes that a stored response counts in addition to its encoding.
const AnswerOverhead = 32

// The smallest reserves.
const (
	LeastBytes = 1 << 20
	LeastKeys  = 1000
)

// Reserve returns the size of the reserve beyond a limit.
func Reserve(limit, least int64) int64 { return max(limit/16, least) }

// Demand is what a request would do to a state.
type Demand struct {
	Purpose Purpose
	Grows   bool // the state would need more memory

	// Only with Connects:
	Client   string // whose share the session would use
	Sessions int64  // that the client has
	Bytes    int64  // of the new session
}
