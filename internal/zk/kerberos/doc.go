// Package kerberos is the server's side of SASL GSSAPI (RFC 4752) with Kerberos 5 (RFC 4120, RFC 4121). It needs only a keytab. It
// does no I/O, and takes the time as an input.
//
// A login has these steps:
//
//	client                                   server
//	a ticket and an authenticator (AP-REQ)   only if the client asks for it: a proof that the server has the key (AP-REP)
//	only after that proof: an empty token    a signed offer of security layers, which is "none"
//	its signed choice                        nothing
//
// A failure has no token, although RFC 4120, 3.2.3 and RFC 4121, 4.1 have a KRB_ERROR: ZooKeeper's clients get only AuthFailed.
//
// Of the library gokrb5, the package uses only the parsers and ciphers, and with care:
//
//   - Its service.VerifyAPREQ takes the client's realm from the authenticator, which the client writes.
//   - Its errors can quote keys, so none is passed on.
//   - It indexes short input without a check, so each entry point recovers from panics.
package kerberos

import "fmt"

// Cause is the kind of a failed login.
type Cause uint8

// The causes.
const (
	Invalid  Cause = iota // a token is malformed or forged, or asks for something unsupported
	Service               // the ticket is for a principal that the keytab doesn't have
	Key                   // no key of that principal opens the ticket
	Outdated              // the same, and the ticket names a newer version than the keytab has
	Cipher                // a key has an unsupported type
	Clock                 // the client's clock is too far from the server's
	Expired               // the ticket isn't valid any more, or not yet
	Replay                // the authenticator was used before
	Busy                  // the replay cache is full; the client may succeed later
)

// Error is why a login has failed. It never contains a key.
type Error struct {
	Cause Cause
	text  string
}

func (e *Error) Error() string { return e.text }

func fail(c Cause, format string, args ...any) *Error { return &Error{c, fmt.Sprintf(format, args...)} }
