package spec

import (
	"time"

	"github.com/coord-kv/coord/op"
)

// The routes of a standby cluster.
var (
	ReplayZooKeeper = newRoute[Data, op.Standby](Info{
		Method: "POST", Path: "/v1/cluster/standby", ID: "replayZooKeeper", Needs: Administrator, Headers: Headers{Repeatable: true},
		Summary: "Deliver records of ZooKeeper's log to a standby cluster",
		Detail:  "Only `coord zookeeper follow` of the same release sends this request.",
		Data:    "the follower's report", Answer: "The standby.",
	})
	OpenStandby = newRoute[Opening, op.Standby](Info{
		Method: "PUT", Path: "/v1/cluster/standby", ID: "openStandby", Needs: Administrator, Headers: Headers{Repeatable: true},
		Summary: "Begin or cancel an attempt to open a standby cluster",
		Detail:  "The cluster opens if a majority of ZooKeeper's servers stops and delivers its log in time. `GET /v1/cluster` shows the progress.",
		Answer:  "The standby.", OptionalBody: true,
	})
)

// Opening has the parameters of OpenStandby.
type Opening struct {
	Within       time.Duration `json:"within,omitempty" in:"body" doc:"how long the attempt lasts; without it, the attempt is cancelled"`
	IgnoreDigest bool          `json:"ignore_digest,omitempty" in:"body" doc:"open even if the tree doesn't have ZooKeeper's digest"`
}
