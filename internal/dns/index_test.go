package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// historyMember is a state machine with its event history.
type historyMember struct {
	t       *testing.T
	machine *fsm.Machine
	history *watch.History
}

func newHistoryMember(t *testing.T) *historyMember {
	m := &historyMember{t, fsm.New(), watch.New(watch.Limits{}, nil, 0, 0)}
	m.write(&op.SetLevel{Level: fsm.MaxLevel})
	return m
}

func (m *historyMember) View(context.Context, op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	return m.machine.View(), op.ReadInfo{}, nil
}

func (m *historyMember) Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error) {
	return m.history.Subscribe(f, from)
}

func (m *historyMember) write(o op.Op) {
	m.t.Helper()
	done := m.machine.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: []op.Identity{op.Super}}}})
	if err := done.Results[0].Err; err != nil {
		m.t.Fatalf("%#v: %v", o, err)
	}
	m.history.SetRules(m.machine.Access())
	m.history.Publish(done.Events, m.machine.Zxid())
}

// instanceOp writes instance i, which has a tag of its own.
func instanceOp(service string, i int, status string) op.Op {
	return &op.Create{
		Path: fmt.Sprintf("/services/%s/%d", service, i), Parents: true, Replace: true,
		Data: fmt.Appendf(nil, `{"address":"10.1.%d.%d","port":80,"tags":["n%d"],"status":%q}`, i/250, i%250, i, status),
	}
}

func (m *historyMember) fill(service string, instances int) {
	for i := range instances {
		m.write(instanceOp(service, i, "passing"))
	}
}

func (s *Server) query(name string, kind uint16) *dns.Msg {
	req := new(dns.Msg).SetQuestion(name+".service.coord.", kind)
	return s.answer(context.Background(), req, s.tcp.Addr(), dns.MinMsgSize)
}

// The cost of a query doesn't depend on the size of its service, also between other writes.
func TestCostOfQuery(t *testing.T) {
	m := newHistoryMember(t)
	m.fill("few", 30)
	m.fill("big", 1000)
	s := serve(t, Config{Source: m})

	for _, tag := range []string{"", "n7.", "absent."} {
		for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV} {
			allocations := func(service string) float64 {
				return testing.AllocsPerRun(10, func() {
					m.write(instanceOp("other", 0, "passing"))
					s.query(tag+service, kind)
				})
			}
			if few, big := allocations("few"), allocations("big"); big > 1.5*few {
				t.Errorf("%s with the tag %q: %v allocations with 1,000 instances, and %v with 30", dns.Type(kind), tag, big, few)
			}
		}
	}
}

func TestQueryShowsEachChangeAtOnce(t *testing.T) {
	closed := []op.ACL{{Perms: op.Read | op.Admin, Scheme: "x509", ID: "CN=admin"}}
	for _, test := range []struct {
		change         op.Op
		records, rcode int
	}{
		{instanceOp("web", 20, "passing"), 21, dns.RcodeSuccess},
		{instanceOp("web", 0, "warning"), 19, dns.RcodeSuccess},
		{&op.Delete{Path: "/services/web/0", If: op.Always}, 19, dns.RcodeSuccess},
		{&op.SetACL{Path: "/services/web/0", ACL: closed, Version: op.AnyVersion}, 19, dns.RcodeSuccess},
		{&op.SetACL{Path: "/services/web", ACL: closed, Version: op.AnyVersion}, 0, dns.RcodeRefused},
		{&op.SetRule{Path: "/", ACL: closed}, 0, dns.RcodeRefused},
	} {
		for _, historyLost := range []bool{false, true} {
			m := newHistoryMember(t)
			m.fill("web", 20)
			s := serve(t, Config{Source: m})
			s.query("web", dns.TypeA)

			m.write(test.change)
			if historyLost {
				m.history = watch.New(watch.Limits{}, nil, 0, m.machine.Zxid())
			}

			if got := s.query("web", dns.TypeA); len(got.Answer) != test.records || got.Rcode != test.rcode {
				t.Errorf("after %+v: got %s, want %d records and the code %d", test.change, show(got), test.records, test.rcode)
			}
		}
	}
}

func TestDrawIsUniform(t *testing.T) {
	p := pool{list: []*target{{host: "a"}, {host: "b"}, {host: "c"}, {host: "d"}}}

	const orders, each = 24, 200
	random, counts := rand.New(rand.NewPCG(1, 1)), map[string]int{}
	for range orders * each {
		order := ""
		for x := range p.draw(random.IntN) {
			order += x.host
		}
		counts[order]++
	}

	for order, n := range counts {
		if len(counts) != orders || n < each*3/4 || n > each*5/4 {
			t.Errorf("%q came %d times among %d orders, want about %d times among %d", order, n, len(counts), each, orders)
		}
	}
}
