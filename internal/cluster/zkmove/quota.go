package zkmove

import (
	"cmp"
	"regexp"
	"strconv"

	"github.com/coord-kv/coord/op"
)

// ZooKeeper keeps the quota of a path P as the data of the node quotaDir + P + limitsName.
const quotaDir, limitsName = "/zookeeper/quota", "/zookeeper_limits"

var quotaLimit = regexp.MustCompile(`(\w+)=(\d+)`) // -1 means no limit

// parseQuota returns the quota in the data of such a node. Without hard, a hard limit becomes soft unless there is a soft one.
func parseQuota(data []byte, hard bool) op.Quota {
	limits := map[string]int64{}
	for _, m := range quotaLimit.FindAllSubmatch(data, -1) {
		n, _ := strconv.ParseInt(string(m[2]), 10, 64)
		limits[string(m[1])] = max(n, 1) // in coord, 0 means no limit
	}
	q := op.Quota{SoftCount: limits["count"], SoftBytes: limits["bytes"], HardCount: limits["countHardLimit"], HardBytes: limits["byteHardLimit"]}
	if hard {
		return q
	}
	return op.Quota{SoftCount: cmp.Or(q.SoftCount, q.HardCount), SoftBytes: cmp.Or(q.SoftBytes, q.HardBytes)}
}
