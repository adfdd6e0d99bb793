//go:build linux

package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// quality describes a bad link, in one direction.
type quality struct {
	delay  time.Duration
	loss   float64       // part of the packets that is lost
	mtu    int           // longer packets are lost; 0 for no limit
	rate   int           // bytes per second; 0 for no limit
	buffer time.Duration // with a rate: a packet that would wait for longer is lost
}

// relay is a station on the switch that passes packets on, as a bad link would. Machines send their packets there because their
// neighbour tables say so. A TCP proxy would be simpler, but would hide retransmissions and congestion control from the members.
type relay struct {
	tap     *os.File
	quality atomic.Pointer[quality]
	hit     atomic.Int64 // packets that were lost, or held back for at least noticeable
}

const noticeable = 50 * time.Millisecond

// station returns the Ethernet address of the machine whose IP address ends in n.
func station(n byte) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 0, n} }

var relayStation, absentStation = station(200), station(201)

// theRelay connects the relay to the switch. It runs until the test ends.
var theRelay = sync.OnceValues(func() (*relay, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == nil {
		device, _ := unix.NewIfreq("relay")
		device.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI) // without offloads, so packets arrive as they are on a wire
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, device)
	}
	if err != nil {
		return nil, fmt.Errorf("couldn't create a device with /dev/net/tun: %w", err)
	}
	y := &relay{tap: os.NewFile(uintptr(fd), "relay")}
	y.quality.Store(new(quality))
	go y.run()
	return y, sh(fmt.Sprint("ip link set relay master switch up txqueuelen ", maxPackets))
})

const maxPackets = 10_000 // in a queue

type packet struct {
	frame []byte
	due   time.Time
}

// wire is one direction between two machines.
type wire struct {
	packets chan packet
	free    time.Time // when it has sent all packets so far
}

// admit returns when a packet arrives, or false if it is lost.
func (w *wire) admit(q *quality, size int, now time.Time) (due time.Time, ok bool) {
	wait := max(0, w.free.Sub(now))
	if (q.mtu > 0 && size > q.mtu) || rand.Float64() < q.loss || wait > q.buffer {
		return due, false
	}
	if q.rate > 0 {
		w.free = now.Add(wait + time.Duration(size)*time.Second/time.Duration(q.rate))
		now = w.free
	}
	return now.Add(q.delay), true
}

func (y *relay) run() {
	// Offsets: the end of the header of Ethernet, and the last bytes of the IPv4 addresses.
	const (
		header      = 14
		source      = 14 + 15
		destination = 14 + 19
	)
	wires, buffer := map[[2]byte]*wire{}, make([]byte, 1<<16)
	for {
		n, err := y.tap.Read(buffer)
		if err != nil {
			panic(err)
		}
		if n <= destination || !bytes.HasPrefix(buffer, relayStation) {
			continue
		}
		ends := [2]byte{buffer[source], buffer[destination]}
		if wires[ends] == nil {
			wires[ends] = &wire{packets: make(chan packet, maxPackets)}
			go y.deliver(wires[ends].packets)
		}
		w, now := wires[ends], time.Now()
		due, ok := w.admit(y.quality.Load(), n-header, now)
		if !ok || due.Sub(now) >= noticeable {
			y.hit.Add(1)
		}
		if ok && len(w.packets) < maxPackets {
			copy(buffer, station(ends[1]))
			copy(buffer[len(relayStation):], relayStation) // or the switch would look for the sender behind the relay
			w.packets <- packet{bytes.Clone(buffer[:n]), due}
		}
	}
}

func (y *relay) deliver(packets <-chan packet) {
	for p := range packets {
		time.Sleep(time.Until(p.due))
		if _, err := y.tap.Write(p.frame); err != nil {
			panic(err)
		}
	}
}

// degrade gives a quality to the links between some members and the other members, until the round heals them. Clients keep their
// good links.
func (r *round) degrade(q quality, machines ...*machine) *relay {
	y, err := theRelay()
	must(err)
	y.quality.Store(&q)
	y.hit.Store(0)
	for _, m := range machines {
		for _, o := range r.others(m) {
			m.divert(o.IP, relayStation)
			o.divert(m.IP, relayStation)
		}
	}
	return y
}
