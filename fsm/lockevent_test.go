package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// lockMachine is a machine with directories in which lock nodes of all kinds are created and deleted.
type lockMachine struct {
	t        *testing.T
	m        *machine
	rand     *rand.Rand
	sessions []op.SessionID
}

var lineDirs = []string{"/mutex", "/rw", "/slots"}

var lineNames = map[string][]string{
	"/mutex": {"a-lock-"}, "/rw": {"a-__READ__", "a-__READ__", "a-__WRIT__"}, "/slots": {"a" + locknode.SlotMark(3)},
}

// standing returns the lock nodes and whether each holds the lock, computed from the complete order. A node that has
// outlived its session isn't a lock node, but those behind it still wait for it.
func (l *lockMachine) standing() map[string]bool {
	holds := map[string]bool{}
	defer maps.DeleteFunc(holds, func(path string, _ bool) bool {
		return l.m.View().Read(&op.Exists{Path: path}, nil).Stat.Kind == op.TTL
	})
	for _, dir := range lineDirs {
		at, writers := 0, 0
		for sn := range l.m.Order(dir) {
			switch {
			case dir == "/slots":
				holds[op.Join(dir, sn.Name)] = at < 3
			case sn.Class == Shared:
				holds[op.Join(dir, sn.Name)] = writers == 0
			default:
				holds[op.Join(dir, sn.Name)] = at == 0
				writers++
			}
			at++
		}
	}
	return holds
}

// apply applies one request and compares its lock events with the change of the state. It returns the reasons of the
// deletions.
func (l *lockMachine) apply(o op.Op, session op.SessionID) (op.Result, []EndReason) {
	l.t.Helper()
	before := l.standing()
	done := l.m.Apply(&op.Batch{Wall: 7, Requests: []*op.Request{{Op: &op.Exists{Path: "/"}}, {Op: o, Session: session}}})
	after := l.standing()
	var want, got []string
	for path, held := range before {
		if _, still := after[path]; !still {
			want = append(want, fmt.Sprint(path, " ", map[bool]LockEventKind{true: GrantEnded, false: WaitEnded}[held]))
		}
	}
	for path, holds := range after {
		if holds && !before[path] {
			want = append(want, fmt.Sprint(path, " ", LockGranted))
		}
	}
	var why []EndReason
	for _, e := range done.Turns {
		got = append(got, fmt.Sprint(e.Path, " ", e.Kind))
		if e.Request != 1 || e.Came != 7 {
			l.t.Fatalf("Apply(%s) returned the lock event %+v, want Request 1 and Came 7", o.Verb(), e)
		}
		if e.Kind != LockGranted {
			why = append(why, e.Why)
		}
	}
	// A lock node that got and lost the lock in the same request never appeared as holder.
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		l.t.Fatalf("Apply(%+v) in session %v gave the turns\n%s\nwant\n%s", o, session, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return done.Results[1], why
}

func (l *lockMachine) open() op.SessionID {
	res, _ := l.apply(&op.OpenSession{Timeout: time.Minute}, 0)
	l.sessions = append(l.sessions, res.Session.ID)
	return res.Session.ID
}

func (l *lockMachine) enter(dir string, session op.SessionID) string {
	names := lineNames[dir]
	res, _ := l.apply(&op.Create{
		Path: op.Join(dir, names[l.rand.IntN(len(names))]), Kind: op.Ephemeral, TTL: time.Duration(l.rand.IntN(2)) * time.Minute, Sequence: true,
	}, session)
	return res.Path
}

func newLockMachine(t *testing.T, seed uint64) *lockMachine {
	l := &lockMachine{t: t, m: initial(), rand: rand.New(rand.NewPCG(seed, 0))}
	for _, dir := range lineDirs {
		l.apply(&op.Create{Path: dir}, 0)
	}
	return l
}

// TestLockEvents checks that there is exactly one event when a lock node gets the lock, and one when it is deleted, in
// random orders.
func TestLockEvents(t *testing.T) {
	for seed := range uint64(20) {
		l := newLockMachine(t, seed)
		for range 300 {
			switch n := l.rand.IntN(20); {
			case n == 0 || len(l.sessions) == 0:
				l.open()
			case n == 1 && len(l.sessions) > 3: // only sessions with one lock node, because a lock could be held for a moment in between otherwise
				i := l.rand.IntN(len(l.sessions))
				if s, _ := l.m.Session(l.sessions[i]); s.EphemeralCount() <= 1 {
					l.apply(&op.CloseSession{Session: s.ID, Killed: l.rand.IntN(2) == 0}, s.ID)
					l.sessions = slices.Delete(l.sessions, i, i+1)
				}
			case n < 11:
				l.enter(lineDirs[l.rand.IntN(3)], l.sessions[l.rand.IntN(len(l.sessions))])
			default:
				l.leave()
			}
		}
	}
}

func (l *lockMachine) leave() {
	paths := []string{}
	for _, dir := range lineDirs {
		for sn := range l.m.Order(dir) {
			paths = append(paths, op.Join(dir, sn.Name))
		}
	}
	if len(paths) > 0 {
		l.apply(&op.Delete{Path: paths[l.rand.IntN(len(paths))], If: op.Always}, 0)
	}
}

// TestEndReasons checks that an event has the reason of the deletion, and that a failed transaction has no events.
func TestEndReasons(t *testing.T) {
	l := newLockMachine(t, 1)
	a, b := l.open(), l.open()
	held := l.enter("/mutex", a)
	waiting := l.enter("/mutex", b)
	res, _ := l.apply(&op.Txn{Then: []op.Op{&op.Delete{Path: held, If: op.Always}, &op.Check{Path: "/nowhere", If: op.Always}}}, a)
	if res.Err == nil {
		t.Fatal("the transaction was done")
	}
	expect := func(want EndReason, o op.Op, session op.SessionID) {
		t.Helper()
		if res, why := l.apply(o, session); res.Err != nil || !slices.Equal(why, []EndReason{want}) {
			t.Errorf("Apply(%+v) = %v with the end reasons %v; want no error and only %v", o, res.Err, why, want)
		}
	}
	expect(ClosedByOwner, &op.Delete{Path: held, If: op.Always}, a)
	expect(Killed, &op.Delete{Path: waiting, If: op.Always}, a)
	l.enter("/mutex", b)
	s, _ := l.m.Session(b)
	expect(Expired, &op.Expire{Sessions: []op.Expiry{{Session: b, Epoch: s.Epoch, Timeout: s.Timeout}}}, 0)
	l.enter("/mutex", a)
	expect(ClosedByOwner, &op.CloseSession{Session: a}, a)
	l.enter("/mutex", l.open())
	expect(Killed, &op.Delete{Path: "/mutex", If: op.Always, Recursive: true}, 0)
}

// TestLockState checks the numbers of holders and waiters, and the arrival of the first waiter.
func TestLockState(t *testing.T) {
	l := newLockMachine(t, 2)
	s := l.open()
	for i, names := range [][]string{
		{"x-lock-", "y-lock-", "z-lock-"}, {"x-__READ__", "y-__READ__", "z-__WRIT__", "z-__READ__"}, {"x-slot3-", "x-slot3-"},
		{"x-__READ__"}, {},
	} {
		dir := fmt.Sprintf("/d%d", i)
		b := &op.Batch{Requests: []*op.Request{{Op: &op.Create{Path: dir}}}}
		l.m.Apply(b)
		for n, name := range names {
			create := &op.Create{Path: op.Join(dir, name), Kind: op.Ephemeral, Sequence: true}
			l.m.Apply(&op.Batch{Wall: op.Time(100 * n), Requests: []*op.Request{{Op: create, Session: s}}})
		}
		want := []LockState{{Mutex, 1, 2, 100}, {SharedLock, 2, 2, 200}, {Semaphore, 2, 0, 0}, {SharedLock, 1, 0, 0}, {}}[i]
		if got := l.m.View().Line(dir); got != want {
			t.Errorf("Line() with the nodes %v = %+v, want %+v", names, got, want)
		}
	}
}
