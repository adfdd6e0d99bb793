package lab

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
	"github.com/coord-kv/coord/op"
)

// client has the zxids of one client. They begin at the write of the initial value. The mutex of the record guards it.
type client struct {
	wrote, read, told op.Zxid
	busy              string // ID of its operation in progress
}

func (c *client) seen() op.Zxid   { return max(c.wrote, c.read) }
func (c *client) causes() op.Zxid { return max(c.seen(), c.told) }

// busyError refuses an operation because its client has another one in progress.
type busyError struct{ client, operation string }

func (e busyError) Error() string {
	return fmt.Sprintf("client %s still waits for the response to %s; use another client, or repair the fault", e.client, e.operation)
}

// call is an operation that has begun.
type call struct {
	answer                // valid after done
	done   chan struct{}  // closed when the response is recorded
	local  sync.WaitGroup // the requests of a read that the member can answer alone
}

var letters = map[check.Kind]string{
	check.Read: "R", check.Write: "W", check.Tell: "M", check.Lock: "L", check.Enter: "E", check.Push: "Q", check.Receive: "Q", check.Ack: "Q",
}

// open records the start of the operation that e describes. It needs r.mu.
func (r *run) open(e Event) (*check.Operation, error) {
	c := r.clients[e.Client]
	switch {
	case c.busy != "":
		return nil, busyError{e.Client, c.busy}
	case len(r.events) == maxEvents:
		return nil, errFull
	}
	r.counts[letters[e.Op]]++
	e.Type, e.ID = "call", fmt.Sprint(letters[e.Op], r.counts[letters[e.Op]])
	o := &check.Operation{ID: e.ID, Client: e.Client, Kind: e.Op, Value: e.Value, Start: r.append(e)}
	r.ops, c.busy = append(r.ops, o), e.ID
	return o, nil
}

// finish records the response to an operation, advances the client's zxid, and judges the run.
func (r *run) finish(o *check.Operation, member string, k *call) {
	defer close(k.done)
	r.cluster.Reach(r.ctx, member, k.zxid) // the member's new state is recorded before the response that shows it
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.clients[o.Client]
	c.busy = ""
	o.Value = cmp.Or(o.Value, k.Data)
	o.Zxid = k.modified
	o.Refused = k.Outcome == op.Refused.String() || k.Outcome == op.Decided.String()
	position := &c.wrote
	switch o.Kind {
	case check.Read:
		position = &c.read
		delete(r.waiting, o.ID)
	case check.Lock:
		o.Value, o.Zxid = fmt.Sprintf("token %d", k.Token), k.Token
	}
	end := r.append(Event{Type: "answer", ID: o.ID, Value: o.Value, Zxid: k.modified, Error: k.Code, Took: millis(k.took)})
	if k.Code == "" {
		o.End, *position = end, max(*position, k.zxid)
	}
	r.judge() // also after a refused write, which no longer explains a read
}

// do begins an operation other than a read.
func (r *run) do(who string, kind check.Kind, value string, q request) (*call, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	o, err := r.open(Event{Client: who, Op: kind, Member: q.member, Value: value, Command: q.curl()})
	if err != nil {
		return nil, err
	}
	k := &call{done: make(chan struct{})}
	r.spawn(func() {
		k.answer = r.send(q)
		r.finish(o, q.member, k)
	})
	return k, nil
}

func (r *run) onNode(member, method, body string, headers ...string) request {
	return request{member, method, "/v1/nodes" + r.scenario.Path, body, headers}
}

// read begins a read at every level at once. The client sees only the response at its own level; the others are probes.
func (r *run) read(who, member string, level guarantee) (*call, error) {
	settled := r.cluster.Settled()
	r.mu.Lock()
	defer r.mu.Unlock()
	c, state := r.clients[who], r.members[member]
	command := r.onNode(member, "GET", "", level.headers(c)...).curl()
	o, err := r.open(Event{Client: who, Op: check.Read, Member: member, Model: level.ID, Command: command})
	if err != nil {
		return nil, err
	}
	o.Settled = settled && !slices.ContainsFunc(r.ops, func(o *check.Operation) bool { return o.Zxid > state.Zxid })
	k := &call{done: make(chan struct{})}
	for _, m := range slices.Backward(models) { // linearizable last, because its round refreshes the member for bounded
		q := r.onNode(member, "GET", "", m.headers(c)...)
		r.append(Event{Type: "probe", ID: o.ID, Model: m.ID, Headers: q.headers})
		local := state.Ready && state.Process == cluster.Running && (m.ID == "eventual" || (m.position != nil && m.position(c) <= state.Zxid))
		if local {
			k.local.Add(1)
		} else if m.ID == level.ID {
			r.waiting[o.ID] = member
		}
		r.spawn(func() {
			a := r.send(q)
			r.add(Event{Type: "result", ID: o.ID, Model: m.ID, Value: a.Data, Zxid: a.modified, Error: a.Code, Age: a.age, Took: millis(a.took)})
			if m.ID == level.ID {
				k.answer = a
				r.finish(o, member, k)
			}
			if local {
				k.local.Done()
			}
		})
	}
	return k, nil
}

// tell sends a message with the sender's zxid to another client. Only causal reads use that zxid.
func (r *run) tell(from, to string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	o, err := r.open(Event{Client: from, Op: check.Tell, Value: to})
	if err != nil {
		return err
	}
	sender, receiver := r.clients[from], r.clients[to]
	sender.busy, receiver.told = "", max(receiver.told, sender.causes())
	o.End = r.append(Event{Type: "answer", ID: o.ID})
	return nil
}
