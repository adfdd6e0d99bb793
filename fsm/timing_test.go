package fsm

import (
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// From state version 3 on, setting the timeout voids earlier expiries, and a longer timeout is kept until a keep-alive.
func TestSetTimeoutIsRecorded(t *testing.T) {
	for stateVersion, recorded := range map[uint32]bool{2: false, 3: true} {
		m := initial()
		do := func(in op.SessionID, o op.Op) Session {
			m.Apply(&op.Batch{Requests: []*op.Request{{Session: in, Op: o}}})
			audit(t, m)
			m = revive(t, m)
			s, _ := m.Session(1)
			return s
		}
		do(0, &op.SetLevel{Level: stateVersion})
		do(0, &op.OpenSession{Timeout: time.Minute})
		do(1, &op.SetTimeout{Session: 1, Timeout: 5 * time.Second})
		s := do(1, &op.SetTimeout{Session: 1, Timeout: 4 * time.Second})
		if (s.Former == time.Minute) != recorded {
			t.Errorf("version %d: the former timeout is %v", stateVersion, s.Former)
		}
		s = do(0, &op.SetDeadlines{Sessions: []op.Deadline{{Session: 1}}})
		if s.Former != 0 {
			t.Errorf("version %d: the former timeout is %v after a keep-alive", stateVersion, s.Former)
		}
		do(1, &op.SetTimeout{Session: 1, Timeout: s.Timeout})
		do(0, &op.Expire{Sessions: []op.Expiry{{Session: 1, Epoch: s.Revision, Timeout: s.Timeout}}})
		if m.Alive(1) != recorded {
			t.Errorf("version %d: alive is %t after an outdated expiry", stateVersion, m.Alive(1))
		}
	}
}
