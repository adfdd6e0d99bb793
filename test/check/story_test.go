package check

import (
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// story builds a correct history. A Namespace decides each request immediately, as its own entry. Tests then change one
// detail.
type story struct {
	t     *testing.T
	h     *History
	ns    *Namespace
	order int64
	calls uint64
}

func newStory(t *testing.T) *story { return &story{t: t, h: &History{}, ns: NewNamespace()} }

// now returns the next moment, one second after the previous one.
func (s *story) now() Moment {
	s.order++
	return Moment{s.order, time.Duration(s.order) * time.Second}
}

// attempt sends the request of a call again, and returns the response without passing it to the client.
func (s *story) attempt(c *Call) *op.Result {
	s.calls++
	r := *c.Request
	r.Tag = op.Tag{Member: 1, Boot: 1, Call: s.calls}
	c.Attempts = append(c.Attempts, Attempt{Tag: r.Tag})
	return s.decide(&r)
}

// decide adds a request to the log.
func (s *story) decide(r *op.Request) *op.Result {
	b := &op.Batch{Wall: op.Time(s.order), Age: 1000, Requests: []*op.Request{r}}
	now := s.now()
	before := max(0, now.At-time.Second)
	s.h.Log = append(s.h.Log, Entry{Since: before, Index: uint64(len(s.h.Log) + 1), Term: 1, Data: b.Append(nil), Proposed: now, Applied: now})
	s.ns.Begin(b)
	res, _ := s.ns.Do(r)
	return &res
}

func (s *story) begin(client int, r *op.Request) *Call {
	c := &Call{Client: client, Start: s.now(), Request: r}
	s.h.Calls = append(s.h.Calls, c)
	return c
}

func (s *story) end(c *Call, res *op.Result) {
	c.Result = res
	if n := len(c.Attempts); n > 0 {
		c.Attempts[n-1].Result = res
	}
	c.End = s.now()
}

// do sends a request and passes the response to the client.
func (s *story) do(client int, r *op.Request) *Call {
	c := s.begin(client, r)
	s.end(c, s.attempt(c))
	return c
}

func (s *story) write(client int, o op.Op) *Call { return s.do(client, &op.Request{Op: o}) }

func (s *story) create(path, data string) *Call {
	return s.write(1, &op.Create{Path: path, Data: []byte(data)})
}

func (s *story) set(path, data string) *Call {
	return s.write(1, &op.Set{Path: path, Data: []byte(data), If: op.Always})
}

func (s *story) read(client int, level op.Level, o op.Op) *Call {
	c := s.begin(client, &op.Request{Op: o})
	c.Read = &op.ReadOptions{Level: level}
	res := s.ns.Read(o)
	c.Info = op.ReadInfo{Level: level, Zxid: s.ns.Zxid(), Staleness: -1}
	s.end(c, &res)
	return c
}

func (s *story) open(client int) op.SessionID {
	return s.write(client, &op.OpenSession{Timeout: 10 * time.Second}).Result.Session.ID
}

func (s *story) sequenced(client int, id op.SessionID, seq uint64, o op.Op) *op.Request {
	return &op.Request{Session: id, Epoch: 1, Seq: seq, Op: o}
}

func (s *story) ephemeral(id op.SessionID, path string) *Call {
	return s.do(1, &op.Request{Session: id, Op: &op.Create{Path: path, Kind: op.Ephemeral}})
}

// finish adds the correct final state.
func (s *story) finish() {
	s.h.Finals = append(s.h.Finals, Final{
		Member: 1, Index: uint64(len(s.h.Log)), Zxid: s.ns.Zxid(), Nodes: s.ns.Nodes(), Sessions: s.ns.Alive(),
	})
}

// rejects requires that a checker returns an error with this text.
func (s *story) rejects(check func(*History) error, why string) {
	s.t.Helper()
	err := check(s.h)
	switch {
	case err == nil:
		s.t.Errorf("accepted a history in which %q is wrong", why)
	case !strings.Contains(err.Error(), why):
		s.t.Errorf("said %q, not that %q", err, why)
	}
}

// accepts requires that all checkers accept the history.
func (s *story) accepts() {
	s.t.Helper()
	for _, c := range Checkers() {
		if err := c.Check(s.h); err != nil {
			s.t.Errorf("%s: %v", c.Name, err)
		}
	}
}
