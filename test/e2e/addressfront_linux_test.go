package e2e

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/coord-kv/coord/test/testenv"
)

// These are the forms of address.
const (
	listOfNames = "list of names"
	oneName     = "one name"
	tcpBalancer = "balancer"
)

var addressForms = []string{listOfNames, oneName, tcpBalancer}

// addressFront is the cluster as one client process sees it: names, addresses and relays that no
// other process uses. At first only the victim can be reached, so that every connection of the
// client leads there when the fault begins, wherever the client has tried first.
type addressFront struct {
	t       *testing.T
	dns     *nameServer
	form    string
	port    int
	members []*process // the victim is the first
	ips     []string   // of the members; a balancer has only the first

	listeners [3]net.Listener
	toVictim  sync.Map // has each net.Conn of the client to the victim's first address as a key
	opened    atomic.Bool
	vanished  atomic.Bool // the victim's first address is silent
	balanced  atomic.Int64
}

func startFront(t *testing.T, dns *nameServer, form string, members []*process) *addressFront {
	f := &addressFront{t: t, dns: dns, form: form, members: members, port: testenv.FreePort(t)}
	f.ips = []string{"127.0.0.4", "127.0.0.5", "127.0.0.6"}
	f.publish()
	f.listen(0)
	return f
}

// records returns the addresses of each name.
func (f *addressFront) records() [][]string {
	a, b := f.ips[0], f.ips[1]
	c := f.ips[2]
	return map[string][][]string{listOfNames: {{a}, {b}, {c}}, oneName: {{a, b, c}}, tcpBalancer: {{a}}}[f.form]
}

func (f *addressFront) host(i int) string { return fmt.Sprintf("coord-%d.p%d.test", i, f.port) }

func (f *addressFront) endpoints() string {
	var urls []string
	for i := range f.records() {
		urls = append(urls, fmt.Sprintf("http://%s:%d", f.host(i), f.port))
	}
	return strings.Join(urls, ",")
}

func (f *addressFront) publish() {
	for i, ips := range f.records() {
		f.dns.set(f.host(i), ips...)
	}
}

func (f *addressFront) allNamesAnswered() bool {
	for i := range f.records() {
		if !f.dns.hasAnswered(f.host(i)) {
			return false
		}
	}
	return true
}

func (f *addressFront) silenceDNS() {
	for i := range f.records() {
		f.dns.set(f.host(i))
	}
}

// open lets the client reach the other members too.
func (f *addressFront) open() {
	f.opened.Store(true)
	f.admit(1, 2)
}

// admit lets the addresses of these members accept connections. A balancer always does.
func (f *addressFront) admit(members ...int) {
	if f.form != tcpBalancer {
		for _, i := range members {
			f.listen(i)
		}
	}
}

// refuse is the opposite of admit. It also closes the connections.
func (f *addressFront) refuse(members ...int) {
	if f.form != tcpBalancer {
		for _, i := range members {
			f.listeners[i].Close()
		}
	}
}

// vanish drops every packet to the victim's address, like a machine that is gone.
func (f *addressFront) vanish() {
	drop := unix.SockFilter{Code: unix.BPF_RET}
	f.vanished.Store(true)
	if f.form != tcpBalancer {
		filterPackets(f.t, f.listeners[0].(syscall.Conn), drop)
	}
	for conn := range f.toVictim.Range {
		filterPackets(f.t, conn.(syscall.Conn), drop)
	}
}

// move gives the victim a new address. A balancer goes on using the old one.
func (f *addressFront) move() {
	if f.form != tcpBalancer {
		f.ips[0] = "127.0.0.7"
		f.listen(0)
	}
}

// balance chooses the victim twice, and then each member in turn.
func (f *addressFront) balance() int {
	if !f.opened.Load() {
		return 0
	}
	return int(max(f.balanced.Add(1)-2, 0) % 3)
}

func (f *addressFront) listen(member int) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false) // which has no filters
	ln := orPanic(config.Listen(f.t.Context(), "tcp", fmt.Sprint(f.ips[member], ":", f.port)))
	f.t.Cleanup(func() { ln.Close() })
	f.listeners[member] = ln
	isNew := f.vanished.Load()

	go func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}
			defer near.Close()

			if f.form == tcpBalancer {
				member = f.balance()
			}
			go f.relay(near, f.members[member], member == 0 && !isNew)
		}
	}()
}

func (f *addressFront) relay(near net.Conn, to *process, mayVanish bool) {
	silent := func() bool { return mayVanish && f.vanished.Load() }
	if mayVanish {
		f.toVictim.Store(near, nil)
	}
	if silent() {
		return
	}

	far, err := net.Dial("tcp", to.http)
	if err != nil {
		near.Close()
		return
	}
	l := &link{t: f.t, isCut: silent}
	go l.carry(near, far, &l.congestedUp)
	l.carry(far, near, &l.congestedDown)
}

// filterPackets needs no firewall. It does nothing if the socket is closed.
func filterPackets(t *testing.T, socket syscall.Conn, code ...unix.SockFilter) {
	filter := &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	orPanic(socket.SyscallConn()).Control(func(fd uintptr) {
		if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, filter); err != nil {
			t.Errorf("attaching a filter: %v", err)
		}
	})
}
