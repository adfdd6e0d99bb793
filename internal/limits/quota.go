package limits

import "github.com/coord-kv/coord/op"

// QuotaState says how much of a quota is used. It is only shown to people.
type QuotaState int

// The states, from the best to the worst.
const (
	QuotaOK QuotaState = iota
	AboveSoft
	NearlyFull
	Full
	AboveHard
)

func (s QuotaState) String() string {
	return [...]string{"ok", "above a soft limit", "nearly full", "full", "above a hard limit"}[s]
}

// StateOf returns the state of a quota whose subtree has that many nodes and bytes.
func StateOf(q op.Quota, nodes, bytes int64) QuotaState {
	switch {
	case above(nodes, q.HardCount), above(bytes, q.HardBytes):
		return AboveHard
	case above(nodes+1, q.HardCount), bytesFull(nodes, bytes, q.HardBytes):
		return Full
	case near(nodes, q.HardCount), near(bytes, q.HardBytes):
		return NearlyFull
	case above(nodes, q.SoftCount), above(bytes, q.SoftBytes):
		return AboveSoft
	}
	return QuotaOK
}

func above(used, limit int64) bool { return limit > 0 && used > limit }

func near(used, limit int64) bool { return limit > 0 && used >= limit-limit/10 }

// bytesFull reports whether a limit of bytes refuses a usual value. Values rarely add up to exactly
// the limit. The average counts only near the limit, because one large value can distort it.
func bytesFull(nodes, bytes, limit int64) bool {
	const smallValue = 100

	free, average := limit-bytes, bytes/max(nodes-1, 1)
	return near(bytes, limit) && free < max(average, smallValue)
}
