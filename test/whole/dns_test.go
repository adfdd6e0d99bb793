package whole

import (
	"context"
	"net"
	"time"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/test/workload"
)

const dnsPort = ":53"

// dnsSockets returns the sockets of a member's DNS server. The network has only TCP, so nothing ever arrives over UDP.
func (p *process) dnsSockets(string) (net.Listener, net.PacketConn, error) {
	silent, _ := net.Pipe()
	return p.listen(dnsPort), packetConn{silent}, nil
}

type packetConn struct{ net.Conn }

func (c packetConn) ReadFrom(p []byte) (int, net.Addr, error) {
	n, err := c.Read(p)
	return n, c.RemoteAddr(), err
}

func (c packetConn) WriteTo(p []byte, _ net.Addr) (int, error) { return c.Write(p) }

// useDNS: each member answers with the address of a service whose worker keeps it registered.
func (w *world) useDNS() {
	for _, m := range w.members {
		w.Repeat("DNS", "resolves a service at "+m.Name, 4*time.Second, func() bool {
			ctx, cancel := context.WithTimeout(w.Context(), workload.CallTime)
			defer cancel()
			conn, err := w.newDialer()(ctx, "tcp", m.IP+dnsPort)
			if err != nil {
				return false
			}
			defer conn.Close()
			client := dns.Client{Net: "tcp", Timeout: workload.CallTime}
			answer, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion("web.service.coord.", dns.TypeA), &dns.Conn{Conn: conn})
			if err != nil {
				return false
			}
			for _, record := range answer.Answer {
				if a, ok := record.(*dns.A); !ok || a.A.String() != serviceIP {
					w.Violate("the DNS of %v has answered %v, but all instances have the address %s", m, record, serviceIP)
				}
			}
			return len(answer.Answer) > 0
		})
	}
}
