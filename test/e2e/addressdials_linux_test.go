package e2e

import (
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sys/unix"
)

const (
	dialOutage = 20 * time.Second
	dialReturn = 5 * time.Second

	// maxDialRate limits the dials of one process in a second. A loop without a pause makes hundreds.
	maxDialRate = 50
)

// TestAddressDials counts the dials of each client while the cluster can't serve, and just after
// its return. Locks are lost then, but calls, watches and workers must resume.
func TestAddressDials(t *testing.T) {
	inOwnNetwork(t, func(t *testing.T, dns *nameServer) {
		counter := countDials(t)
		scenes := startScenes(t, "all down", "all frozen", "no quorum")
		for _, s := range scenes {
			s.addClients(dns, false)
			s.awaitWatches()
		}

		var all sync.WaitGroup
		during, after := make([]map[string]int, len(scenes)), make([]map[string]int, len(scenes))
		for i, s := range scenes {
			all.Go(func() {
				during[i] = counter.measure(s, s.beginOutage, dialOutage)
				after[i] = counter.measure(s, s.endOutage, dialReturn)
				s.round()
				s.awaitEvents()
				s.report()
			})
		}
		all.Wait()

		w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		defer w.Flush()
		fmt.Fprintf(w, "Dials in an outage of %v + in the %v after it.\nclient\taddress", dialOutage, dialReturn)
		for _, s := range scenes {
			fmt.Fprint(w, "\t", s.fault)
		}
		for _, client := range addressClients {
			for _, form := range addressForms {
				fmt.Fprintf(w, "\n%s\t%s", client, form)
				for i := range scenes {
					fmt.Fprintf(w, "\t%d + %d", during[i][client+form], after[i][client+form])
				}
			}
		}
		fmt.Fprintln(w)
	})
}

// down returns the members that the outage kills.
func (s *addressScene) down() []int {
	return map[string][]int{"all down": {0, 1, 2}, "no quorum": {1, 2}}[s.fault]
}

func (s *addressScene) beginOutage() {
	for _, c := range s.cells {
		c.open()
		c.refuse(s.down()...)
	}
	for _, i := range s.down() {
		s.members[i].kill()
	}

	if s.fault == "all frozen" {
		for _, p := range s.members {
			p.cmd.Process.Signal(syscall.SIGSTOP)
		}
	}
}

func (s *addressScene) endOutage() {
	for _, i := range s.down() {
		s.start(s.members[i])
	}
	for _, p := range s.members {
		p.cmd.Process.Signal(syscall.SIGCONT)
	}
	for _, c := range s.cells {
		c.admit(s.down()...)
	}
}

// dialCounter counts SYN packets by their port, because a listener doesn't see refused dials.
type dialCounter [1 << 16]atomic.Int32

func countDials(t *testing.T) *dialCounter {
	const flagsOffset, syn = 33, 2
	conn := orPanic(net.ListenIP("ip4:tcp", nil))
	t.Cleanup(func() { conn.Close() })
	conn.SetReadBuffer(4 << 20)
	filterPackets(t, conn,
		unix.SockFilter{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: syn, Jf: 1},
		unix.SockFilter{Code: unix.BPF_RET, K: 128},
		unix.SockFilter{Code: unix.BPF_RET})

	counter := new(dialCounter)
	go func() {
		for header := make([]byte, 128); ; {
			if _, _, err := conn.ReadFrom(header); err != nil {
				return
			}
			counter[int(header[2])<<8|int(header[3])].Add(1)
		}
	}()
	return counter
}

// measure returns the dials in the time after a step, by client and form.
func (d *dialCounter) measure(s *addressScene, step func(), length time.Duration) map[string]int {
	for _, c := range s.cells {
		d[c.port].Store(0)
	}
	step()
	time.Sleep(length)

	dials, total := map[string]int{}, 0
	for _, c := range s.cells {
		n := int(d[c.port].Load())
		if limit := maxDialRate * int(length.Seconds()); n > limit {
			s.t.Errorf("%s has dialled %d times in %v; want at most %d", s.describe(c), n, length, limit)
		}
		dials[c.client+c.form] += n
		total += n
	}
	if total == 0 {
		s.t.Errorf("%s: no dial was counted in %v", s.fault, length)
	}
	return dials
}
