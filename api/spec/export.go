package spec

import "github.com/coord-kv/coord/internal/history"

// ExportSubtree downloads a subtree as a file.
var ExportSubtree = newRoute[Export, None](Info{
	Method: "GET", Path: "/v1/export/{path}", ID: "exportSubtree", Group: "nodes", Headers: Reading,
	Summary: "Download a subtree as a file",
	Detail: "The file has the data, access control lists and quotas of one state, without ephemeral nodes. `coord import` applies it. " +
		"If the caller may not read all of the subtree, the error is `denied`.",
	Answer: "The file, as a stream.", Formats: []string{"application/json", "application/yaml"},
})

// Export has the parameters of ExportSubtree.
type Export struct {
	NodePath
	Format string `json:"format" enum:"json,yaml" doc:"json (the default) or yaml"`
	At     string `json:"at" doc:"export the subtree as it was at this zxid or RFC 3339 time; Coord-Zxid is that of the state"`

	Deleted    string `json:"deleted" doc:"only the nodes that were deleted at this zxid, or in a range such as 40-45 by the caller of its last request; each as it was before"`
	ForRestore bool   `json:"for_restore" doc:"add the next sequence number of each directory, and write the delays of queues with the time that is left"`
	ZooKeeper  bool   `json:"zookeeper" doc:"mark the containers and ACLs of ZooKeeper's clients, so that they behave the same after an import; coord export does"`

	PrefixQuotas bool `json:"prefix_quotas" doc:"add the quotas of the prefixes in the subtree, if the caller is an administrator and the state is the current one; coord export asks for them"`
}

// Check reports an unknown format or an invalid moment.
func (e *Export) Check(fault func(name, reason string)) {
	if e.Format != "" && e.Format != "json" && e.Format != "yaml" {
		fault("format", "must be json or yaml")
	}
	if e.At != "" {
		checkMoment("at", e.At, fault)
	}
	if _, _, ok := history.ParseRange(e.Deleted); e.Deleted != "" && (!ok || e.At != "") {
		fault("deleted", "must be a zxid or a range such as 40-45, and can't be combined with at")
	}
}
