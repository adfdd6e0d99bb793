package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/op"
)

const (
	ttl          = 1    // seconds for which answers may be cached, including negative ones
	maxUDP       = 1232 // maximum size of a response over UDP that is never fragmented
	maxInstances = 500  // maximum number of instances in a response, which fit into 64 KiB over TCP
)

// answer answers a query that was sent to the address at. The response may still exceed size.
func (s *Server) answer(ctx context.Context, req *dns.Msg, at net.Addr, size int) *dns.Msg {
	m := new(dns.Msg)
	m.SetReply(req)
	if len(req.Question) != 1 { // the library accepts a header that announces a question although there is none
		m.Rcode = dns.RcodeFormatError
		return m
	}
	if opt := req.IsEdns0(); opt != nil {
		m.SetEdns0(maxUDP, opt.Do())
		if opt.Version() != 0 {
			m.Rcode = dns.RcodeBadVers
			return m
		}
	}
	q := req.Question[0]
	what, ours := subjectOf(q.Name)
	if !ours || (q.Qclass != dns.ClassINET && q.Qclass != dns.ClassANY) || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		m.Rcode = dns.RcodeRefused
		return m
	}
	m.Authoritative = true
	a := response{s: s, m: m, q: q, at: at, room: size, seen: map[target]bool{}}
	if err := a.about(ctx, what); err != nil {
		m.Authoritative = false
		m.Answer = nil
		m.Extra = nil
		m.Rcode = dns.RcodeServerFailure
		if errors.Is(err, &op.Error{Code: op.Denied}) {
			m.Rcode = dns.RcodeRefused
		}
		return m
	}
	if len(m.Answer) == 0 {
		m.Ns = append(m.Ns, soa(zone))
	}
	return m
}

// response is the response to a question.
type response struct {
	s  *Server
	m  *dns.Msg
	q  dns.Question
	at net.Addr

	room int // at most this many bytes are left
	seen map[target]bool
}

func (a *response) about(ctx context.Context, what subject) error {
	switch what.kind {
	case unknown:
		a.m.Rcode = dns.RcodeNameError
	case apex:
		a.add(dns.TypeSOA, func(string) dns.RR { return soa(a.q.Name) })
		a.add(dns.TypeNS, func(n string) dns.RR { return &dns.NS{Hdr: header(n, dns.TypeNS), Ns: nameServer} })
	case server:
		if at, err := netip.ParseAddrPort(a.at.String()); err == nil && !at.Addr().IsUnspecified() {
			a.host(at.Addr())
		}
	case host:
		a.host(what.addr)
	case service, serviceSRV:
		return a.service(ctx, what)
	}
	a.minimal(what.kind)
	return nil
}

// add adds a record if the query asks for its type.
func (a *response) add(t uint16, record func(name string) dns.RR) {
	if a.q.Qtype == t {
		a.m.Answer = append(a.m.Answer, record(a.q.Name))
	}
}

// minimal adds a small record to the answer to a query for ANY, as RFC 8482 recommends.
func (a *response) minimal(k kind) {
	if a.q.Qtype == dns.TypeANY && k != unknown && k != parentName {
		h := &dns.HINFO{Hdr: header(a.q.Name, dns.TypeHINFO), Cpu: "RFC8482"}
		a.m.Answer = append(a.m.Answer, h)
	}
}

func (a *response) host(addrs ...netip.Addr) {
	for _, addr := range addrs {
		addr = addr.Unmap().WithZone("")
		wanted := (addr.Is4() && a.q.Qtype == dns.TypeA) || (addr.Is6() && a.q.Qtype == dns.TypeAAAA)
		if wanted && a.isNew(target{addr: addr}) {
			a.put(addressRecord(a.q.Name, addr))
		}
	}
}

// service adds the usable instances of a service.
func (a *response) service(ctx context.Context, what subject) error {
	if stale := a.s.cfg.Stale; stale != nil {
		if why, _ := stale(); why != nil {
			return why // after SERVFAIL, a resolver asks its next server
		}
	}
	state, _, err := a.s.cfg.Source.View(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil {
		return err
	}
	x, err := a.s.indexOf(ctx, state, what.service)
	if err != nil {
		return err
	}

	all := x.byTag[what.tag]
	if all == nil {
		// NXDOMAIN also denies all names below (RFC 8020), and a resolver that minimizes its
		// queries stops there.
		if !x.parents[what.tag] {
			a.m.Rcode = dns.RcodeNameError
		}
		return nil
	}

	a.minimal(what.kind)
	switch {
	case a.q.Qtype == dns.TypeSRV:
		a.srv(&all.srv)
	case a.q.Qtype == dns.TypeA && what.kind == service:
		return a.addresses(ctx, &all.a, all)
	case a.q.Qtype == dns.TypeAAAA && what.kind == service:
		return a.addresses(ctx, &all.aaaa, all)
	}
	return nil
}

var errUnresolved = errors.New("couldn't resolve the host name of an instance")

// addresses adds addresses until the response is full. Host names are resolved in parallel. It
// fails if the service has no address and a lookup gave no answer: an empty response would say that
// there is none, and the client wouldn't ask another member. An address of the other family counts,
// because nginx asks for both, and gives up if either query fails.
func (a *response) addresses(ctx context.Context, p *pool, all *targets) error {
	found := len(p.list) < len(all.srv.list) // p lacks only the IP addresses of the other family
	var pending []*hostEntry
	for t := range p.draw(a.s.random) {
		if t.addr.IsValid() {
			a.host(t.addr)
			found = true
		} else if e := a.s.hosts.ask(t.host); len(e.now()) > 0 {
			a.host(e.now()...)
			found = true
		} else {
			pending = append(pending, e)
		}
		if a.overflows() {
			return nil
		}
	}

	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	complete := true
	for _, e := range pending {
		addrs, known := e.addresses(ctx)
		a.host(addrs...)
		complete = complete && known
		found = found || len(addrs) > 0
	}
	if !complete && !found {
		return errUnresolved
	}
	return nil
}

// srv adds SRV records with their address records, until the response is full. It leaves out an
// instance whose address isn't a valid host name.
func (a *response) srv(p *pool) {
	for t := range p.draw(a.s.random) {
		t.addr = t.addr.WithZone("")
		rr := &dns.SRV{Hdr: header(a.q.Name, dns.TypeSRV), Weight: 1, Port: t.port, Target: dns.Fqdn(t.host)}
		if t.addr.IsValid() {
			rr.Target = hostName(t.addr)
			if a.isNew(target{addr: t.addr}) {
				a.m.Extra = append(a.m.Extra, addressRecord(rr.Target, t.addr))
			}
		}

		if isHost(rr.Target) && a.isNew(target{host: rr.Target, port: t.port}) {
			a.put(rr)
		}
		if a.overflows() {
			return
		}
	}
}

func isHost(name string) bool {
	_, ok := dns.IsDomainName(name)
	return ok && !strings.ContainsRune(name, '\\')
}

// isNew reports whether the response lacks a record for t so far. Different host names may have
// the same address.
func (a *response) isNew(t target) bool {
	had := a.seen[t]
	a.seen[t] = true
	return !had
}

// put adds an answer. Its name doesn't count, because compression replaces it.
func (a *response) put(rr dns.RR) {
	a.m.Answer = append(a.m.Answer, rr)
	a.room -= dns.Len(rr) - len(a.q.Name)
}

// overflows reports whether the response is certain to be truncated.
func (a *response) overflows() bool { return a.room < 0 }

func header(name string, t uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: t, Class: dns.ClassINET, Ttl: ttl}
}

func addressRecord(name string, a netip.Addr) dns.RR {
	if a.Is4() {
		return &dns.A{Hdr: header(name, dns.TypeA), A: a.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: a.AsSlice()}
}

// soa returns the SOA record of the zone. There are no zone transfers, so only its TTL for negative answers has a
// meaning.
func soa(name string) dns.RR {
	return &dns.SOA{
		Hdr: header(name, dns.TypeSOA), Ns: nameServer, Mbox: "hostmaster." + zone,
		Serial: 1, Refresh: 3600, Retry: 600, Expire: 86_400, Minttl: ttl,
	}
}

// maxSize returns the size of the largest response that the transport allows.
func maxSize(req *dns.Msg, udp bool) int {
	if !udp {
		return dns.MaxMsgSize
	}
	if opt := req.IsEdns0(); opt != nil {
		return min(max(int(opt.UDPSize()), dns.MinMsgSize), maxUDP)
	}
	return dns.MinMsgSize
}

// truncate limits a response to size, and sets the TC flag if answers are missing. If only
// additional records are missing, the flag isn't set.
func truncate(m *dns.Msg, size int) {
	m.Compress = true
	all := len(m.Answer)
	m.Truncate(size)
	m.Truncated = len(m.Answer) < all
}
