package lab

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
	"github.com/coord-kv/coord/op"
)

// Event is something that happened in a run. Each type uses some of the fields:
//
//	step, end       a step of the script begins, or the script ends: text, error
//	call            an operation begins: id, op, client, member, model, value, command
//	answer          the operation ends: id, value, zxid, error, took
//	probe, result   a read is sent or served at one level: id, model, headers, value, zxid, error, age, took
//	state           a member applies a write of the node: member, value, zxid
//	message         a message arrives or is lost: kind, member, to, sent, lost
//	member, client  a role or a fault changes: member, client, role, link, process, clock, command
//	violation       a guarantee breaks for the first time: model, by, text
//	remark          only another order of the writes keeps a model: model, text (empty to retract)
type Event struct {
	N    int     `json:"n"` // from 1
	T    float64 `json:"t"` // since the start; all times are in milliseconds
	Type string  `json:"type"`

	ID      string     `json:"id,omitempty"` // of an operation
	Op      check.Kind `json:"op,omitempty"`
	Client  string     `json:"client,omitempty"`
	Member  string     `json:"member,omitempty"`
	Model   string     `json:"model,omitempty"`
	Value   string     `json:"value,omitempty"`
	Zxid    op.Zxid    `json:"zxid,omitempty"`
	Age     *float64   `json:"age,omitempty"`
	Took    float64    `json:"took,omitempty"`
	Error   string     `json:"error,omitempty"`
	Text    string     `json:"text,omitempty"`
	Command string     `json:"command,omitempty"` // does the same in a shell
	Headers []string   `json:"headers,omitempty"`
	By      []string   `json:"by,omitempty"` // the pair of a violation, then the further reads that it needs

	Role string `json:"role,omitempty"`
	cluster.Faults

	Kind string  `json:"kind,omitempty"` // of a message
	To   string  `json:"to,omitempty"`
	Sent float64 `json:"sent,omitempty"`
	Lost bool    `json:"lost,omitempty"`
}

const (
	maxEvents = 4000
	maxValue  = 64 // bytes
)

// record collects the events and operations of a run, and judges the operations.
type record struct {
	guarantees []guarantee

	mu       sync.Mutex
	began    time.Time // zero while the cluster is prepared
	events   []Event
	grown    chan struct{} // closed when there is a new event
	ops      []*check.Operation
	broken   map[string]bool
	remarks  map[string]string // the latest of each guarantee
	members  map[string]cluster.State
	messages map[cluster.Message]bool
	waiting  map[string]string // the member of each client's read that may need a ReadIndex round, by ID
}

func newRecord(guarantees []guarantee) *record {
	return &record{
		guarantees: guarantees, grown: make(chan struct{}), broken: map[string]bool{}, members: map[string]cluster.State{},
		messages: map[cluster.Message]bool{}, waiting: map[string]string{}, remarks: map[string]string{},
	}
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// begin starts the recording with the initial value and the current states of the members.
func (r *record) begin(initial *check.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began, r.ops = time.Now(), []*check.Operation{initial}
	for _, name := range cluster.Names {
		r.compare(name, cluster.State{}, r.members[name])
	}
}

func (r *record) add(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.append(e)
}

// append needs r.mu.
func (r *record) append(e Event) check.Moment {
	switch {
	case r.began.IsZero() || len(r.events) == maxEvents:
		return check.Moment{}
	case len(r.events) == maxEvents-1:
		e = Event{Type: "end", Error: errFull.Error()}
	}
	at := time.Since(r.began)
	e.N, e.T = len(r.events)+1, millis(at)
	e.Value = strings.ToValidUTF8(strings.Clone(e.Value[:min(len(e.Value), maxValue)]), "�") // curl can write anything
	r.events = append(r.events, e)
	close(r.grown)
	r.grown = make(chan struct{})
	return check.Moment{Order: int64(e.N), At: at}
}

// after returns the events after the first n, and a channel that is closed when there are more.
func (r *record) after(n int) ([]Event, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.events[min(n, len(r.events)):]), r.grown
}

func (r *record) state(member string, s cluster.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.compare(member, r.members[member], s)
	r.members[member] = s
}

func (r *record) compare(member string, was, is cluster.State) {
	if is.Faults != was.Faults || is.Role != was.Role {
		r.append(Event{Type: "member", Member: member, Role: is.Role, Faults: is.Faults, Command: commands(member, was.Faults, is.Faults)})
	}
	if is.Modified != was.Modified {
		r.append(Event{Type: "state", Member: member, Value: is.Value, Zxid: is.Modified})
	}
}

// message records a message, but not its repetitions, and not the rounds that only probes wait for.
func (r *record) message(m cluster.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := m
	key.Sent = (time.Time{})
	if m.Kind != cluster.Append {
		key.Index = uint64(len(r.ops))
	}
	shown := m.Kind != cluster.ReadIndex
	for _, member := range r.waiting {
		shown = shown || member == m.From || member == m.To
	}
	if r.messages[key] || len(r.events) == maxEvents || !shown {
		return
	}
	r.messages[key] = true
	r.append(Event{Type: "message", Kind: m.Kind, Member: m.From, To: m.To, Sent: millis(m.Sent.Sub(r.began)), Lost: m.Lost})
}

// judge records the first violation of each guarantee, and until then each change of its remark.
// It needs r.mu.
func (r *record) judge() {
	for _, g := range r.guarantees {
		if r.broken[g.ID] {
			continue
		}

		switch v := cmp.Or(g.check(r.ops), &check.Violation{Kept: true}); {
		case !v.Kept:
			r.broken[g.ID] = true
			r.append(Event{Type: "violation", Model: g.ID, By: v.IDs(), Text: v.Why})
		case v.Why != r.remarks[g.ID]:
			r.remarks[g.ID] = v.Why
			r.append(Event{Type: "remark", Model: g.ID, Text: v.Why})
		}
	}
}
