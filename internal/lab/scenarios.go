package lab

// scenario is an experiment with its explanation. In texts, backticks enclose code.
type scenario struct {
	ID         string      `json:"id"`
	Name       string      `json:"name"`
	Question   string      `json:"question"`
	Path       string      `json:"path"` // of the node that the clients use
	Clients    int         `json:"clients"`
	Choice     string      `json:"choice"` // label of the variants
	Variants   []variant   `json:"variants"`
	Guarantees []guarantee `json:"guarantees,omitempty"` // besides the models
	Focus      string      `json:"focus,omitempty"`      // the guarantee that the scenario is about
	Look       string      `json:"look"`
	Why        string      `json:"why"`
	Remedy     string      `json:"remedy"`
	Cost       string      `json:"cost"`

	initial string
	steps   func(*script)
}

// variant says how the clients of a scenario behave.
type variant struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Level   string `json:"level"` // of their reads
	guarded bool   // their writes have a condition
}

const readsAre = "The clients’ reads are"

// levels returns the variants of a scenario about reads. The second one reads at the level of a model with a zxid.
func levels(position string) []variant {
	return []variant{
		{ID: "eventual", Name: "Eventual", Level: "eventual"},
		{ID: "position", Name: "With zxid", Level: position},
		{ID: "linearizable", Name: "Linearizable", Level: "linearizable"},
	}
}

// guards returns the variants of a scenario about writes.
func guards(id, name string) []variant {
	return []variant{{"plain", "Unconditional", "linearizable", false}, {id, name, "linearizable", true}}
}

var scenarios = []*scenario{{
	ID: "stale-read", Name: "Stale read from a cut-off member", Path: "/door", initial: "open", Clients: 2, Focus: "linearizable",
	Question: "A door is open. Client A shuts it while n3 is cut off. What does n3 answer?",
	Choice:   readsAre, Variants: levels("session"), steps: staleRead,
	Look: "Follow the band of n3: it keeps “open” after n1 and n2 have changed. R2 and R3 begin after the write was acknowledged.",
	Why: "A write is committed once a majority has stored it. n1 and n2 are a majority, so they don't wait for n3. " +
		"An eventual read returns the member's own state, without contacting another member.",
	Remedy: "With `Coord-Consistency: linearizable`, the default, n3 must ask the leader first. " +
		"With the zxid of the write in `Coord-Min-Zxid`, n3 waits until it has that write. Only A has this zxid, so it doesn't help B.",
	Cost: "A linearizable read takes a round trip to a majority, about 20 ms here. At a member that is cut off, it waits or fails.",
}, {
	ID: "two-writers", Name: "Two writers, one value", Path: "/count", initial: "5", Clients: 2, Focus: noLostUpdate.ID,
	Question: "The count is 5. Clients A and B each add 1 at the same time. Is the result 7?",
	Choice:   "The clients’ writes are", Variants: guards("cas", "Compare-and-set"), steps: twoWriters, Guarantees: []guarantee{noLostUpdate},
	Look: "Both clients read 5 before either writes. All eight models are kept, even when an addition is lost.",
	Why: "A consistency model describes single operations. An addition consists of two: a read and a write. " +
		"Another client's write can come between them.",
	Remedy: "Send the `ETag` of the read as `If-Match`. If the node has changed, the write fails with status 412, and the client reads again. " +
		"For numbers, `coord counters` does this for you.",
	Cost: "The check costs nothing without a conflict. Each conflict costs another read and another write.",
}, {
	ID: "paused-holder", Name: "Paused lock holder", Path: "/report", initial: "empty", Clients: 2, Focus: onlyHolder.ID,
	Question: "Client A holds a lock and is paused until the lock expires. What happens when A wakes up and writes?",
	Choice:   "The clients’ writes are", Variants: guards("fenced", "With fencing token"), steps: pausedHolder, Guarantees: []guarantee{onlyHolder},
	Look: "B gets the lock while A is paused, with a higher token. Then look at the late write of A.",
	Why: "The cluster can't distinguish a paused client from a dead client. It releases the lock when the session times out. " +
		"Checking the lock before the write doesn't help, because the pause can come after the check.",
	Remedy: "Send the lock's token with every write as `Coord-Fencing-Token`. The cluster checks the token and writes in one step. " +
		"It refuses an old token with `stale_token`.",
	Cost: "The check needs no extra round trip. A resource outside of coord has to compare the tokens itself.",
}, {
	ID: "load-balancer", Name: "Own write lost by a load balancer", Path: "/colour", initial: "red", Clients: 1, Focus: "read-your-writes",
	Question: "Client A saves a setting at n1. A load balancer sends its next request to n3. Is the setting there?",
	Choice:   readsAre, Variants: levels("read-your-writes"), steps: loadBalancer,
	Look: "The write takes 3 s to reach n3. The read of A arrives there first.",
	Why: "A member applies a write before it acknowledges the write. A client that stays at one member therefore sees its own writes. " +
		"A load balancer can choose a member that is behind.",
	Remedy: "Every response has its zxid in `Coord-Zxid`. Send it back as `Coord-Min-Zxid`, with `Coord-Consistency: read-your-writes`. " +
		"The Go client keeps the zxid for you.",
	Cost: "The client has to keep one number, for example in a cookie. A read waits only while its member is behind that zxid.",
}, {
	ID: "causal-chain", Name: "Causal chain over two clients", Path: "/order", initial: "unpaid", Clients: 2, Focus: "causal",
	Question: "Client A marks an order as paid, and tells B to ship it. Does B see the payment?",
	Choice:   readsAre, Variants: levels("causal"), steps: causalChain,
	Look: "The message from A to B overtakes the write on its way to n3. Compare the responses at the causal level and the session level.",
	Why: "The message travels outside of coord. B has read and written nothing, so its own zxid is old. " +
		"Sequential and session consistency are kept, because they know no messages: for them, B may have read before A wrote. " +
		"Sequential implies causal only if clients communicate through coord alone.",
	Remedy: "A puts its zxid into the message. B sends it as `Coord-Min-Zxid`, with `Coord-Consistency: causal`. " +
		"In Go, `SendPosition` and `ReceivePosition` pass it on.",
	Cost: "Every message between services has to carry the zxid. Where that is impossible, pay the round trip of a linearizable read.",
}, {
	ID: "time-goes-back", Name: "Time goes back", Path: "/score", initial: "0:0", Clients: 2, Focus: "monotonic-reads",
	Question: "Client B sees a goal at n1, and reloads the page at n3. Can the goal disappear?",
	Choice:   readsAre, Variants: levels("monotonic-reads"), steps: timeGoesBack,
	Look: "B reads twice, at different members. Read your writes is kept, because B writes nothing.",
	Why: "The state of each member only moves forward. But members apply a write at different times. " +
		"A client that changes members can land in the past.",
	Remedy: "Keep the `Coord-Zxid` of the last read. Send it as `Coord-Min-Zxid`, with `Coord-Consistency: monotonic-reads`. " +
		"Staying at one member works too, until that member fails.",
	Cost: "A read waits only while its member is behind the last read. The response can still be stale.",
}, {
	ID: "only-eventually", Name: "Only eventually", Path: "/price", initial: "10", Clients: 2, Focus: "bounded",
	Question: "A price changes while n3 is cut off. What does eventual consistency promise about the responses?",
	Choice:   readsAre, steps: onlyEventually,
	Variants: []variant{{ID: "eventual", Name: "Eventual", Level: "eventual"}, {ID: "bounded", Name: "Bounded, 2 s", Level: "bounded"}},
	Look:     "Seven models break, and eventual consistency is kept: each response was true at some time, and R4 gets the newest one.",
	Why: "Eventual consistency promises that the members agree once they reach each other and writes stop. It doesn't say when. " +
		"Until then, a response can be of any age, older than the last one, or without the client's own write.",
	Remedy: "`Coord-Consistency: bounded; max=2s` limits the age. A zxid in `Coord-Min-Zxid` keeps a client from going back. " +
		"With eventual reads, `Coord-Staleness` says how old a response may be.",
	Cost: "Each further promise makes a member that is cut off wait or fail. Use eventual reads where an old answer is better than none.",
}, {
	ID: "majority-lost", Name: "Majority lost", Path: "/door", initial: "open", Clients: 2,
	Question: "Two of three members are killed. What can the last member still do?",
	Choice:   readsAre, Variants: levels("session"), steps: majorityLost,
	Look: "The write waits until a second member is back. Select R1 to see which levels answer in the meantime.",
	Why: "n1 can't distinguish dead members from a network partition. The other two could have elected a leader and accepted writes. " +
		"So n1 commits nothing, and can't confirm that its state is current.",
	Remedy: "No level allows writes without a majority. Eventual reads still work, and so do reads with a zxid that n1 has. " +
		"A cluster of five members tolerates the loss of two.",
	Cost: "coord gives up availability to keep its guarantees. After a timeout, the outcome of a write can be unknown, so retry it with an `Idempotency-Key`.",
}, {
	ID: "barrier-queue", Name: "Barrier and queue", Path: "/result", initial: "none", Clients: 3,
	Question: "Three workers start together and share a queue. One dies with a job. Is the job lost?",
	Variants: []variant{{ID: "plain", Name: "Plain", Level: "linearizable"}}, steps: barrierAndQueue, Guarantees: []guarantee{barrier, queue},
	Look: "All three clients pass the barrier when the last client arrives. Later, the same job is received twice and acknowledged once.",
	Why: "A received item stays in the queue, claimed by the session of its consumer. The session of B expires after 4 s without a keep-alive. " +
		"The claim ends with it, and the next consumer gets the item.",
	Remedy: "The barrier prevents an early start. The acknowledgement prevents a lost job. Send it only after the work is done.",
	Cost:   "The job is delayed by the session timeout. B may have done a part of the work, so a job must be safe to repeat.",
}, {
	ID: "free", Name: "Free run", Path: "/door", initial: "open", Clients: 3,
	Question: "Three members, three clients, and no script. Which guarantees can you break?",
	Variants: []variant{{ID: "plain", Name: "Plain", Level: "eventual"}}, steps: byHand,
	Look:   "Cut off the leader, write at another member, and read at the old leader.",
	Why:    "The other two members elect a new leader. The old leader keeps its old state.",
	Remedy: "Select a read in the diagram. The table shows which levels give the newest value.",
	Cost:   "The column “Took” shows how long each level waited.",
}}
