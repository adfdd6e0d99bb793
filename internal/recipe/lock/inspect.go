package lock

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// Participant is a holder or waiter of a lock, or a candidate.
type Participant struct {
	Path    string
	Token   op.Zxid
	Session op.SessionID
	Owner   string
	Label
	Priority int
	Shared   bool
	Slots    int     // size of the semaphore; 0 if the lock isn't one
	Since    op.Time // time of the grant, or of the arrival

	foreign bool   // created by another client library
	scheme  string // see participantData
	grace   time.Duration
	arrived op.Zxid
	number  uint64
	kind    op.NodeKind
	ttl     time.Duration
	mzxid   op.Zxid
	mtime   op.Time
}

// Delayed describes the lock delay after the session of a holder was lost.
type Delayed struct {
	Owner string  // of the lost holder; only a participant with the same owner can acquire the lock
	Token op.Zxid // of the lost holder
	Since op.Time // when its session ended
	Until op.Time // approximately, because the cluster clock decides

	node Participant
}

// PastHolder is a grant that has ended.
type PastHolder struct {
	Token   op.Zxid
	Owner   string
	Session op.SessionID
	Since   op.Time
	Until   op.Time // 0 if it expired, because that time isn't recorded
	Ended   string  // Released, Expired or Broken
	By      string  // who broke the lock

	// Orderly says that a leader has resigned for a transfer. Ended is still Broken, which programs
	// rely on.
	Orderly bool
}

// end describes how the grant ended.
func (t *PastHolder) end() string {
	switch {
	case t.Ended == Broken && t.By != "":
		return "broken by " + t.By
	case t.Ended == Broken || t.Ended == Released:
		return t.Ended
	}
	return "its session has ended, or its node was deleted"
}

// Info is the state of a lock or election. It is read in pages, so with more than 10,000 participants, the later ones
// may be from a newer state.
type Info struct {
	Name      string
	Dir       string
	Mode      string // "exclusive", "shared" or "semaphore", as held or first requested; "" if there are no participants
	Slots     int
	Holders   []Participant
	Waiters   []Participant // in order
	Others    int           // number of participants that aren't listed
	MinHoldOf op.Zxid       // token of the last holder, if its minimum hold isn't over
	Delayed   *Delayed      // nil if there is no lock delay
	History   []PastHolder  // newest first

	minHold     Participant // the node of the minimum hold, if MinHoldOf isn't 0
	minHoldData []byte
}

// Values of Info.Mode.
const (
	exclusive = "exclusive"
	shared    = "shared"
	semaphore = "semaphore"
)

// Inspect reads the holders, waiters and recent holders of a lock. The error is no_lock if the lock has neither
// participants nor a history.
func Inspect(ctx context.Context, r recipe.Reader, name string) (*Info, error) {
	dir, err := recipe.Dir(recipe.LocksDir, name)
	if err != nil {
		return nil, err
	}
	i, err := inspect(ctx, r, nameOf(recipe.LocksDir, dir), dir)
	if err != nil {
		return nil, err
	}
	i.split()
	return i, nil
}

// inspect reads a wait queue. All participants are in Waiters; split finds the holders.
func inspect(ctx context.Context, r recipe.Reader, name, dir string) (*Info, error) {
	i := &Info{Name: name, Dir: dir}
	found := false
	for n, err := range recipe.Children(ctx, r, dir) {
		switch {
		case errors.Is(err, &op.Error{Code: op.NoNode}):
		case err != nil:
			return nil, err
		default:
			found = true
			i.add(n)
		}
	}
	return i, i.complete(ctx, r, found)
}

// fullListing is the number of nodes up to which inspectFirst lists the complete wait queue.
const fullListing = 100

// inspectFirst is like inspect, for a caller that only needs to know who is in the way. Of a long wait queue, it lists
// only the first participant. Otherwise, a thousand waiters that give up would read a million nodes.
func inspectFirst(ctx context.Context, r recipe.Reader, name, dir string) (*Info, error) {
	res, err := r.Read(ctx, &op.Children{Path: dir, Limit: fullListing, WithData: true, WithStat: true}, linearizable)
	if err != nil || !res.More {
		return inspect(ctx, r, name, dir)
	}
	for _, n := range res.Nodes {
		at, err := r.Read(ctx, &op.Rank{Path: n.Path}, linearizable)
		if errors.Is(err, &op.Error{Code: op.NoNode}) || errors.Is(err, &op.Error{Code: op.BadRequest}) {
			continue // it has left in the meantime, or isn't a participant
		}
		if err != nil {
			return nil, err
		}
		i := &Info{Name: name, Dir: dir, Others: int(at.Rank.Len) - 1}
		if err = i.read(ctx, r, op.Join(dir, at.Rank.First)); err == nil {
			err = i.read(ctx, r, (&waitQueue{dir: dir}).minHoldPath())
		}
		if err != nil || len(i.Waiters) > 0 {
			return i, errors.Join(err, i.complete(ctx, r, true))
		}
	}
	return inspect(ctx, r, name, dir)
}

var linearizable = op.ReadOptions{Level: op.Linearizable}

// read adds the node at path, if it exists.
func (i *Info) read(ctx context.Context, r recipe.Reader, path string) error {
	res, err := r.Read(ctx, &op.Get{Path: path}, linearizable)
	if err == nil {
		i.add(op.Node{Path: path, Data: res.Data, Stat: *res.Stat})
	}
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		return nil
	}
	return err
}

// complete sorts the participants and reads the history. found says that the directory isn't empty.
func (i *Info) complete(ctx context.Context, r recipe.Reader, found bool) error {
	slices.SortFunc(i.Waiters, func(a, b Participant) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.Token, b.Token)) // see downgraded
	})
	past, err := i.readHistory(ctx, r)
	if err == nil && !found && !past {
		err = &op.Error{Code: op.NoLock, Outcome: op.Decided, Path: i.Dir, Detail: "" + i.Dir + " has no holders, waiters or recent history"}
	}
	return err
}

// Waiting returns the number of waiters. If only the first participant of a shared lock is listed, the other readers
// that hold it are included.
func (i *Info) Waiting() int {
	if i.Others > 0 && i.Slots > 0 {
		return max(0, len(i.Waiters)+i.Others-(i.Slots-1))
	}
	return len(i.Waiters) + i.Others
}

func (i *Info) add(n op.Node) {
	name := op.Base(n.Path)
	if n.Path == (&waitQueue{dir: i.Dir}).minHoldPath() {
		t := pastHolderOf(n)
		i.MinHoldOf, i.minHoldData = t.Token, n.Data
		i.minHold = Participant{Path: n.Path, Token: t.Token, Session: t.Session, Owner: t.Owner, Since: t.Since, mzxid: n.Stat.Mzxid}
	}
	number, ok := locknode.Number(name)
	if !ok {
		return
	}
	c, ours := participantOf(n.Data)
	if c.Owner == "" && n.Stat.EphemeralOwner != 0 { // kazoo's default
		c.Owner = n.Stat.EphemeralOwner.String()
	}
	i.Waiters = append(i.Waiters, Participant{
		Path: n.Path, Token: n.Stat.Czxid, Session: n.Stat.EphemeralOwner, Owner: c.Owner, Label: c.Label,
		Priority: c.Priority, Shared: locknode.Shared(name), Slots: locknode.Slots(name), Since: n.Stat.Ctime,
		grace: time.Duration(c.Grace) * time.Millisecond, arrived: c.Arrived, scheme: c.Scheme,
		foreign: !ours, number: number, kind: n.Stat.Kind, ttl: n.Stat.TTL, mzxid: n.Stat.Mzxid, mtime: n.Stat.Mtime,
	})
}

// split finds out which participants hold the lock.
func (i *Info) split() {
	if len(i.Waiters) == 0 {
		return
	}
	n, first := 1, i.Waiters[0]
	defer i.addStrangers(first)
	switch {
	case first.kind == op.TTL:
		i.Mode = exclusive
		i.Waiters = i.Waiters[1:]
		for _, t := range i.History {
			if t.Token == first.Token {
				first.Session = t.Session
			}
		}
		i.Delayed = &Delayed{first.Owner, first.Token, first.mtime, first.mtime + op.Time(first.ttl.Milliseconds()), first}
		return
	case first.Slots > 0:
		i.Mode, i.Slots = semaphore, first.Slots
		n = min(first.Slots, len(i.Waiters))
	case first.Shared:
		i.Mode = shared
		n = slices.IndexFunc(i.Waiters, func(c Participant) bool { return !c.Shared })
		if n < 0 {
			n = len(i.Waiters)
		}
	default:
		i.Mode = exclusive
		if i.MinHoldOf != 0 && i.MinHoldOf != first.Token {
			n = 0
		}
	}
	i.Holders, i.Waiters = i.Waiters[:n:n], i.Waiters[n:]
}

// readHistory reads the latest grants that have ended, and the start times of the current ones. It reports whether
// there is any record.
func (i *Info) readHistory(ctx context.Context, r recipe.Reader) (found bool, err error) {
	inLine := make(map[op.Zxid]int, len(i.Waiters))
	for at, c := range i.Waiters {
		if c.kind != op.TTL { // otherwise its session and the grant have ended
			inLine[c.Token] = at
		}
	}
	records, err := latestRecords(ctx, r, i.Dir)
	if err != nil {
		return false, err
	}
	for _, n := range records {
		found = true
		t := pastHolderOf(n)
		at, here := inLine[t.Token]
		switch {
		case t.Ended == "" && here:
			i.Waiters[at].Since = t.Since
			continue
		case t.Ended == "":
			t.Ended, t.Until = Expired, 0
		}
		i.History = append(i.History, t)
	}
	slices.SortFunc(i.History, func(a, b PastHolder) int { return cmp.Compare(b.Token, a.Token) })
	return found, nil
}

func pastHolderOf(n op.Node) PastHolder {
	var t historyRecord
	if json.Unmarshal(n.Data, &t) != nil {
		t.Owner = printable(n.Data)
	}
	if t.Since == 0 || n.Stat.Version > 0 { // a record that was changed is as old as its grant
		t.Since = n.Stat.Ctime
	}
	return PastHolder{
		Token: cmp.Or(t.Token, n.Stat.Czxid), Owner: t.Owner, Session: t.Session, Since: t.Since, Until: n.Stat.Mtime,
		Ended: t.Ended, By: t.By, Orderly: t.Orderly,
	}
}

// heldBy describes who holds the lock in dir.
func (i *Info) heldBy(dir string) string {
	switch {
	case i == nil:
		return dir + " is held"
	case i.Delayed != nil:
		d := i.Delayed
		return fmt.Sprintf("%s was held by %s, token %d, whose session has ended; its lock delay lasts until %s",
			dir, d.Owner, d.Token, d.Until.Std().UTC().Format(time.RFC3339Nano))
	case len(i.Holders) == 0 && i.MinHoldOf != 0:
		return fmt.Sprintf("the minimum hold of %s by its last holder, token %d, isn't over", dir, i.MinHoldOf)
	case len(i.Holders) == 0:
		return dir + " was held, but is free now"
	}
	h := i.Holders[0]
	s := fmt.Sprintf("%s is held by %s, token %d", dir, h.Owner, h.Token)
	if n := len(i.Holders); n > 1 {
		s += fmt.Sprintf(", and %d more", n-1)
	}
	if i.Others > 0 && i.Mode != exclusive {
		return s + fmt.Sprintf("; %d others hold it or wait", i.Others)
	}
	if n := i.Waiting(); n > 0 {
		s += fmt.Sprintf("; %d wait", n)
	}
	return s
}
