package core

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// lagging is a cluster whose third member is behind. It has /x = "old", written at zxid before. The other two have
// acknowledged /x = "new", written at zxid after.
type lagging struct {
	*cluster
	before, after op.Zxid
}

func newLagging(t *testing.T) lagging {
	c := lagging{cluster: newCluster(t, 3)}
	c.before = c.do(1, &op.Create{Path: "/x", Data: []byte("old")}).Zxid
	c.ticks(2) // the third member has finished a ReadIndex round since the write
	c.drop = func(e envelope) bool { return (e.from == 3) != (e.m.To == 3) }
	c.after = c.do(1, &op.Set{Path: "/x", Data: []byte("new"), If: op.Always}).Zxid
	return c
}

// read returns what a client of member id reads of /x, or "" if the read has to wait. later then gets the response.
func (c lagging) read(id uint64, o op.ReadOptions) (now string, later *string) {
	c.t.Helper()
	value := func(v *fsm.View) string { return string(v.Read(&op.Get{Path: "/x"}, nil).Data) }
	v, _, err, served := c.cores[id].pub.Serve(o, c.now.Mono)
	switch {
	case err != nil:
		c.t.Fatal(err)
	case served:
		return value(v), nil
	}
	later = new(string)
	c.cores[id].Read(&Read{Options: o, Done: func(v *fsm.View, _ op.ReadInfo, err error) {
		*later = "an error"
		if err == nil {
			*later = value(v)
		}
	}})
	c.run()
	return *later, later
}

// TestLevelsOfALaggingMember shows at a member that is behind that each consistency level is really as weak as
// documented. The next stronger level waits there, until the member has caught up.
func TestLevelsOfALaggingMember(t *testing.T) {
	for _, test := range []struct {
		what   string
		weak   op.ReadOptions
		strong func(c lagging) op.ReadOptions
	}{
		{
			"a client doesn't read what it has written, unless it shows its position",
			op.ReadOptions{Level: op.Eventual},
			func(c lagging) op.ReadOptions { return op.ReadOptions{Level: op.Eventual, MinZxid: c.after} },
		},
		{
			"a bound of an hour is met by an old state, and one of no time isn't",
			op.ReadOptions{Level: op.Bounded, Max: time.Hour},
			func(lagging) op.ReadOptions { return op.ReadOptions{Level: op.Bounded} },
		},
		{
			"a new client may read an old state, unless it asks for the newest",
			op.ReadOptions{Level: op.Sequential},
			func(lagging) op.ReadOptions { return op.ReadOptions{Level: op.Linearizable} },
		},
		{
			"a client doesn't see another client's write, unless it has its position",
			op.ReadOptions{Level: op.Sequential},
			func(c lagging) op.ReadOptions { return op.ReadOptions{Level: op.Sequential, MinZxid: c.after} },
		},
	} {
		t.Run(test.what, func(t *testing.T) {
			c := newLagging(t)
			c.now.Mono++ // so that no state is as recent as this read
			if got, _ := c.read(3, test.weak); got != "old" {
				t.Errorf("the weaker level reads %q; nothing is seen of its weakness", got)
			}
			got, later := c.read(3, test.strong(c))
			if got != "" {
				t.Fatalf("the stronger level reads %q at a member that is cut off", got)
			}
			c.drop = nil
			for range 1000 { // Raft draws election timeouts at random
				c.ticks(1)
				if *later != "" {
					break
				}
			}
			if *later != "new" {
				t.Errorf("the stronger level reads %q in the end", *later)
			}
		})
	}
}

// TestReadsGoBack: a client that reads at one member and then at another can see an older state with eventual, unless
// it sends its position.
func TestReadsGoBack(t *testing.T) {
	c := newLagging(t)
	first, _ := c.read(1, op.ReadOptions{Level: op.Eventual})
	second, _ := c.read(3, op.ReadOptions{Level: op.Eventual})
	if first != "new" || second != "old" {
		t.Errorf("read %q, then %q; nothing is seen of time going back", first, second)
	}
	second, _ = c.read(3, op.ReadOptions{Level: op.Eventual, MinZxid: c.after})
	if second != "" {
		t.Errorf("with the position of the first read: %q", second)
	}
}

// TestBoundPasses: a bounded read limits the age of the state, not the number of writes. So the same state is fresh
// enough at first, but not later.
func TestBoundPasses(t *testing.T) {
	c := newLagging(t)
	o := op.ReadOptions{Level: op.Bounded, Max: time.Second}
	if got, _ := c.read(3, o); got != "old" {
		t.Errorf("bounded read at the lagging member within the bound = %q, want \"old\"", got)
	}
	c.ticks(21)
	if got, _ := c.read(3, o); got != "" {
		t.Errorf("read %q a second later", got)
	}
}

// TestReadsWithoutAQuorum: without a majority, eventual reads are answered, and linearizable ones wait.
func TestReadsWithoutAQuorum(t *testing.T) {
	c := newLagging(t)
	c.kill(1)
	c.kill(2)
	c.ticks(100)
	if got, _ := c.read(3, op.ReadOptions{Level: op.Eventual}); got != "old" {
		t.Errorf("eventual read without a quorum = %q, want \"old\"", got)
	}
	if got, _ := c.read(3, op.ReadOptions{}); got != "" {
		t.Errorf("linearizable read without a quorum = %q, want no data", got)
	}
}

// TestStalenessIsOfTheOwnRound: the reported staleness of a read belongs to the ReadIndex round that the read has
// waited for. This is also true at a member that is so far behind that the next round ends before it has applied the
// index of this one.
func TestStalenessIsOfTheOwnRound(t *testing.T) {
	c := newCluster(t, 3)
	c.do(1, &op.Create{Path: "/x"})
	c.ticks(2) // the third member has finished a ReadIndex round since the write
	last := c.cores[3].applied
	c.drop = func(e envelope) bool { return c.withhold(e, last) }
	c.ticks(40)

	var staleness [2]time.Duration
	for i := range staleness {
		c.do(1, &op.Set{Path: "/x", If: op.Always})
		c.cores[3].Read(&Read{Options: op.ReadOptions{Level: op.Bounded, Max: time.Second}, Done: func(_ *fsm.View, info op.ReadInfo, err error) {
			staleness[i] = info.Staleness
			if err != nil {
				t.Error(err)
			}
		}})
		c.run()
	}
	for i, waited := range staleness {
		if waited != 0 {
			t.Fatalf("the read was answered, %v old, before the member had what it asks for", waited)
		}
		last++
		for staleness[i] == 0 {
			c.ticks(1)
		}
		if d := staleness[i]; d < 0 || d > time.Second {
			t.Errorf("the bounded read was answered %v old", d)
		}
	}
}

// withhold removes the entries after last from messages to member 3.
func (c *cluster) withhold(e envelope, last uint64) bool {
	if e.m.To != 3 || e.m.Kind != FrameRaft {
		return false
	}
	m := new(raftpb.Message)
	if err := proto.Unmarshal(e.m.Payload, m); err != nil {
		c.t.Fatal(err)
	}
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	keep := slices.IndexFunc(m.Entries, func(x *raftpb.Entry) bool { return x.GetIndex() > last })
	if keep < 0 {
		return false
	}
	m.Entries = m.Entries[:keep]
	payload, err := proto.Marshal(m)
	if err != nil {
		c.t.Fatal(err)
	}
	e.m.Payload = payload
	c.arrive(e)
	return true
}
