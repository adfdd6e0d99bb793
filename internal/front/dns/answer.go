package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

const (
	ttl          = 1    // seconds for which answers may be cached, including negative ones
	maxUDP       = 1232 // maximum size of a response over UDP that is never fragmented
	maxInstances = 500  // maximum number of instances in a response, which fit into 64 KiB over TCP
)

// answer answers a query that was sent to the address at.
func (s *Server) answer(ctx context.Context, req *dns.Msg, at net.Addr) *dns.Msg {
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
	a := response{s: s, m: m, q: q, at: at}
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

func (a *response) host(addr netip.Addr) {
	addr = addr.Unmap()
	if rr := addressRecord(a.q.Name, addr); rr.Header().Rrtype == a.q.Qtype {
		a.m.Answer = append(a.m.Answer, rr)
	}
}

// service adds the passing instances of a service.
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
	list, _, err := discovery.New(conn{state: state}).Resolve(ctx, what.service, discovery.Query{}, op.ReadOptions{})
	if err != nil {
		return err
	}
	// NXDOMAIN also denies all names below (RFC 8020), and a resolver that minimizes its queries stops there.
	isParent := slices.ContainsFunc(list, func(x discovery.Instance) bool { return hasTagBelow(x, what.tag) })
	list = slices.DeleteFunc(list, func(x discovery.Instance) bool { return what.tag != "" && !hasTag(x, what.tag) })
	if len(list) == 0 {
		if !isParent {
			a.m.Rcode = dns.RcodeNameError
		}
		return nil
	}
	a.minimal(what.kind)
	list = slices.DeleteFunc(list, func(x discovery.Instance) bool { return x.Status != discovery.Passing })
	a.s.shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	list = list[:min(len(list), maxInstances)]
	switch a.q.Qtype {
	case dns.TypeSRV:
		for _, x := range list {
			a.srv(x)
		}
	case dns.TypeA, dns.TypeAAAA:
		if what.kind == service {
			a.addresses(ctx, list)
		}
	}
	a.m.Answer, a.m.Extra = distinct(a.m.Answer), distinct(a.m.Extra)
	return nil
}

// addresses adds the addresses of the instances. Host names are resolved in parallel.
func (a *response) addresses(ctx context.Context, list []discovery.Instance) {
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	var named []*hostEntry
	for _, x := range list {
		if addr, ok := x.IP(); ok {
			a.host(addr)
		} else {
			named = append(named, a.s.hosts.ask(x.Address))
		}
	}
	for _, e := range named {
		for _, addr := range e.addresses(ctx) {
			a.host(addr)
		}
	}
}

// hasTag reports whether the instance has the tag. It ignores case, as always in DNS.
func hasTag(x discovery.Instance, tag string) bool {
	return slices.ContainsFunc(x.Tags, func(t string) bool { return strings.EqualFold(t, tag) })
}

// hasTagBelow reports whether the instance has a tag with further labels before these, which are in lower case.
func hasTagBelow(x discovery.Instance, labels string) bool {
	return slices.ContainsFunc(x.Tags, func(t string) bool { return strings.HasSuffix(strings.ToLower(t), "."+labels) })
}

// srv adds the SRV record of an instance, and its address record. It leaves out an instance whose address isn't a valid
// host name.
func (a *response) srv(x discovery.Instance) {
	rr := &dns.SRV{Hdr: header(a.q.Name, dns.TypeSRV), Weight: 1, Port: x.Port}
	if addr, ok := x.IP(); ok {
		rr.Target = hostName(addr.WithZone(""))
		a.m.Extra = append(a.m.Extra, addressRecord(rr.Target, addr))
	} else {
		rr.Target = dns.Fqdn(x.Address)
		if !isHost(rr.Target) {
			return
		}
	}
	a.m.Answer = append(a.m.Answer, rr)
}

func isHost(name string) bool {
	_, ok := dns.IsDomainName(name)
	return ok && !strings.ContainsRune(name, '\\')
}

// distinct removes duplicate records, because instances may have the same address.
func distinct(list []dns.RR) []dns.RR {
	seen := map[string]bool{}
	return slices.DeleteFunc(list, func(r dns.RR) bool {
		if r.Header().Rrtype == dns.TypeOPT {
			return false
		}
		text := r.String()
		was := seen[text]
		seen[text] = true
		return was
	})
}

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

// truncate limits a response to the size that the transport allows, and sets the TC flag if answers are missing. If
// only additional records are missing, the flag isn't set.
func truncate(m *dns.Msg, req *dns.Msg, udp bool) {
	size := dns.MaxMsgSize
	if udp {
		size = dns.MinMsgSize
		if opt := req.IsEdns0(); opt != nil {
			size = min(max(int(opt.UDPSize()), size), maxUDP)
		}
	}
	m.Compress = true
	all := len(m.Answer)
	m.Truncate(size)
	m.Truncated = len(m.Answer) < all
}

// conn reads from one state, without any identity.
type conn struct {
	recipe.Conn // only Read is used
	state       *fsm.View
}

func (c conn) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.state.Read(o, nil)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}
