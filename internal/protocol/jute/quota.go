package jute

import (
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/op"
)

// QuotaDir is the directory in which ZooKeeper keeps quotas.
const QuotaDir = "/zookeeper/quota"

const limitsName = "/zookeeper_limits"

// QuotaNode returns the node whose data is the quota of a path.
func QuotaNode(path string) string { return QuotaDir + path + limitsName }

// QuotaPath is the opposite of QuotaNode. It returns false for other nodes.
func QuotaPath(node string) (path string, ok bool) {
	rest, below := strings.CutPrefix(node, QuotaDir)
	path, named := strings.CutSuffix(rest, limitsName)
	return path, below && named && strings.HasPrefix(path, "/")
}

var quotaLimit = lazy.Regexp(`(\w+)=(\d+)`) // -1 means no limit

// ParseQuota returns the quota in the data of such a node.
func ParseQuota(data []byte) op.Quota {
	limits := map[string]int64{}
	for _, m := range quotaLimit().FindAllSubmatch(data, -1) {
		n, _ := strconv.ParseInt(string(m[2]), 10, 64)
		limits[string(m[1])] = max(n, 1) // in coord, 0 means no limit
	}
	return op.Quota{SoftCount: limits["count"], SoftBytes: limits["bytes"], HardCount: limits["countHardLimit"], HardBytes: limits["byteHardLimit"]}
}
