package spec

import "github.com/coord-kv/coord/op"

// The routes of counters.
var (
	ListCounters = newRoute[Page, Counters](Info{
		Method: "GET", Path: "/v1/counters", ID: "listCounters", Headers: Reading,
		Summary: "List the names of the counters", Answer: "One page.",
	})
	ReadCounter = newRoute[PollNamed, Counter](Info{
		Method: "GET", Path: "/v1/counters/{id}", ID: "readCounter", Headers: Reading,
		Summary: "Read a counter, or wait until it changes", Detail: "A counter that nobody has changed is 0.",
		Answer: "The value.",
	})
	AddToCounter = newRoute[Addition, Counter](Info{
		Method: "POST", Path: "/v1/counters/{id}", ID: "addToCounter", Headers: WritingOnce,
		Summary: "Add to a counter",
		Detail: "Each addition takes effect once. To repeat a request safely, give it an `Idempotency-Key`. If the result would be " +
			"out of bounds, the error is `precondition_failed`.",
		Answer: "The new value.",
	})
	SetCounter = newRoute[CounterValue, Counter](Info{
		Method: "PUT", Path: "/v1/counters/{id}", ID: "setCounter", Headers: WritingOnce,
		Summary: "Set a counter", Answer: "The new value.",
	})
	DeleteCounter = newRoute[Named, DeletedName](Info{
		Method: "DELETE", Path: "/v1/counters/{id}", ID: "deleteCounter", Headers: WritingOnce,
		Summary: "Delete a counter, which makes it 0", Answer: "It is deleted.",
	})
)

// Counters is a page of names.
type Counters struct {
	Names []string `json:"counters"`
	Next  string   `json:"next,omitempty"`
	Omitted
}

// PollNamed has the parameters of a request that reads something, or waits for a change of it.
type PollNamed struct {
	Named
	Poll
}

// Addition has the parameters of AddToCounter.
type Addition struct {
	Named
	Add int64 `json:"add" required:"true" min:"-18014398509481982" max:"18014398509481982" doc:"the number to add, which may be negative"`
	Bounds
}

// Bounds are the values that an addition may lead to.
type Bounds struct {
	Min *int64 `json:"min" min:"-9007199254740991" max:"9007199254740991" doc:"the lowest value that the addition may lead to"`
	Max *int64 `json:"max" min:"-9007199254740991" max:"9007199254740991" doc:"the highest value that the addition may lead to"`
}

// CounterValue has the parameters of SetCounter.
type CounterValue struct {
	Named
	Value int64 `json:"value" required:"true" min:"-9007199254740991" max:"9007199254740991" doc:"the new value"`
}

// Counter is the value of a counter.
type Counter struct {
	Counter string   `json:"counter"`
	Value   int64    `json:"value" min:"-9007199254740991" max:"9007199254740991"`
	Next    *op.Zxid `json:"next,omitempty" doc:"of a read: send this as since to wait for a change"`
}
