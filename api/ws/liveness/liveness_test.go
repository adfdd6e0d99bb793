package liveness

import (
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

const sec = time.Second

var errNoLeader, errExpired = op.Errorf(op.NoLeader, "no leader"), op.Errorf(op.SessionExpired, "expired")

// open returns a session with epoch 2 and a timeout of 12 s that was opened at time 0.
func open() *Session {
	s := new(Session)
	s.Open(1, 2, 12*sec, 0)
	return s
}

// start starts a keep-alive, which must be due.
func start(t *testing.T, s *Session, now time.Duration) *KeepAlive {
	t.Helper()
	if !s.Due(now) || s.Next() > now {
		t.Fatalf("at %v, no keep-alive is due; the next check is at %v", now, s.Next())
	}
	k := new(KeepAlive)
	s.Start(k, now)
	return k
}

// finish finishes a keep-alive, and checks which pings may be answered.
func finish(t *testing.T, s *Session, k *KeepAlive, err error, want ...Ping) {
	t.Helper()
	s.Finish(k, err)
	if !slices.Equal(k.Pings, want) {
		t.Errorf("after the result %v, the pings %v are answered; want %v", err, k.Pings, want)
	}
}

func TestNothingIsDueWithoutSession(t *testing.T) {
	var s Session
	s.Heard(sec)
	if s.Next() != Never {
		t.Errorf("the next check is at %v", s.Next())
	}
}

func TestOnlyFramesKeepAlive(t *testing.T) {
	s := open()
	if s.Due(time.Hour) {
		t.Error("the session of a silent client is kept alive")
	}
	s.Heard(sec)
	if s.Due(4*sec-1) || s.Next() != 4*sec {
		t.Errorf("a keep-alive is due at %v, want a third of the timeout", s.Next())
	}
	k := start(t, s, 4*sec)
	if k.Age != 3*sec {
		t.Errorf("the age is %v, want 3s", k.Age)
	}
	finish(t, s, k, nil)
	if s.Due(time.Hour) {
		t.Error("one frame causes two keep-alives")
	}
}

func TestOneKeepAliveAtATime(t *testing.T) {
	s := open()
	s.Heard(4 * sec)
	k := start(t, s, 4*sec)
	s.Heard(9 * sec)
	s.Ping(Ping{ID: 1})
	if s.Due(9 * sec) {
		t.Error("a second keep-alive is due")
	}
	finish(t, s, k, nil)
	start(t, s, 9*sec)
}

func TestPongNeedsLaterConfirmation(t *testing.T) {
	a := Ping{ID: 1}
	b := Ping{ID: 2}
	c := Ping{ID: 3}
	s := open()
	s.Ping(a)
	k := start(t, s, sec)
	s.Ping(b)
	finish(t, s, k, nil, a)

	k = start(t, s, sec)
	s.Ping(c)
	finish(t, s, k, errNoLeader)
	finish(t, s, start(t, s, 2*sec), nil, b, c)

	s.Ping(a)
	finish(t, s, start(t, s, 3*sec), errExpired)
	if s.Due(3 * sec) {
		t.Error("a ping of an expired session is tried again")
	}
}

func TestLostAfterHalfOfTheTimeout(t *testing.T) {
	for name, tt := range map[string]struct {
		results []error // of keep-alives at 1 s, 2 s, and so on; one more gets no result
		want    time.Duration
	}{
		"no result":                      {nil, 7 * sec},
		"failures don't extend the time": {[]error{errNoLeader, errNoLeader}, 7 * sec},
		"a confirmation does":            {[]error{errNoLeader, nil}, 9 * sec},
	} {
		t.Run(name, func(t *testing.T) {
			s, now := open(), sec
			for _, err := range tt.results {
				s.Ping(Ping{ID: 1})
				s.Finish(start(t, s, now), err)
				now += sec
			}
			s.Ping(Ping{ID: 1})
			k := start(t, s, now)
			if s.Lost(tt.want) || !s.Lost(tt.want+1) || s.Next() != tt.want+1 {
				t.Errorf("lost at %v, want right after %v", s.Next(), tt.want)
			}
			s.Finish(k, nil)
			if s.Lost(time.Hour) {
				t.Error("lost although the last keep-alive was confirmed")
			}
		})
	}
}

func TestChanges(t *testing.T) {
	code := func(err *op.Error) op.Code {
		if err == nil {
			return op.OK
		}
		return err.Code
	}
	for name, tt := range map[string]struct {
		leaving      bool
		change       fsm.SessionChange
		hangUp, read op.Code
		timeout      time.Duration
	}{
		"a new timeout":     {false, fsm.SessionChange{Epoch: 2, Timeout: sec}, op.OK, op.OK, sec},
		"an older epoch":    {false, fsm.SessionChange{Epoch: 1, Timeout: 12 * sec}, op.OK, op.OK, 12 * sec},
		"a takeover":        {false, fsm.SessionChange{Epoch: 3, Timeout: sec}, op.Superseded, op.OK, 12 * sec},
		"the end":           {false, fsm.SessionChange{Ended: true}, op.SessionExpired, op.SessionExpired, 12 * sec},
		"the end after bye": {true, fsm.SessionChange{Ended: true}, op.OK, op.OK, 12 * sec},
	} {
		s := open()
		if tt.leaving {
			s.Leave()
		}
		if hangUp, read := code(s.Apply(tt.change)), code(s.Ended()); hangUp != tt.hangUp || read != tt.read || s.Timeout() != tt.timeout {
			t.Errorf("%s: the connection gets %v, reads get %v, and the timeout is %v; want %v, %v and %v",
				name, hangUp, read, s.Timeout(), tt.hangUp, tt.read, tt.timeout)
		}
	}
}

func TestReusedKeepAliveAllocatesNothing(t *testing.T) {
	s, k := open(), new(KeepAlive)
	round := func() {
		s.Ping(Ping{ID: 1})
		s.Start(k, sec)
		s.Finish(k, nil)
	}
	round()
	if n := testing.AllocsPerRun(10, round); n != 0 || len(k.Pings) != 1 {
		t.Errorf("%v allocations, and %d pings in the last keep-alive", n, len(k.Pings))
	}
}
