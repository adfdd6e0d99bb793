package frontend

import (
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base64"
	"net"
	"net/netip"
	"strings"
	"unique"

	"github.com/coord-kv/coord/op"
)

// Client is the unit whose use of a member's capacity is counted together: an account, otherwise an IP address, or a network
// with IPv6.
type Client = unique.Handle[string]

// ClientAt returns the client with an address. All addresses of an IPv6 network of 64 bits are one client, because a machine
// can give itself any of them.
func ClientAt(ip netip.Addr) Client {
	switch {
	case !ip.IsValid(): // not TCP
		return unique.Make("a client without an address")
	case ip.Is6() && !ip.IsLoopback():
		network, _ := ip.Prefix(64) // can't fail
		return unique.Make(network.String())
	}
	return unique.Make(ip.String())
}

// Caller is the other end of a connection.
type Caller struct {
	Client Client
	Auth   []op.Identity // who it has proven to be
}

// CallerAt returns the caller with an address, which is also its first identity.
func CallerAt(ip netip.Addr) *Caller {
	c := &Caller{Client: ClientAt(ip)}
	if ip.IsValid() {
		c.Auth = []op.Identity{{Scheme: "ip", ID: ip.Unmap().WithZone("").String()}}
	}
	return c
}

// Operator returns the caller on the administration socket.
func Operator() *Caller {
	return &Caller{Client: unique.Make("the administration socket"), Auth: []op.Identity{op.Super}}
}

// AddrOf returns the IP address of a TCP address, in the form that access control lists use.
func AddrOf(addr net.Addr) netip.Addr {
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

// Login returns the identities that a user name and password prove.
func (f *Frontend) Login(user, password string) []op.Identity {
	return f.LoginText(user + ":" + password)
}

// LoginText is Login for the text that a ZooKeeper client sends, which needn't have a colon.
func (f *Frontend) LoginText(text string) []op.Identity {
	return f.proven(op.Identity{Scheme: "digest", ID: digestOf(text)})
}

// LoginSASL returns the identities of a client that has proven a SASL name.
func (f *Frontend) LoginSASL(name string) []op.Identity {
	return f.proven(op.Identity{Scheme: "sasl", ID: name})
}

// proven returns the identities of a caller that has proven id.
func (f *Frontend) proven(id op.Identity) []op.Identity {
	if f.IsSuper(id) {
		return []op.Identity{id, op.Super}
	}
	return []op.Identity{id}
}

// IsSuper reports whether the option super names an identity.
func (f *Frontend) IsSuper(id op.Identity) bool {
	switch id.Scheme {
	case "digest":
		return f.super != "" && subtle.ConstantTimeCompare([]byte(id.ID), []byte(f.super)) == 1
	case "sasl":
		return f.super == "sasl:"+id.ID
	}
	return false
}

// Digest returns the id of ZooKeeper's digest scheme. Access control lists contain it, so it has to be SHA-1 as in ZooKeeper.
func Digest(user, password string) string { return digestOf(user + ":" + password) }

func digestOf(text string) string {
	user, _, _ := strings.Cut(text, ":")
	sum := sha1.Sum([]byte(text))
	return user + ":" + base64.StdEncoding.EncodeToString(sum[:])
}
