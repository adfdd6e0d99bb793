package coord

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// pipe drives a pipeline step by step. Requests have names, and sent frames are shown as text.
type pipe struct {
	t     *testing.T
	p     *pipeline
	calls map[string]*call
	ids   map[string]uint64
}

func newPipe(t *testing.T) *pipe {
	x := &pipe{t, newPipeline(true), map[string]*call{}, map[string]uint64{}}
	x.attach(1)
	return x
}

func (x *pipe) attach(next uint64) {
	x.p.attached(&frame.Welcome{NextSeq: next, Requests: 100, Message: 1 << 20})
}

func (x *pipe) write(names ...string) {
	for _, n := range names {
		x.calls[n] = &call{o: &op.Delete{Path: "/" + n}, done: make(chan answer, 1)}
		x.p.add(x.calls[n])
	}
}

// sends checks what is sent now: names with their numbers, and what is acknowledged.
func (x *pipe) sends(want string) {
	x.t.Helper()
	var got []string
	d := frame.FromClient(x.p.take(nil, 1<<20))
	for {
		f, err := d.Next()
		if err == io.EOF {
			break
		}
		w := f.(*frame.Write)
		name := w.Op.(*op.Delete).Path[1:]
		x.ids[name] = w.ID
		got = append(got, fmt.Sprintf("%s=%d ack %d", name, w.Seq, w.Ack))
	}
	if s := strings.Join(got, ", "); s != want {
		x.t.Errorf("it sends %q, not %q", s, want)
	}
}

// replies answers a request.
func (x *pipe) replies(name string, want verdict, err *op.Error) {
	x.t.Helper()
	if v := x.p.reply(&frame.Reply{ID: x.ids[name], Result: &op.Result{Err: err}}); v != want {
		x.t.Errorf("after the response to %s it says %d, not %d", name, v, want)
	}
}

// answered checks whether a call has its response, and which.
func (x *pipe) answered(name string, code op.Code) {
	x.t.Helper()
	select {
	case a := <-x.calls[name].done:
		if (code == op.OK && a.err != nil) || (code != op.OK && a.result != nil && a.result.Err == nil) {
			x.t.Errorf("%s is answered %v, not %s", name, a.err, code)
		}
	default:
		x.t.Errorf("%s has no response", name)
	}
}

// Numbers aren't reused until all requests after a refused one have been answered.
func TestRefusalWaitsForThoseBehind(t *testing.T) {
	x := newPipe(t)
	x.write("a", "b", "c")
	x.sends("a=1 ack 1, b=2 ack 1, c=3 ack 1")
	x.replies("a", fine, op.Errorf(op.Overloaded, ""))
	x.write("d")
	x.sends("")
	x.replies("b", fine, op.Errorf(op.OutOfOrder, ""))
	x.sends("")
	x.replies("c", pause, op.Errorf(op.OutOfOrder, ""))
	x.sends("")
	x.p.endRests()
	x.sends("a=1 ack 1, b=2 ack 1, c=3 ack 1, d=4 ack 1")
	for _, n := range []string{"a", "b"} {
		x.replies(n, fine, nil)
		x.answered(n, op.OK)
	}
	x.write("e")
	x.sends("e=5 ack 3")
}

// An abandoned request keeps its number while it is in progress.
func TestOrphanKeepsItsNumber(t *testing.T) {
	x := newPipe(t)
	x.write("a", "b")
	x.sends("a=1 ack 1, b=2 ack 1")
	if !x.p.abandon(x.calls["b"]) {
		t.Error("what was sent can't happen any more")
	}
	x.replies("a", fine, op.Errorf(op.Overloaded, ""))
	x.write("c")
	x.sends("") // b may still be admitted as 2
	x.replies("b", pause, op.Errorf(op.OutOfOrder, ""))
	x.sends("")
	x.p.endRests()
	x.sends("a=1 ack 1, c=2 ack 1")
}

// After a final refusal, the next request gets the number.
func TestRefusedForGood(t *testing.T) {
	x := newPipe(t)
	x.write("a", "b")
	x.sends("a=1 ack 1, b=2 ack 1")
	x.replies("a", fine, op.Errorf(op.Denied, ""))
	x.replies("b", fine, op.Errorf(op.OutOfOrder, ""))
	x.answered("a", op.Denied)
	x.sends("b=1 ack 1")
	x.p.abandon(x.calls["b"])
	if len(x.p.ordered) != 1 {
		t.Error("it is not under way")
	}
}

// On a new connection, applied requests are retried with their numbers, and the others get the following numbers.
func TestAttachmentTellsWhatWasDecided(t *testing.T) {
	x := newPipe(t)
	x.write("a", "b", "c", "d")
	x.sends("a=1 ack 1, b=2 ack 1, c=3 ack 1, d=4 ack 1")
	x.p.detached(errDown)
	x.sends("a=1 ack 1, b=2 ack 1, c=3 ack 1, d=4 ack 1") // what would be, were there a connection
	x.p.detached(errDown)
	x.p.abandon(x.calls["b"])
	x.attach(4)
	x.sends("a=1 ack 1, c=3 ack 1, d=4 ack 1")
	x.replies("a", fine, nil)
	x.write("e")
	x.sends("e=5 ack 3")
	x.p.detached(errDown)
	x.p.abandon(x.calls["d"]) // surely not done, as far as the next attachment tells
	x.attach(4)
	x.sends("c=3 ack 3, e=4 ack 3")
}

// An unknown outcome is found out over another connection.
func TestUnknownIsAskedAgain(t *testing.T) {
	x := newPipe(t)
	x.write("a", "b")
	x.sends("a=1 ack 1, b=2 ack 1")
	x.replies("a", move, &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown})
	x.p.detached(errLeft)
	x.attach(2)
	x.sends("a=1 ack 1, b=2 ack 1")
}

// If the session ends before a client has received a result over another connection, the outcome is unknown.
func TestResultLostWithItsSession(t *testing.T) {
	x := newPipe(t)
	x.write("a", "b")
	x.sends("a=1 ack 1, b=2 ack 1")
	x.p.detached(errDown)
	x.attach(2)
	x.sends("a=1 ack 1, b=2 ack 1")
	for _, name := range []string{"a", "b"} {
		x.replies(name, fine, &op.Error{Code: op.SessionExpired, Outcome: op.Decided})
	}
	if a, b := <-x.calls["a"].done, <-x.calls["b"].done; a.result.Err.Outcome != Unknown || b.result.Err.Outcome != Decided {
		t.Errorf("executed: %v, not executed: %v", a.err, b.err)
	}
}

// A write without a number that nobody waits for any more is ended at the server.
func TestAbandonedWriteEnds(t *testing.T) {
	p := newPipeline(false)
	p.attached(&frame.Welcome{Requests: 100, Message: 1 << 20})
	c := &call{o: &op.Delete{Path: "/a"}, done: make(chan answer, 1)}
	p.add(c)
	write, err := frame.FromClient(p.take(nil, 1<<20)).Next()
	if err != nil {
		t.Fatal(err)
	}
	if !p.abandon(c) {
		t.Error("what was sent can't have been done")
	}
	end, err := frame.FromClient(p.take(nil, 1<<20)).Next()
	if u, ok := end.(*frame.Unwatch); err != nil || !ok || u.Watch != write.(*frame.Write).ID {
		t.Errorf("it sends %+v, %v", end, err)
	}
}

// If the limit on requests was lowered, a write that has taken effect may not fit into the next connection.
func TestRetryTooLargeIsUnknown(t *testing.T) {
	x := newPipe(t)
	x.write("sent")
	x.sends("sent=1 ack 1")
	x.p.detached(errDown)
	x.write("new")
	x.p.attached(&frame.Welcome{NextSeq: 2, Requests: 100, Message: 1})
	x.sends("")
	for name, want := range map[string]Outcome{"sent": Unknown, "new": Refused} {
		if err := (<-x.calls[name].done).err.(*Error); err.Code != op.TooLarge || err.Outcome != want {
			t.Errorf("%s has the error %s with the outcome %s, not %s", name, err.Code, err.Outcome, want)
		}
	}
}

// A member reports each refusal of a write with a key as unknown, because it can't tell whether the key was used before.
// The write is sent again only if that can help.
func TestKeyedWriteReportsLastingRefusal(t *testing.T) {
	for code, want := range map[op.Code]verdict{
		op.NoSpace: fine, op.WindowFull: fine, op.TooLarge: fine, op.Denied: fine, op.BadRequest: fine,
		op.OutcomeUnknown: move, op.Internal: move, op.Superseded: move, op.NoLeader: move,
		op.Overloaded: pause, op.RateLimited: pause,
	} {
		t.Run(code.String(), func(t *testing.T) {
			x := newPipe(t)
			x.calls["a"] = &call{o: &op.Delete{Path: "/a"}, key: "k", done: make(chan answer, 1)}
			x.p.add(x.calls["a"])
			x.sends("a=0 ack 0")
			x.replies("a", want, &op.Error{Code: code, Outcome: op.Unknown})
			if want != fine {
				x.p.endRests()
				x.sends("a=0 ack 0")
				return
			}
			x.answered("a", code)
			x.sends("")
		})
	}
}

func TestNoRoomForKeyLeavesEarlierCopyInDoubt(t *testing.T) {
	for lost, want := range map[bool]Outcome{false: Decided, true: Unknown} {
		x := newPipe(t)
		c := &call{o: &op.Delete{Path: "/a"}, key: "k", done: make(chan answer, 1)}
		x.p.add(c)
		x.sends("a=0 ack 0")
		if lost {
			x.p.detached(io.EOF)
			x.attach(1)
			x.sends("a=0 ack 0")
		}

		x.replies("a", fine, &op.Error{Code: op.WindowFull, Outcome: Decided})
		err := (<-c.done).result.Err
		if err.Outcome != want || errors.Is(err, ErrOutcomeUnknown) != lost {
			t.Errorf("connection lost: %t; got %v (%s), want %s", lost, err, err.Outcome, want)
		}
	}
}

// The reason for leaving ends up in the errors of calls, so it must not wrap a nil *Error.
func TestLeavingAfterSuccess(t *testing.T) {
	err := new(engine).follow(move, &op.Result{})
	if _, wraps := errors.AsType[*Error](err); wraps || !errors.Is(err, errLeft) {
		t.Errorf("the reason is %#v", err)
	}
}
