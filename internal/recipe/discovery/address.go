package discovery

import (
	"net/netip"
	"strings"

	"github.com/coord-kv/coord/op"
)

const maxAddress = 253

// checkAddress returns a bad_request error unless s is an IP address or host name to which clients can connect.
func checkAddress(s string) error {
	if ip, err := netip.ParseAddr(s); err == nil {
		if ip.IsUnspecified() || ip.IsMulticast() {
			return op.Errorf(op.BadRequest, "clients can't connect to the address %s; use the address of this machine", s)
		}
		return nil
	}
	if !isHostName(s) {
		return op.Errorf(op.BadRequest, "the address must be an IP address or a host name, without a scheme or port, not %.64q", s)
	}
	return nil
}

// isHostName reports whether s is a valid host name: DNS labels, which may contain underscores, as in Docker. The last
// label isn't a number, because that would be a mistyped IP address.
func isHostName(s string) bool {
	labels := strings.Split(strings.TrimSuffix(s, "."), ".")
	for _, label := range labels {
		if !isHostLabel(label) {
			return false
		}
	}
	last := strings.ToLower(labels[len(labels)-1])
	return len(s) <= maxAddress && strings.Trim(last, "0123456789") != "" && !strings.HasPrefix(last, "0x")
}

func isHostLabel(s string) bool {
	return len(s) >= 1 && len(s) <= maxLabel && s[0] != '-' && s[len(s)-1] != '-' && !strings.ContainsFunc(s, func(r rune) bool {
		return !isLabel(r) && r != '_' && (r < 'A' || r > 'Z')
	})
}

// IP returns the instance's IP address. It returns false if the address is a host name.
func (x *Instance) IP() (netip.Addr, bool) {
	ip, err := netip.ParseAddr(x.Address)
	return ip.Unmap(), err == nil
}
