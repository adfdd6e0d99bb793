package spec

import (
	"time"

	"github.com/coord-kv/coord/op"
)

// The routes of queues.
var (
	ListQueues = newRoute[Page, Queues](Info{
		Method: "GET", Path: "/v1/queues", ID: "listQueues", Headers: Reading,
		Summary: "List the names of the queues", Answer: "One page.",
	})
	ReadQueue = newRoute[PollNamed, Queue](Info{
		Method: "GET", Path: "/v1/queues/{id}", ID: "readQueue", Headers: Reading,
		Summary: "Show how much is in a queue, or wait until that changes", Answer: "The queue as it is now.",
	})
	ConfigureQueue = newRoute[QueueLimits, QueueConfig](Info{
		Method: "PUT", Path: "/v1/queues/{id}", ID: "configureQueue", Headers: Writing,
		Summary: "Set the limits of a queue", Detail: "The limits that the request leaves out stay.", Answer: "The new limits.",
	})
	DeleteQueue = newRoute[Named, DeletedName](Info{
		Method: "DELETE", Path: "/v1/queues/{id}", ID: "deleteQueue", Headers: WritingOnce,
		Summary: "Delete a queue with all its items", Answer: "It is deleted.",
	})
	ListItems = newRoute[PageNamed, QueueItems](Info{
		Method: "GET", Path: "/v1/queues/{id}/items", ID: "listItems", Headers: Reading,
		Summary: "List the items of a queue, in the order in which consumers receive them", Answer: "One page.",
	})
	PushItem = newRoute[Push, Pushed](Info{
		Method: "POST", Path: "/v1/queues/{id}/items", ID: "pushItem", Headers: WritingOnce, Data: "the item",
		Summary: "Push an item; this also creates the queue",
		Detail:  "If the queue is full, the error is `quota_exceeded`.",
		Status:  201, Answer: "The item is in the queue.", Location: true,
	})
	ReceiveItem = newRoute[Receive, Received](Info{
		Method: "POST", Path: "/v1/queues/{id}/receive", ID: "receiveItem", Headers: InSession,
		Summary: "Receive the first item",
		Detail: "No other consumer gets the item until it is acknowledged or returned, or the session ends. Without " +
			"`Coord-Session`, a lease is made for the item. It ends after `ttl`, unless it is kept alive at `renew`. " +
			"If no item comes in time, the status is 204.",
		Status: 201, Answer: "The item, and the token of this delivery.",
		Also: Response{Status: 204, Answer: "There is no item, or none has come in time."},
	})
	AckItem = newRoute[Receipt, Settled](Info{
		Method: "DELETE", Path: "/v1/queues/{id}/items/{item}", ID: "ackItem", Headers: WritingOnce,
		Summary: "Acknowledge an item, which deletes it",
		Detail:  "If the token is no longer that of the item's consumer, the error is `not_holder`.",
		Answer:  "The item is deleted.",
	})
	ReturnItem = newRoute[Receipt, Settled](Info{
		Method: "POST", Path: "/v1/queues/{id}/items/{item}/return", ID: "returnItem", Headers: WritingOnce,
		Summary: "Return an item to its old position, at once",
		Detail:  "An item that was received `max_attempts` times is set aside instead.",
		Answer:  "Other consumers can receive the item.",
	})
	ReleaseItem = newRoute[Receipt, Settled](Info{
		Method: "POST", Path: "/v1/queues/{id}/items/{item}/release", ID: "releaseItem", Headers: WritingOnce,
		Summary: "Return an item because its consumer is stopping; the attempt doesn't count",
		Answer:  "Other consumers can receive the item.",
	})
	FailItem = newRoute[Failure, Settled](Info{
		Method: "POST", Path: "/v1/queues/{id}/items/{item}/fail", ID: "failItem", Headers: WritingOnce,
		Summary: "Return an item after a failed attempt, with a delay",
		Detail:  "An item that was received `max_attempts` times is set aside instead.",
		Answer:  "Consumers can receive the item again after the queue's `retry_delay`.",
	})
	CancelItem = newRoute[FailedName, FailedSettled](Info{
		Method: "POST", Path: "/v1/queues/{id}/items/{item}/cancel", ID: "cancelItem", Headers: WritingOnce,
		Summary: "Delete an item that is waiting or delayed",
		Detail:  "If a consumer has the item, the error is `precondition_failed`.",
		Answer:  "The item is deleted.",
	})
	SetItemAside = newRoute[Aside, ItemAside](Info{
		Method: "POST", Path: "/v1/queues/{id}/items/{item}/set-aside", ID: "setItemAside", Headers: WritingOnce,
		Summary: "Move an item to the failed items, even if a consumer has it",
		Detail: "This is force, like breaking a lock: the consumer is told to stop and can't acknowledge the item, but may continue " +
			"for a moment. With `token`, only that delivery is ended. If the item waits again or has another consumer, the error is `not_holder`. " +
			"If the queue has too many failed items, the error is `quota_exceeded`.",
		Answer: "The item is among the failed items, with its data.",
	})
	ListFailedItems = newRoute[PageNamed, FailedItems](Info{
		Method: "GET", Path: "/v1/queues/{id}/failed", ID: "listFailedItems", Headers: Reading,
		Summary: "List the items that were set aside",
		Detail:  "An item is set aside if it was received `max_attempts` times and never acknowledged, or by `set-aside`.",
		Answer:  "One page.",
	})
	DropFailedItem = newRoute[FailedName, FailedSettled](Info{
		Method: "DELETE", Path: "/v1/queues/{id}/failed/{item}", ID: "dropFailedItem", Headers: WritingOnce,
		Summary: "Delete an item that was set aside", Answer: "The item is deleted.",
	})
	ReturnFailedItem = newRoute[FailedName, FailedSettled](Info{
		Method: "POST", Path: "/v1/queues/{id}/failed/{item}/return", ID: "returnFailedItem", Headers: WritingOnce,
		Summary: "Put an item that was set aside back into the queue", Answer: "The item is in the queue.",
	})
)

// Queues is a page of names.
type Queues struct {
	Names []string `json:"queues"`
	Next  string   `json:"next,omitempty"`
	Omitted
}

// QueueLimits has the parameters of ConfigureQueue.
type QueueLimits struct {
	Named
	MaxItems    int64  `json:"max_items" min:"1" max:"1000000" doc:"maximum number of items (a new queue: 10000)"`
	MaxBytes    int64  `json:"max_bytes" min:"1" max:"1073741824" doc:"maximum size of all items together (a new queue: 64 MiB)"`
	MaxAttempts int64  `json:"max_attempts" min:"1" max:"1000000" doc:"how often an item is received without being acknowledged before it is set aside (a new queue: 5)"`
	RetryDelay  string `json:"retry_delay" doc:"how long an item waits after its first failed attempt or lost consumer, up to 24h; it doubles with each further one, up to 10m; 0s for no delay (a new queue: 1s)"`
}

// PageNamed has the parameters of a listing of something that has a name.
type PageNamed struct {
	Named
	Page
}

// Push has the parameters of PushItem.
type Push struct {
	Named
	Data
	Priority int           `json:"priority" min:"0" max:"99" doc:"0 to 99; consumers receive the items with the highest priority first"`
	Delay    time.Duration `json:"delay" doc:"time until consumers can receive the item, up to 8760h (default: none)"`
}

// Receive has the parameters of ReceiveItem.
type Receive struct {
	Named
	Patience
	TTL time.Duration `json:"ttl" doc:"timeout of the session that is made if the request has none (default: 15s)"`
}

// ItemName names an item of a queue.
type ItemName struct {
	Item string `json:"item" path:"item" required:"true" doc:"the item's ID"`
}

// Receipt names the receipt of an item.
type Receipt struct {
	Named
	ItemName
	Token op.Zxid `json:"token" required:"true" doc:"token with which the item was received"`
}

// Failure has the parameters of FailItem.
type Failure struct {
	Receipt
	Reason string `json:"reason" doc:"why the attempt has failed; the first 256 bytes are kept"`
}

// FailedName names an item that no consumer has, such as one that was set aside.
type FailedName struct {
	Named
	ItemName
}

// Aside has the parameters of SetItemAside.
type Aside struct {
	FailedName
	Actor
	Token op.Zxid `json:"token" doc:"only if a consumer still has the item by the delivery with this token"`
}

// Queue is the state of a queue.
type Queue struct {
	Queue       string    `json:"queue"`
	Length      int64     `json:"length" doc:"number of items, including received ones"`
	Received    int64     `json:"received" doc:"number of items that consumers have"`
	Delayed     int64     `json:"delayed,omitempty" doc:"number of items that aren't due yet, which length includes"`
	Failed      int64     `json:"failed,omitempty" doc:"number of items that were set aside, which length doesn't include"`
	MaxItems    int64     `json:"max_items"`
	MaxBytes    int64     `json:"max_bytes"`
	MaxAttempts int64     `json:"max_attempts,omitempty" doc:"absent if it is 5"`
	RetryDelay  *Duration `json:"retry_delay,omitempty" doc:"absent if it is 1s"`
	Next        op.Zxid   `json:"next" doc:"send this as since to wait for a change"`
	Oldest      op.Time   `json:"oldest,omitzero" doc:"when the oldest item that is ready for a consumer was pushed, or retried as a failed item"`

	ReceivedSince op.Time `json:"received_since,omitzero" doc:"when the item that consumers have had longest was received"`
}

// QueueConfig has the limits of a queue.
type QueueConfig struct {
	Queue       string    `json:"queue"`
	MaxItems    int64     `json:"max_items"`
	MaxBytes    int64     `json:"max_bytes"`
	MaxAttempts int64     `json:"max_attempts,omitempty" doc:"absent if it is 5"`
	RetryDelay  *Duration `json:"retry_delay,omitempty" doc:"absent if it is 1s"`
}

// QueueItems is a page of a queue.
type QueueItems struct {
	Queue string      `json:"queue"`
	Items []QueueItem `json:"items"`
	Next  string      `json:"next,omitempty" doc:"there are more items: send this as after"`
}

// QueueItem is an item of a queue. Token, Session, Consumer and Since belong to its receipt, if a consumer has it.
type QueueItem struct {
	ID       string  `json:"id"`
	Priority int     `json:"priority"`
	Pushed   op.Time `json:"pushed"`
	Attempts int64   `json:"attempts,omitempty" doc:"number of earlier deliveries"`
	Value
	Token   op.Zxid      `json:"token,omitempty" doc:"of the delivery, if a consumer has the item"`
	Session op.SessionID `json:"session,omitzero"`
	Since   *op.Time     `json:"since,omitempty"`
	Due     *op.Time     `json:"due,omitempty" doc:"when its delay ends, if it has one"`
	Reason  string       `json:"reason,omitempty" doc:"of the failure that has caused the delay"`

	Consumer string `json:"consumer,omitempty" doc:"name of the session, if it has one and the caller may see it"`
}

// Pushed is a new item.
type Pushed struct {
	Queue    string `json:"queue"`
	ID       string `json:"id"`
	Priority int    `json:"priority"`
}

// URL returns the URL of the item.
func (p *Pushed) URL() string { return AckItem.URL(p.Queue, p.ID) }

// Received is an item that a consumer has received.
type Received struct {
	Queue    string  `json:"queue"`
	ID       string  `json:"id"`
	Token    op.Zxid `json:"token" doc:"identifies this delivery of the item"`
	Priority int     `json:"priority"`
	Pushed   op.Time `json:"pushed"`
	Attempts int64   `json:"attempts,omitempty" doc:"number of deliveries of the item, including this one"`
	Value
	Lease
	Ack string `json:"ack" doc:"URL that acknowledges the item, by DELETE"`
}

// Settled says what has ended the receipt of an item.
type Settled struct {
	Queue   string `json:"queue"`
	ID      string `json:"id"`
	Settled string `json:"settled" enum:"acknowledged,returned"`
}

// FailedItems is a page of the items that were set aside.
type FailedItems struct {
	Queue string       `json:"queue"`
	Items []FailedItem `json:"items"`
	Next  string       `json:"next,omitempty" doc:"there are more items: send this as after"`
}

// FailedItem is an item that was set aside.
type FailedItem struct {
	ID       string  `json:"id"`
	Priority int     `json:"priority"`
	Pushed   op.Time `json:"pushed"`
	Attempts int64   `json:"attempts" doc:"number of deliveries"`
	Since    op.Time `json:"since" doc:"when it was set aside"`
	Reason   string  `json:"reason,omitempty" doc:"why its last attempt has failed"`
	Value
}

// ItemAside is an item that SetItemAside has moved.
type ItemAside struct {
	Queue    string       `json:"queue"`
	ID       string       `json:"id" doc:"among the failed items; it differs from the item's ID if an older failed item has that"`
	Session  op.SessionID `json:"session,omitzero" doc:"of the consumer that had the item"`
	Consumer string       `json:"consumer,omitempty" doc:"name of that session, if it has one and the caller may see it"`
}

// FailedSettled says what has become of an item that was set aside, or cancelled.
type FailedSettled struct {
	Queue   string `json:"queue"`
	ID      string `json:"id"`
	Settled string `json:"settled" enum:"returned,dropped"`
}
