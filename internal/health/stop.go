package health

// StopRequest asks whether a member may stop now.
type StopRequest struct {
	Force   bool `json:"force,omitempty" doc:"permit the stop in any case; for 5 minutes, requests with pre_stop are then permitted too"`
	PreStop bool `json:"pre_stop,omitempty" doc:"the caller is the preStop hook of a pod, which stops in any case"`
}

// StopVerdict says whether a member may stop now.
type StopVerdict struct {
	Member      string `json:"member" doc:"the member that answers"`
	MayStop     bool   `json:"may_stop" doc:"the member may stop now"`
	Cause       string `json:"cause,omitempty" enum:"others_ready,only_voter,no_vote,not_serving,shutdown,forced,lost_files,next_start,turn_taken,unavailable,members_changing" doc:"the reason, for programs; the first six permit the stop"`
	Reason      string `json:"reason" doc:"why it may stop, or what it waits for; for people"`
	Outage      bool   `json:"outage,omitempty" doc:"it may stop, but the cluster may be unavailable until it is back"`
	AllStopping bool   `json:"all_stopping,omitempty" doc:"it may not, but every voter that is up wants to stop too"`
	Hint        string `json:"hint,omitempty" doc:"how to override a refusal"`
}
