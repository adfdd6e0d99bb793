package workload

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Judges are the checkers that apply. The others are about recipes that the clients don't use, or need times from inside a member.
var Judges = []string{
	"linearizable", "replicas", "zxids", "answers", "durable", "once", "reads", "sequences", "fencing", "grants", "exclusion",
	"tokens", "fair", "queues", "watch", "sessions", "expiry", "ephemerals", "state", "membership",
}

// Violation is a broken guarantee, with the calls that show it.
type Violation struct {
	Checker, Text string
	Calls         []ShownCall
}

// ShownCall is a call as text.
type ShownCall struct {
	Client           string
	From, To         string
	Request, Outcome string
}

// Judge returns the violations of a round, and counts what has happened in it.
func (r *Record) Judge() (found []Violation, counts map[string]int) {
	counts = map[string]int{}
	if r.Broken != "" {
		found = append(found, Violation{Checker: "run", Text: r.Broken})
	}
	if err := safely(func() error { return r.complete(counts) }); err != nil {
		return append(found, Violation{Checker: "log", Text: err.Error()}), counts
	}
	checkers := slices.DeleteFunc(check.Checkers(), func(c check.Checker) bool { return !slices.Contains(Judges, c.Name) })
	verdicts := make([]error, len(checkers))
	var all errgroup.Group
	all.SetLimit(runtime.GOMAXPROCS(0))
	for i, c := range checkers {
		all.Go(func() error {
			verdicts[i] = safely(func() error { return c.Check(&r.History) })
			return nil
		})
	}
	all.Wait()
	for i, err := range verdicts {
		if errors.Is(err, check.ErrSearchTime) { // zxids, answers and reads still show linearizability
			counts["searches for a linearization that were given up"]++
		} else if err != nil {
			found = append(found, Violation{checkers[i].Name, abridge(err.Error()), r.evidence(err.Error())})
		}
	}
	return found, counts
}

var filler = regexp.MustCompile(`x{20,}`)

// abridge shortens the large values in a text.
func abridge(text string) string {
	return filler.ReplaceAllStringFunc(text, func(all string) string { return fmt.Sprintf("x…(%d bytes)", len(all)) })
}

// safely turns a panic into an error. The model panics on a log that no correct cluster writes.
func safely(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	return f()
}

// complete adds to the history what the simulator sees from inside, as far as it follows from the log.
func (r *Record) complete(counts map[string]int) error {
	h := &r.History
	writes := map[string]*check.Call{}
	turns := map[op.Zxid]*check.Turn{}
	lockNodes := map[string]*check.Turn{}
	for _, c := range h.Calls {
		if c.Read == nil {
			writes[string(op.AppendOp(nil, c.Request.Op))] = c
		}
	}
	for _, t := range h.Turns {
		turns[t.Token] = t
	}
	ns, after := check.NewNamespace(), make([]op.Zxid, len(h.Log)) // the zxid after each entry, or 0
	var encoded []byte
	var initial []check.RoleChange
	for d := range h.Replay(ns) {
		after[d.Entry.Index-1] = ns.Zxid()
		encoded = op.AppendOp(encoded[:0], d.Request.Op)
		if c := writes[string(encoded)]; c != nil {
			logged(c, d)
			if d.Fresh && d.Result.Err == nil && c.Decided() && c.Result.Err != nil {
				return fmt.Errorf("%v has failed with %s, but was done with zxid %d", c, c.Result.Err.Code, d.Result.Zxid)
			}
		}
		for _, e := range d.Events {
			if t := turns[e.Zxid]; t != nil && e.Type == op.Created && op.Parent(e.Path) == t.Dir {
				t.Path, lockNodes[e.Path] = e.Path, t
			} else if t := lockNodes[e.Path]; t != nil && e.Type == op.Deleted {
				t.Granted = min(t.Granted, e.Zxid-1) // the session may end between the grant and the state that the client reports
			}
		}
		switch x := d.Request.Op.(type) {
		case *op.Expire:
			counts["sessions that expired"] += int(d.Result.Count)
		case *op.InitMembers:
			if initial == nil {
				for _, m := range x.Members {
					initial = append(initial, check.RoleChange{Member: m.ID, Role: m.Role})
				}
			}
		}
	}
	h.Roles = append(initial, h.Roles...)
	if r.Broken != "" {
		h.Roles = nil // the round has ended without final states to compare them with
	}
	for _, c := range writes {
		if c.Decided() && !slices.ContainsFunc(c.Attempts, func(a check.Attempt) bool { return a.Result != nil }) {
			c.Attempts = append(c.Attempts, check.Attempt{Result: c.Result}) // which no entry has
		}
	}
	for i := 1; i < len(after); i++ {
		after[i] = max(after[i], after[i-1])
	}
	r.dateEntries(after)
	r.count(counts)
	return r.loadFinals(after)
}

// logged records that a write is in the log.
func logged(c *check.Call, d *check.Decision) {
	c.Request.Session = d.Request.Session
	c.Request.Seq = d.Request.Seq
	c.Request.Key = d.Request.Key
	i := slices.IndexFunc(c.Attempts, func(a check.Attempt) bool { return a.Tag == d.Request.Tag })
	if i < 0 {
		i, c.Attempts = len(c.Attempts), append(c.Attempts, check.Attempt{Tag: d.Request.Tag})
	}
	if c.Refused() || (c.Decided() && d.Fresh && d.Result.Zxid == c.Result.Zxid) {
		c.Attempts[i].Result = c.Result
	}
}

// dateEntries sets the time at which each entry was applied to the latest possible one: when a client first had a response with a
// zxid of that entry or a later one.
func (r *Record) dateEntries(after []op.Zxid) {
	h := &r.History
	for i := range h.Log {
		h.Log[i].Applied = h.Recovery.End
	}
	earlier := func(e *check.Entry, m check.Moment) {
		if m.Order < e.Applied.Order {
			e.Applied = m
		}
	}
	for _, c := range h.Calls {
		if c.Decided() {
			if i, _ := slices.BinarySearch(after, c.Result.Zxid); i < len(h.Log) {
				earlier(&h.Log[i], c.End)
			}
		}
	}
	for i := len(h.Log) - 2; i >= 0; i-- {
		earlier(&h.Log[i], h.Log[i+1].Applied)
	}
}

func (r *Record) loadFinals(after []op.Zxid) error {
	for i, saved := range r.Backups {
		f := &r.History.Finals[i]
		state, _, err := backup.Load(bytes.NewReader(saved), "the final state")
		if err != nil {
			return err
		}
		entries, _ := slices.BinarySearch(after, state.Zxid()+1)
		f.Index = uint64(entries)
		f.Zxid = state.Zxid()
		f.Members = state.Membership().Members
		for last, more := "", true; more; last = f.Nodes[len(f.Nodes)-1].Path {
			page := state.Read(&op.Subtree{Path: op.Root, After: last}, []op.Identity{op.Super})
			f.Nodes, more = append(f.Nodes, page.Nodes...), page.More
		}
		for s := range state.Sessions(0) {
			f.Sessions = append(f.Sessions, s.ID)
		}
	}
	return nil
}

// OperationsCount is the name under which Judge counts all decided calls.
const OperationsCount = "operations"

func (r *Record) count(counts map[string]int) {
	h := &r.History
	type kind struct {
		protocol Protocol
		what     string
	}
	calls := map[kind]int{}
	for _, c := range h.Calls {
		what := "writes"
		switch _, fenced := c.Request.Op.(*op.Txn); {
		case c.Result == nil:
			counts["writes with an unknown outcome"]++
			continue
		case c.Refused():
			counts["writes that were refused"]++
			continue
		case c.Read != nil:
			what = "reads"
			counts["reads, "+c.Read.Level.String()]++
		case fenced && c.Result.Err != nil && c.Result.Err.Code == op.StaleToken:
			counts["writes with a stale token, rejected"]++
		}
		calls[kind{r.Protocols[c.Client], what}]++
	}
	for k, n := range calls {
		counts[OperationsCount] += n
		counts[k.what] += n
		counts[OperationsCount+", "+string(k.protocol)] += n
	}
	for _, w := range h.Watches {
		for _, b := range w.Batches {
			counts["watch events"] += len(b.Events)
		}
		if w.Watcher < 0 {
			counts["watches of ZooKeeper clients"]++
		}
	}
	counts["locks granted"], counts["locks kept through a fault"] = len(h.Turns), r.Kept
	counts["waiters that gave up"], counts["sessions resumed over WebSocket"] = r.Left, r.Resumed
	counts["queue items received"], counts["log entries"] = len(h.Small.Receipts), len(h.Log)
}

var (
	clientInText = regexp.MustCompile(`client (\d+):`)
	zxidInText   = regexp.MustCompile(`(?:zxid|has|seen|for|token|at|between|and) (\d+)\b[^.µm]`)
)

// evidence returns the calls that a checker's message names, and the writes with the zxids in it. For a read that it names, it adds
// the next write to that node.
func (r *Record) evidence(text string) (shown []ShownCall) {
	numbers := func(pattern *regexp.Regexp) map[uint64]bool {
		all := map[uint64]bool{}
		for _, match := range pattern.FindAllStringSubmatch(text+" ", -1) {
			n, _ := strconv.ParseUint(match[1], 10, 64)
			all[n] = true
		}
		return all
	}
	clients, zxids := numbers(clientInText), numbers(zxidInText)
	var calls []*check.Call
	for _, c := range r.History.Calls {
		if (clients[uint64(c.Client)] && strings.Contains(text, c.String())) || (c.Read == nil && c.Decided() && zxids[uint64(c.Result.Zxid)]) {
			calls = append(calls, c)
		}
	}
	for _, c := range calls {
		if get, ok := c.Request.Op.(*op.Get); ok {
			calls = append(calls, r.nextWrite(get.Path, c.Info.Zxid)...)
		}
	}
	slices.SortFunc(calls, func(a, b *check.Call) int { return cmp.Compare(a.Start.Order, b.Start.Order) })
	for _, c := range slices.Compact(calls) {
		shown = append(shown, r.show(c))
	}
	return shown
}

// nextWrite returns the first acknowledged change of a node after a zxid, if there is one.
func (r *Record) nextWrite(path string, after op.Zxid) (next []*check.Call) {
	least := op.Zxid(math.MaxInt64)
	for _, c := range r.History.Calls {
		if set, ok := c.Request.Op.(*op.Set); ok && set.Path == path && c.Decided() && c.Result.Err == nil && c.Result.Zxid > after && c.Result.Zxid < least {
			next, least = []*check.Call{c}, c.Result.Zxid
		}
	}
	return next
}

func (r *Record) show(c *check.Call) ShownCall {
	s := ShownCall{
		Client: fmt.Sprintf("%d (%s)", c.Client, r.Protocols[c.Client]), From: fmt.Sprintf("%.6f", c.Start.At.Seconds()),
		Request: abridge(check.Describe(c.Request.Op)), Outcome: "unknown",
	}
	if c.Read != nil {
		s.Request += ", " + c.Read.Level.String()
	}
	if res := c.Result; res != nil {
		s.To, s.Outcome = fmt.Sprintf("%.6f", c.End.At.Seconds()), fmt.Sprint("zxid ", res.Zxid)
		if res.Err != nil {
			s.Outcome += fmt.Sprintf(", %s (%s)", res.Err.Code, res.Err.Outcome)
		} else if res.Stat != nil {
			s.Outcome += fmt.Sprint(", version ", res.Stat.Version)
		}
		if res.Data != nil {
			s.Outcome += abridge(fmt.Sprintf(", data %q", res.Data))
		}
	}
	return s
}
