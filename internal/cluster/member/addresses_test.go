package member

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// move gives a stopped member a new address, which only its own list has.
func (x *node) move() {
	x.addr = testenv.FreeAddr(x.c.t)
	x.cfg.Members = slices.Clone(x.cfg.Members)
	i := slices.IndexFunc(x.cfg.Members, func(p peer.Member) bool { return p.Name == x.cfg.Name })
	x.cfg.Members[i].Addr = x.addr
}

// restart starts the member with its own last list.
func (x *node) restart() {
	x.halt()
	x.c.list = x.cfg.Members
	x.start()
}

func (x *node) seesAddressOf(other *node) {
	x.c.t.Helper()
	x.c.until(x.cfg.Name+" has the address of "+other.cfg.Name, func() bool {
		seat := x.membership().Seat(other.cfg.Name)
		return seat != nil && seat.Addr == other.addr
	})
}

// checkpoint writes until a checkpoint has the present state. Without one, a member that restarts
// alone has an empty state.
func (x *node) checkpoint() {
	x.c.t.Helper()
	committed := x.Status().Committed
	for i := range 2 * replica.CheckpointEvery {
		x.create(fmt.Sprint("/filler", i))
	}
	x.c.until(x.cfg.Name+" has a checkpoint", func() bool { return x.Status().CheckpointIndex >= committed })
}

// becomeCopy stops the cluster, and makes a list of its first n members with new addresses. To the
// members, their directories are now copies. The test fails if one dials an address of the
// original. The result has a line for each dial.
func (c *cluster) becomeCopy(n int) *lines {
	var original []string
	c.list = nil
	for _, x := range c.nodes {
		x.halt()
		original = append(original, x.addr)
	}

	for _, x := range c.nodes[:n] {
		for slices.Contains(original, x.addr) {
			x.addr = testenv.FreeAddr(c.t)
		}
		c.list = append(c.list, peer.Member{Name: x.cfg.Name, Addr: x.addr})
	}

	dials := new(lines)
	for _, x := range c.nodes {
		x.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if i := slices.Index(original, addr); i >= 0 {
				c.t.Errorf("%s of the copy has dialled n%d of the original", x.cfg.Name, i+1)
				return nil, net.ErrClosed
			}
			fmt.Fprintln(dials, x.cfg.Name, addr)
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	return dials
}

// keepsDialling waits until x has dialled an absent member several times. By then, x has tried
// each address that it has for that member.
func (x *node) keepsDialling(absent *node, dials *lines) {
	x.c.t.Helper()
	line := fmt.Sprintln(x.cfg.Name, absent.addr)
	before := dials.count(line)
	x.c.until(x.cfg.Name+" dials "+absent.cfg.Name, func() bool { return dials.count(line) > before+3 })
}

// The copy lacks a voter, and its list lacks a learner, so neither ever reports a new address.
func TestCopyStaysApart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	n1, n2 := c.nodes[0], c.nodes[1]
	n3, n4 := c.nodes[2], c.add()
	n1.settled(3)
	n1.plan(&op.SetMember{Name: "n4", Action: op.AddLearner})
	n4.start()
	n1.settled(4)
	n1.checkpoint()
	n5 := c.add()
	dials := c.becomeCopy(3)

	for range 2 { // alone
		n1.halt()
		n1.start()
		n1.keepsDialling(n3, dials)
	}
	c.until("n1 says why it ignores the addresses", func() bool { return n1.log.has("this may be a copy") })
	for range 2 { // with a majority, which changes the state
		for _, x := range []*node{n1, n2} {
			x.halt()
			x.start()
		}
		n1.seesAddressOf(n1)
		n1.seesAddressOf(n2)
		n1.keepsDialling(n3, dials)
		n2.keepsDialling(n3, dials)
	}

	for _, x := range n1.Status().Members {
		if want := n1.configuredAddr(x.Name); x.PeerAddr != want {
			t.Errorf("the status has the address %q for %s, want %q", x.PeerAddr, x.Name, want)
		}
	}

	// A new member has only the log to go by.
	n5.addr = testenv.FreeAddr(t)
	c.list = append(slices.Clone(c.list), peer.Member{Name: "n5", Addr: n5.addr})
	n1.plan(&op.SetMember{Name: "n5", Action: op.AddLearner})
	n5.start()
	n5.settled(5)
	n5.keepsDialling(n3, dials)
}

// A member behind NAT may list itself as 0.0.0.0, so its copy has one address of the original.
func TestCopyOfMemberWithWildcard(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	n1, n3 := c.nodes[0], c.nodes[2]
	n1.settled(3)

	const wildcard = "0.0.0.0:1"
	nameWildcard := func(list []peer.Member) {
		n1.cfg.Members = slices.Clone(list)
		n1.cfg.Members[0].Addr = wildcard
		n1.restart()
	}
	for _, x := range c.nodes {
		x.halt()
		x.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.Replace(addr, wildcard, n1.addr, 1))
		}
		x.start()
	}
	nameWildcard(c.list)
	c.until("the state has the wildcard", func() bool {
		seat := n1.membership().Seat("n1")
		return seat != nil && seat.Addr == wildcard
	})
	n1.checkpoint()

	dials := c.becomeCopy(3)
	nameWildcard(c.list)
	n1.keepsDialling(n3, dials)
}

// The last member that moves has a list without any address of the state, as a copy has.
func TestMovesWithOutdatedLists(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	c.nodes[0].settled(3)
	for _, x := range c.nodes {
		x.halt()
		x.move()
		x.restart()
		for _, other := range c.nodes {
			other.seesAddressOf(x)
		}
		x.create("/" + x.cfg.Name)
	}

	for i, x := range c.nodes {
		for _, other := range c.nodes {
			other.halt()
		}
		x.restart()
		c.nodes[(i+1)%3].restart()
		x.create(fmt.Sprint("/pair", i))
	}
}

// A cluster that has moved as a whole looked like a copy. Its members can still move one by one.
func TestMovesAfterAllHaveMoved(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	n1, n2 := c.nodes[0], c.nodes[1]
	n1.settled(3)
	c.becomeCopy(3)
	c.start()
	for _, x := range c.nodes {
		n1.seesAddressOf(x)
	}

	for _, x := range []*node{n1, n2} {
		x.halt()
		x.cfg.Dial = nil // the new port may be one of the original's
		x.move()
		x.restart()
		n1.seesAddressOf(x)
		n2.seesAddressOf(x)
	}
	n1.create("/a")

	c.nodes[2].halt()
	n2.halt()
	n1.restart()
	n2.restart()
	n1.create("/b")
}

// Each member may reach the others by addresses that only its own list has, as through proxies.
// Each then takes the state for a copy's, and they must not erase each other's addresses for ever.
func TestListsWithoutCommonAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, 3).start()
	c.nodes[0].settled(3)
	c.becomeCopy(3)
	list := c.list
	for i, x := range c.nodes {
		x.cfg.Members = slices.Clone(list)
		for j, p := range list {
			if j != i {
				x.cfg.Members[j].Addr = x.cfg.Name + "/" + p.Addr
			}
		}
		dial := x.cfg.Dial
		x.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return dial(ctx, strings.TrimPrefix(addr, x.cfg.Name+"/"))
		}
		x.restart()
	}

	c.until("the state has all addresses", func() bool {
		ms := c.nodes[0].membership()
		return len(ms.Members) == 3 && !slices.ContainsFunc(list, func(p peer.Member) bool { return ms.Seat(p.Name).Addr != p.Addr })
	})
}
