package lab

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/op"
)

// guarantee is a row of the verdicts.
type guarantee struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Also    string `json:"also,omitempty"` // a second name
	Promise string `json:"promise"`
	Cost    string `json:"cost"`
	Breach  string `json:"breach"` // label of a violation in the diagram

	check    check.Guarantee
	position func(*client) op.Zxid // that a read at this level sends; nil for none
}

const (
	bound        = 2 * time.Second
	positionCost = "It costs nothing unless the member is behind this zxid. Then the read waits."
)

// models are the consistency models. Their IDs are values of Coord-Consistency.
var models = []guarantee{{
	ID: "linearizable", Name: "Linearizable", Also: "strong", check: check.Linearizability, Breach: "missed an earlier write",
	Promise: "A read sees every write that was acknowledged before the read began.",
	Cost:    "This is the default. It costs a round trip to a majority. Without a majority there is no response.",
}, {
	ID: "sequential", Name: "Sequential", check: check.SequentialConsistency, Breach: "went back in the order",
	Promise: "One order of all operations explains every response, and keeps each client's own order. It needn't be the order in time. " +
		"Messages between clients don't count.",
	Cost: positionCost, position: (*client).seen,
}, {
	ID: "causal", Name: "Causal", check: check.CausalConsistency, Breach: "missed its cause",
	Promise: "A read sees what its client has seen, and what other clients had seen when they sent it a message. " +
		"Sequential implies causal only if clients send no such messages.",
	Cost: positionCost, position: (*client).causes,
}, {
	ID: "session", Name: "Session", check: check.SessionConsistency, Breach: "contradicts its session",
	Promise: "A read sees what its client has seen, and a write follows what its client has seen. Clients may disagree on the order of other writes.",
	Cost:    positionCost, position: (*client).seen,
}, {
	ID: "read-your-writes", Name: "Read your writes", check: check.ReadYourWrites, Breach: "missed its own write",
	Promise: "A read returns its client's last write, or another client's write that can be ordered after it.",
	Cost:    positionCost, position: func(c *client) op.Zxid { return c.wrote },
}, {
	ID: "monotonic-reads", Name: "Monotonic reads", check: check.MonotonicReads, Breach: "older than the last read",
	Promise: "A client never reads an older value after a newer value. " +
		"Writes of different clients count in any order, so “older” needn't mean a lower zxid.",
	Cost: positionCost, position: func(c *client) op.Zxid { return c.read },
}, {
	ID: "bounded", Name: "Bounded, 2 s", check: check.BoundedStaleness(bound), Breach: "stale for more than 2 s",
	Promise: "A read sees every write that was acknowledged more than 2 s before it.",
	Cost:    "It costs nothing if the leader has confirmed the member's state within 2 s. Otherwise it costs a round trip to a majority.",
}, {
	ID: "eventual", Name: "Eventual", check: check.EventualConsistency, Breach: "did not converge",
	Promise: "Each response was true at some time. Once the members have caught up, all give the newest answer.",
	Cost:    "It costs nothing, and works at a member that is alone.",
}}

// headers returns the headers with which c asks for this model.
func (g guarantee) headers(c *client) []string {
	level := "Coord-Consistency: " + g.ID
	switch {
	case g.ID == "bounded":
		level += "; max=" + bound.String()
	case g.position != nil:
		return []string{level, fmt.Sprintf("Coord-Min-Zxid: %d", g.position(c))}
	}
	return []string{level}
}

// Guarantees of single scenarios.
var (
	noLostUpdate = guarantee{
		ID: "no-lost-update", Name: "No lost update", check: check.NoLostUpdate, Breach: "overwrote an unseen write",
		Promise: "No other write comes between a client's read and its write.",
		Cost:    "Send the ETag of the read as If-Match. It costs a retry after each conflict.",
	}
	onlyHolder = guarantee{
		ID: "only-holder", Name: "Only the holder writes", check: check.OnlyHolderWrites, Breach: "wrote without the lock",
		Promise: "Once the lock has a new holder, no write of the old holder is accepted.",
		Cost:    "Send the token as Coord-Fencing-Token. The check is part of the write, and needs no extra round trip.",
	}
	barrier = guarantee{
		ID: "barrier", Name: "No client passes early", check: check.NoEarlyPassage(3), Breach: "passed too early",
		Promise: "No client passes the barrier before all three have arrived.", Cost: "All clients wait for the slowest client.",
	}
	queue = guarantee{
		ID: "queue", Name: "Acknowledged once", check: check.AcknowledgedOnce, Breach: "was done already",
		Promise: "An acknowledged item is neither received nor acknowledged again.",
		Cost:    "An item can be received twice before that, so the work must be safe to repeat.",
	}
)
