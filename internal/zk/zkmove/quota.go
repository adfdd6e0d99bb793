package zkmove

import (
	"cmp"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// parseQuota returns the quota in the data of a [jute.QuotaNode]. Without hard, a hard limit becomes soft unless there is a soft one.
func parseQuota(data []byte, hard bool) op.Quota {
	q := jute.ParseQuota(data)
	if hard {
		return q
	}
	return op.Quota{SoftCount: cmp.Or(q.SoftCount, q.HardCount), SoftBytes: cmp.Or(q.SoftBytes, q.HardBytes)}
}
