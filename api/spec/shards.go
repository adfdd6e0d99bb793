package spec

import "github.com/coord-kv/coord/op"

// The routes of shards.
var (
	ListShards = newRoute[Page, ShardSets](Info{
		Method: "GET", Path: "/v1/shards", ID: "listShards", Headers: Reading,
		Summary: "List the sets of shards", Answer: "One page.",
	})
	GetShards = newRoute[PollNamed, Shards](Info{
		Method: "GET", Path: "/v1/shards/{id}", ID: "getShards", Headers: Reading,
		Summary: "Show the workers and the owner of each shard, or wait until they change",
		Detail: "The shard of a key is its CRC-32 (IEEE) modulo `count`. A set that doesn't exist has the count 0, " +
			"so a router can start before the first worker.",
		Answer: "The whole table.",
	})
	DeleteShards = newRoute[Named, DeletedName](Info{
		Method: "DELETE", Path: "/v1/shards/{id}", ID: "deleteShards", Headers: WritingOnce,
		Summary: "Delete a set of shards, so that it can get another count",
		Detail:  "The error is `not_empty` while the set has a worker, or an owner that is still stopping.",
		Answer:  "The set is deleted.",
	})
)

// ShardSets is a page of sets of shards.
type ShardSets struct {
	Sets []ShardSet `json:"sets"`
	Next string     `json:"next,omitempty" doc:"there may be more sets: send this as after"`
	Omitted
}

// ShardSet is a set of shards in a listing.
type ShardSet struct {
	Name    string `json:"name"`
	Count   int    `json:"count" doc:"number of shards"`
	Workers int    `json:"workers" doc:"number of workers"`
	Unowned int    `json:"unowned" doc:"number of shards without an owner"`
}

// Shards is the table of a set of shards.
type Shards struct {
	Name    string        `json:"name"`
	Count   int           `json:"count" doc:"number of shards; 0 if the set doesn't exist"`
	Workers []ShardWorker `json:"workers" doc:"by id; a worker that is leaving isn't listed, but may still own shards"`
	Owners  []*ShardOwner `json:"owners" doc:"one entry for each shard, from shard 0; null if it has no owner"`
	Next    op.Zxid       `json:"next" doc:"send this as since to wait for a change"`
}

// ShardWorker is a worker that takes shards.
type ShardWorker struct {
	ID     string `json:"id"`
	Value  string `json:"value"`
	Shards int    `json:"shards" doc:"number of shards that it owns"`
}

// ShardOwner is the owner of a shard.
type ShardOwner struct {
	Worker string  `json:"worker"`
	Value  string  `json:"value" doc:"of the worker, such as its address"`
	Token  op.Zxid `json:"token" doc:"the fencing token, which is higher for each new owner"`
	Since  op.Time `json:"since"`
}
