package dns

import (
	"encoding/hex"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/internal/recipe/discovery"
)

// zone is the only zone for which the server answers.
const zone = "coord."

const (
	nameServer = "ns." + zone
	addrDomain = "addr." + zone
)

// kind is the kind of a name in the zone.
type kind int

const (
	unknown    kind = iota // the name doesn't exist
	apex                   // the zone itself
	server                 // this server
	parentName             // a name without records that has names below it
	service                // a service, or its instances with a tag
	serviceSRV             // a service in the form of RFC 2782, which has only SRV records
	host                   // an address
)

// subject is what a query asks for.
type subject struct {
	kind    kind
	service string
	tag     string // may be empty
	addr    netip.Addr
}

// subjectOf parses a name, ignoring case. It returns false if the name isn't in the zone.
func subjectOf(name string) (subject, bool) {
	if !dns.IsSubDomain(zone, name) {
		return subject{}, false
	}
	labels := dns.SplitDomainName(strings.ToLower(name))
	labels = labels[:len(labels)-1]
	switch n := len(labels); {
	case n == 0:
		return subject{kind: apex}, true
	case n == 1 && labels[0] == "ns":
		return subject{kind: server}, true
	case n == 1 && (labels[0] == "service" || labels[0] == "addr"):
		return subject{kind: parentName}, true
	case n == 2 && labels[1] == "addr":
		return hostOf(labels[0]), true
	case n >= 2 && labels[n-1] == "service":
		return serviceOf(labels[:n-1]), true
	}
	return subject{}, true
}

// hostOf parses a name made by hostName.
func hostOf(label string) subject {
	b, err := hex.DecodeString(label)
	addr, ok := netip.AddrFromSlice(b)
	if err != nil || !ok {
		return subject{}
	}
	return subject{kind: host, addr: addr}
}

func hostName(a netip.Addr) string { return hex.EncodeToString(a.AsSlice()) + "." + addrDomain }

// serviceOf parses the labels before "service".
func serviceOf(labels []string) subject {
	s := subject{kind: service, service: labels[len(labels)-1]}
	if s.service == "_tcp" {
		if len(labels) == 1 {
			return subject{kind: parentName}
		}
		name, ok := strings.CutPrefix(labels[0], "_")
		if len(labels) != 2 || !ok {
			return subject{}
		}
		s.kind = serviceSRV
		s.service = name
		labels = labels[:1]
	}
	s.tag = unescape(strings.Join(labels[:len(labels)-1], ".")) // a tag may contain dots
	if discovery.CheckName(s.service) != nil {
		return subject{}
	}
	return s
}

// unescape decodes the library's escapes in a label, \DDD and \X.
func unescape(label string) string {
	b := make([]byte, 0, len(label))
	for i := 0; i < len(label); i++ {
		if label[i] != '\\' || i+1 == len(label) {
			b = append(b, label[i])
			continue
		}
		if d := label[i+1:]; len(d) >= 3 && digits(d[:3]) {
			b = append(b, (d[0]-'0')*100+(d[1]-'0')*10+d[2]-'0')
			i += 3
			continue
		}
		i++
		b = append(b, label[i])
	}
	return string(b)
}

func digits(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < '0' || r > '9' })
}
