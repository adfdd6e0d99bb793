package spec

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/op"
)

// The routes of jobs that run once in a period.
var (
	ListOnce = newRoute[Page, OnceNames](Info{
		Method: "GET", Path: "/v1/once", ID: "listOnce", Headers: Reading,
		Summary: "List the jobs that run once in a period", Answer: "One page.",
	})
	ReadOnce = newRoute[Named, Once](Info{
		Method: "GET", Path: "/v1/once/{id}", ID: "readOnce", Headers: Reading,
		Summary: "Show whether a job is running, and its last run", Answer: "The job as it is now.",
	})
	BeginOnce = newRoute[Begin, Begun](Info{
		Method: "POST", Path: "/v1/once/{id}", ID: "beginOnce", Headers: InSession,
		Summary: "Begin a run, unless the job has run in this period",
		Detail: "A client that gets 201 runs the job, and then sends `end` or `fail`. Without `Coord-Session`, a lease is made for the " +
			"run. It ends after `ttl`, unless it is kept alive at `renew`. If the session ends first, the next client that asks runs the job. " +
			"Any other client gets 409: `not_due` or `already_running` if there is nothing to do, and `overdue` if an earlier run may hang.",
		Status: 201, Answer: "The client runs the job. Its token is higher than that of any earlier run.",
	})
	EndOnce = newRoute[OnceResult, OnceFinished](Info{
		Method: "POST", Path: "/v1/once/{id}/end", ID: "endOnce", Headers: releasing, ManualKey: true,
		Summary: "End the run of the session: the job has run in this period",
		Detail:  "This also ends a lease that was made for the run. If the session doesn't run the job, the error is `not_holder`.",
		Answer:  "The result is recorded.",
	})
	FailOnce = newRoute[OnceResult, OnceFinished](Info{
		Method: "POST", Path: "/v1/once/{id}/fail", ID: "failOnce", Headers: releasing, ManualKey: true,
		Summary: "End the run of the session as failed, so that the next client that asks runs the job",
		Answer:  "The result is recorded.",
	})
)

// OnceNames is a page of jobs.
type OnceNames struct {
	Names []string `json:"once"`
	Next  string   `json:"next,omitempty"`
	Omitted
	Details []Once `json:"details,omitempty" doc:"the state of these jobs; one whose nodes are damaged or unreadable is left out"`
}

// Begin has the parameters of BeginOnce.
type Begin struct {
	Named
	Every      time.Duration `json:"every" required:"true" doc:"interval of the job's schedule, such as 24h; for an uneven schedule, its shortest gap"`
	Owner      string        `json:"owner" doc:"who runs the job, for the record (default: the session's ID)"`
	AtMostOnce bool          `json:"at_most_once" doc:"don't repeat a run of this period whose session has ended"`
	TTL        time.Duration `json:"ttl" doc:"timeout of the session that is made if the request has none (default: 15s)"`
}

// OnceResult has the parameters of EndOnce and FailOnce.
type OnceResult struct {
	Named
	Status string  `json:"status" max:"512" doc:"the result, for the record"`
	Token  op.Zxid `json:"token" doc:"only the run with this token"`
}

// Check reports a status that is too long.
func (o *OnceResult) Check(fault func(name, reason string)) {
	if len(o.Status) > once.MaxStatus {
		fault("status", fmt.Sprintf("has more than %d bytes", once.MaxStatus))
	}
}

// Once is the state of a job.
type Once struct {
	Once  string      `json:"once"`
	State string      `json:"state" enum:"due,running,done,unfinished" doc:"due: the next client that asks runs the job; done: it has run in this period; unfinished: the run in this period was stopped or its session has ended, so the next client runs it again, unless it sets at_most_once"`
	Run   *OnceRun    `json:"run,omitempty" doc:"the run in progress"`
	Last  *OnceRecord `json:"last,omitempty" doc:"the last run that has ended"`
}

// OnceRun is a run in progress.
type OnceRun struct {
	Owner   string       `json:"owner"`
	Token   op.Zxid      `json:"token"`
	Session op.SessionID `json:"session"`
	Since   op.Time      `json:"since"`
	Overdue bool         `json:"overdue,omitempty" doc:"the run has lasted for 23/24 of its interval, so later starts fail"`
}

// OnceRecord is a run that has ended.
type OnceRecord struct {
	Owner  string  `json:"owner"`
	Token  op.Zxid `json:"token"`
	Status string  `json:"status"`
	Failed bool    `json:"failed" doc:"it doesn't count as the run of its period"`
	Began  op.Time `json:"began"`
	Ended  op.Time `json:"ended"`
}

// Begun says that the client runs the job.
type Begun struct {
	Once  string  `json:"once"`
	Begun bool    `json:"begun" enum:"true"`
	Token op.Zxid `json:"token"`
	Owner string  `json:"owner"`
	Lease
}

// OnceFinished confirms the end of a run.
type OnceFinished struct {
	Once   string  `json:"once"`
	Token  op.Zxid `json:"token"`
	Status string  `json:"status"`
	Failed bool    `json:"failed"`
}
