package op

import (
	"strings"

	"github.com/coord-kv/coord/op/wire"
)

// The operations in this file change accounts and rules. They need an administrator.

// Limits of accounts and rules.
const (
	MaxAccounts      = 100_000
	MaxTokens        = 100 // of one account
	MaxAccountName   = 64  // bytes of the name of an account or a token
	MaxRules         = 100_000
	MaxRulePathBytes = 512
)

// ValidAccountName reports whether an account or a token can have this name: lower-case letters, digits and ".-_@",
// beginning with a letter or a digit. "anyone" is reserved, because rules use it for all callers.
func ValidAccountName(name string) bool {
	const first = "abcdefghijklmnopqrstuvwxyz0123456789"
	return name != "" && len(name) <= MaxAccountName && name != "anyone" &&
		strings.Contains(first, name[:1]) && strings.Trim(name, first+".-_@") == ""
}

// Token describes a secret that proves the identity user:NAME of an account.
type Token struct {
	Name    string
	Hash    Hash
	Expires Time // 0 for never
}

// ValidAt reports whether the token hasn't expired at that time.
func (t Token) ValidAt(now Time) bool { return t.Expires == 0 || now < t.Expires }

// SetAccount creates an account, or changes its rate.
type SetAccount struct {
	Name string
	Rate int32 // writes a second at each member; 0 for no limit; from state version 12 on, negative to keep it
}

// LimitAccount changes the limits of an existing account. 0 removes a limit, and a negative number
// keeps it.
type LimitAccount struct {
	Name        string
	Rate        int32 // as in SetAccount
	Sessions    int64 // and leases, in the cluster
	Results     int64 // bytes of the responses that are stored for retries
	Connections int64 // that last, and waiting requests, at each member
	ByteRate    int64 // bytes a second in large writes at each member
}

// RemoveAccount removes an account with its tokens and its entries in rules. The error for a missing account is no_node.
type RemoveAccount struct{ Name string }

// AddToken gives an account another token, or a token that it has another expiry time. The error is node_exists if
// another token has the name or the hash. A token beyond MaxTokens replaces the one
// that has expired first, if any has.
type AddToken struct {
	Account string
	Token   Token
}

// RemoveToken removes a token of an account.
type RemoveToken struct{ Account, Name string }

// SetRule sets the rule of a path: an ACL for the path and everything below it, whether these nodes exist or not. Its
// permissions refer to a node itself, so Make is the right to create the node and Remove the right to delete it.
//
// The first rule must be that of the root, and the rule of the root must grant Admin to a certificate or to an account
// with a valid token. Otherwise the error is precondition_failed.
//
// A Path such as "/queues/shop-\x01" sets a prefix rule, which covers each queue whose name begins
// with "shop-". No valid path has that last byte.
type SetRule struct {
	Path string
	ACL  []ACL
}

// RemoveRule removes the rule of a path. The rule of the root can only be removed last.
type RemoveRule struct{ Path string }

func (*SetAccount) Verb() Verb    { return VerbSetAccount }
func (*LimitAccount) Verb() Verb  { return VerbLimitAccount }
func (*RemoveAccount) Verb() Verb { return VerbRemoveAccount }
func (*AddToken) Verb() Verb      { return VerbAddToken }
func (*RemoveToken) Verb() Verb   { return VerbRemoveToken }
func (*SetRule) Verb() Verb       { return VerbSetRule }
func (*RemoveRule) Verb() Verb    { return VerbRemoveRule }

// Append appends the token's encoding.
func (t Token) Append(b []byte) []byte {
	return wire.Int(wire.Fixed(wire.String(b, t.Name), t.Hash[:]), int64(t.Expires))
}

// DecodeToken decodes what Append appended.
func DecodeToken(r *wire.Reader) Token {
	t := Token{Name: r.String()}
	r.Fixed(t.Hash[:])
	t.Expires = Time(r.Int())
	return t
}

func (x *SetAccount) append(b []byte) []byte { return wire.Int(wire.String(b, x.Name), int64(x.Rate)) }
func (x *SetAccount) decode(d *decoder)      { x.Name, x.Rate = d.String(), d.Int32() }

func (x *LimitAccount) append(b []byte) []byte {
	b = wire.String(b, x.Name)
	for _, n := range [...]int64{int64(x.Rate), x.Sessions, x.Results, x.Connections, x.ByteRate} {
		b = wire.Int(b, n)
	}
	return b
}

func (x *LimitAccount) decode(d *decoder) {
	*x = LimitAccount{d.String(), d.Int32(), d.Int(), d.Int(), d.Int(), d.Int()}
}

func (x *RemoveAccount) append(b []byte) []byte { return wire.String(b, x.Name) }
func (x *RemoveAccount) decode(d *decoder)      { x.Name = d.String() }

func (x *AddToken) append(b []byte) []byte { return x.Token.Append(wire.String(b, x.Account)) }
func (x *AddToken) decode(d *decoder)      { x.Account, x.Token = d.String(), DecodeToken(&d.Reader) }

func (x *RemoveToken) append(b []byte) []byte { return wire.String(wire.String(b, x.Account), x.Name) }
func (x *RemoveToken) decode(d *decoder)      { x.Account, x.Name = d.String(), d.String() }

func (x *SetRule) append(b []byte) []byte { return AppendACL(wire.String(b, x.Path), x.ACL) }
func (x *SetRule) decode(d *decoder)      { x.Path, x.ACL = d.String(), DecodeACL(&d.Reader) }

func (x *RemoveRule) append(b []byte) []byte { return wire.String(b, x.Path) }
func (x *RemoveRule) decode(d *decoder)      { x.Path = d.String() }
