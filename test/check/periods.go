package check

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// Schedule is a task that runs once in each period. All clients that run it use the same schedule.
type Schedule struct {
	Dir        string
	Every      time.Duration
	AtMostOnce bool
}

// Run is a run that a client was told to have started.
type Run struct {
	Of      *Schedule
	Client  int
	Session op.SessionID
	Token   op.Zxid
	Told    Moment
	Lost    Moment // when the client considered its session lost
	Over    Moment // when the client reported the end of the run
	Failed  bool   // result that the client reported
	Acked   bool   // the client was told that the result is recorded
}

func (r *Run) String() string {
	return fmt.Sprintf("client %d in %v, told that it runs %s with the token %d", r.Client, r.Session, r.Of.Dir, r.Token)
}

// Skip is the response that there is nothing to do, based on the state at Zxid.
type Skip struct {
	Of      *Schedule
	Client  int
	Running bool // the task is running; otherwise it was run in this period
	Zxid    op.Zxid
}

// ran is a run in the log.
type ran struct {
	token   op.Zxid
	session op.SessionID
	age     uint64 // clock of its period at its start
	over    uint64 // that clock at the end of its period
	ended   bool   // its result was recorded
	failed  bool
}

// counts reports whether this run prevents further ones in its period.
func (r *ran) counts(s *Schedule) bool { return (r.ended && !r.failed) || (s.AtMostOnce && !r.failed) }

// Periods checks that
//   - no run starts in the period of a finished run, or with AtMostOnce in that of a started one, unless that run has
//     failed,
//   - a client that was told to have started a run has done so, in its session, and no other client was told the same
//     before the run ended or the first client considered its session lost,
//   - the reported result is recorded,
//   - the response that there is nothing to do was right in the state on which it is based.
func Periods(h *History) error {
	runs, skips := map[string][]*ran{}, map[op.Zxid][]*Skip{}
	schedules := map[string]*Schedule{}
	for _, s := range h.Small.Schedules {
		schedules[s.Dir] = s
	}
	for _, s := range h.Small.Skips {
		skips[s.Zxid] = append(skips[s.Zxid], s)
	}
	ns := NewNamespace()
	for d := range h.Replay(ns) {
		for _, e := range d.Events {
			s := schedules[op.Parent(e.Path)]
			if s == nil || op.Base(e.Path) != "run" {
				continue
			}
			if e.Type == op.Created {
				r := &ran{token: e.Zxid, session: ns.nodes[e.Path].owner, age: ns.clock(e.Path, op.TTL)}
				r.over = r.age + uint64(ns.nodes[s.Dir+"/period"].ttl.Milliseconds())
				if err := r.mayBegin(s, runs[s.Dir]); err != nil {
					return err
				}
				runs[s.Dir] = append(runs[s.Dir], r)
			} else if e.Type == op.Deleted {
				ns.ends(runs[s.Dir], d.Events, s.Dir+"/last")
			}
		}
		if d.Fresh {
			for _, s := range skips[ns.Zxid()] {
				if err := ns.skips(s, runs[s.Of.Dir]); err != nil {
					return err
				}
			}
		}
	}
	return h.runs(runs)
}

func (r *ran) mayBegin(s *Schedule, before []*ran) error {
	for _, o := range before {
		if o.counts(s) && r.age < o.over {
			return fmt.Errorf("%s was begun at zxid %d, %d ms before the period was over of its run %d", s.Dir, r.token, o.over-r.age, o.token)
		}
	}
	return nil
}

// ends records the end of the last run, and its result if that was written in the same transaction.
func (n *Namespace) ends(runs []*ran, events []op.Event, record string) {
	if !slices.ContainsFunc(events, func(e op.Event) bool { return e.Path == record }) || len(runs) == 0 {
		return
	}
	r := runs[len(runs)-1]
	var last struct {
		Token  op.Zxid
		Failed bool
	}
	if err := json.Unmarshal(n.nodes[record].data, &last); err == nil && last.Token == r.token {
		r.ended, r.failed = true, last.Failed
	}
}

// skips checks a response that there is nothing to do, in the state on which it is based.
func (n *Namespace) skips(s *Skip, runs []*ran) error {
	running := !n.missing(s.Of.Dir + "/run")
	what := fmt.Sprintf("client %d was told at zxid %d that %s", s.Client, s.Zxid, s.Of.Dir)
	switch {
	case s.Running && !running:
		return fmt.Errorf("%s is running, but it wasn't", what)
	case !s.Running && (len(runs) == 0 || !runs[len(runs)-1].counts(s.Of) || n.missing(s.Of.Dir+"/period")):
		return fmt.Errorf("%s was run in this period, but it wasn't", what)
	}
	return nil
}

// runs checks what clients were told against the log.
func (h *History) runs(logged map[string][]*ran) error {
	var told []*Run
	for _, r := range h.Small.Runs {
		i := slices.IndexFunc(logged[r.Of.Dir], func(o *ran) bool { return o.token == r.Token && o.session == r.Session })
		if i < 0 {
			return fmt.Errorf("%v, which isn't in the log", r)
		}
		in := logged[r.Of.Dir][i]
		switch {
		case !r.Lost.Never() && r.Lost.Order < r.Told.Order:
			return fmt.Errorf("%v at %v, after its session was lost at %v", r, r.Told.At, r.Lost.At)
		case r.Acked && (!in.ended || in.failed != r.Failed):
			return fmt.Errorf("%v, and that its end is recorded, which it isn't", r)
		}
		for _, o := range told {
			if o.Of == r.Of && o.during(r) {
				return fmt.Errorf("%v at %v, while it was run by client %d since %v", r, r.Told.At, o.Client, o.Told.At)
			}
		}
		told = append(told, r)
	}
	return nil
}

// during reports whether a client still considered its run active when another client was told about its own, or the
// reverse.
func (r *Run) during(o *Run) bool { return r.believes(o.Told) || o.believes(r.Told) }

func (r *Run) believes(at Moment) bool {
	end := r.Over
	if end.Never() || (!r.Lost.Never() && r.Lost.Order < end.Order) {
		end = r.Lost
	}
	return r.Told.Order < at.Order && (end.Never() || at.Order < end.Order)
}
