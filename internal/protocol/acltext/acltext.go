// Package acltext has the text of an entry of an access control list: scheme:id:permissions, as in ZooKeeper's shell.
package acltext

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/op"
)

// Format returns the text of an entry.
func Format(a op.ACL) string { return a.Scheme + ":" + a.ID + ":" + a.Perms.String() }

// Split reads the text of an entry, but doesn't check its identity. The id may contain colons.
func Split(s string) (op.ACL, bool) {
	scheme, rest, ok := strings.Cut(s, ":")
	at := strings.LastIndexByte(rest, ':')
	if !ok || at < 0 {
		return op.ACL{}, false
	}
	perms, ok := Perms(rest[at+1:])
	return op.ACL{Perms: perms, Scheme: scheme, ID: rest[:at]}, ok
}

// Perms returns the permissions for letters of cdrwa, and whether all letters are valid.
func Perms(letters string) (p op.Perm, ok bool) {
	for _, c := range letters {
		i := strings.IndexRune("cdrwa", c)
		if i < 0 {
			return 0, false
		}
		p |= [...]op.Perm{op.Make, op.Remove, op.Read, op.Write, op.Admin}[i]
	}
	return p, true
}

// Parse reads an entry that a user has written, and checks its identity.
func Parse(s string) (op.ACL, error) {
	a, ok := Split(strings.TrimSpace(s))
	if !ok {
		return a, fmt.Errorf("%.200q is not scheme:id:permissions with letters of cdrwa, such as world:anyone:r or user:shop:cdrw", s)
	}
	if _, ok := op.ResolveACL([]op.ACL{a}, nil); !ok && a.Scheme != "auth" {
		return a, fmt.Errorf("%.200q has no valid identity: use world:anyone, user:ACCOUNT, ip:ADDRESS[/BITS], x509:SUBJECT, "+
			"sasl:NAME or digest:NAME:HASH", s)
	}
	if Masked(a) {
		return a, fmt.Errorf("%.200q has x instead of the hash, which only those who may administer the node can read", s)
	}
	return a, nil
}

// Masked reports whether the state machine has hidden the hash of a password in the entry.
func Masked(a op.ACL) bool { return a.Scheme == "digest" && strings.HasSuffix(a.ID, ":x") }

// Words returns permissions as a list for a message, such as "read, write and create".
func Words(perms op.Perm, conjunction string) string {
	var words []string
	for _, word := range []string{"read", "write", "create", "delete", "administer"} {
		if strings.Contains(perms.String(), word[:1]) {
			words = append(words, word)
		}
	}
	return phrase.List(words, conjunction)
}
