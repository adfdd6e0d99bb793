package kerberos

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"encoding/binary"
	"slices"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/adtype"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	// maxToken is above the 65,535 bytes that Active Directory allows.
	maxToken = 128 << 10
	// maxSkew is how far the clocks of a client, the KDC and the server may differ (RFC 4120, 8.2).
	maxSkew = 5 * time.Minute
)

// A token of the first step has the OID 1.2.840.113554.1.2.2, and then the kind of its message (RFC 4121, 4.1).
const (
	mechanism     = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	requestPrefix = mechanism + "\x01\x00"
	replyPrefix   = mechanism + "\x02\x00"
)

// With these flags in its authenticator (RFC 4121, 4.1.1.1), a client asks for the check of its sequence numbers. Without them, the
// numbers mean nothing (RFC 2743, 1.2.3): gokrb5 announces a random one, and then uses 0. The replay cache stops a recording anyway.
const (
	detectReplays  = 4
	detectDisorder = 8
)

// Exchange is one login. After an error, or after its last step, it must not be used again.
type Exchange struct {
	Keys    *Keys
	Names   *Names
	Replays *Replays

	name           string              // proven only by the last step
	key            types.EncryptionKey // of the wrap tokens
	keyFlag        byte                // acceptorSubkey or 0
	sent, expected uint64              // their sequence numbers
	ordered        bool                // the client has asked for the check of its sequence numbers
	offered        bool
}

// Step takes the client's next token. It returns a response, or after the last token the client's name.
func (x *Exchange) Step(token []byte, now time.Time) (reply []byte, name string, err *Error) {
	defer func() {
		if recover() != nil {
			reply = nil
			name = ""
			err = fail(Invalid, "the Kerberos token is malformed")
		}
	}()
	switch {
	case len(token) > maxToken:
		err = fail(Invalid, "the Kerberos token has %d bytes; at most %d are allowed", len(token), maxToken)
	case x.name == "":
		reply, err = x.accept(token, now)
	case x.offered:
		if err = x.finish(token); err == nil {
			name = x.name
		}
	case len(token) > 0: // RFC 4752, 3.2
		err = fail(Invalid, "the client's second Kerberos token isn't empty")
	default:
		reply, err = x.offer()
	}
	return reply, name, err
}

// accept takes the AP-REQ.
func (x *Exchange) accept(token []byte, now time.Time) ([]byte, *Error) {
	req, err := parseRequest(token)
	if err != nil {
		return nil, err
	}
	if err = x.Keys.open(&req.Ticket); err != nil {
		return nil, err
	}
	t, a := &req.Ticket.DecryptedEncPart, &req.Authenticator
	client := Principal{t.CName.NameString, t.CRealm} // the KDC vouches only for the name in the ticket
	if err = cmp.Or(checkTicket(t, client, x.Keys.realm, now), openAuthenticator(req, client, now)); err != nil {
		return nil, err
	}
	name, err := x.Names.of(client, x.Keys.realm)
	if err != nil {
		return nil, err
	}
	if err = x.Replays.add(client, req.EncryptedAuthenticator.Cipher, now); err != nil {
		return nil, err
	}
	x.name, x.key = name, contextKey(req)
	x.expected = uint64(uint32(a.SeqNumber)) // some clients encode it as a signed number (RFC 4120, 5.5.1)
	x.ordered = binary.LittleEndian.Uint32(a.Cksum.Checksum[20:])&(detectReplays|detectDisorder) != 0
	if req.APOptions.At(flags.APOptionMutualRequired) == 1 {
		return x.prove(t.Key, a)
	}
	x.sent = x.expected // without an AP-REP, both sides count from the client's number
	return x.offer()
}

func parseRequest(token []byte) (*messages.APReq, *Error) {
	var outer asn1.RawValue // RFC 2743, 3.1
	var req messages.APReq
	rest, err := asn1.Unmarshal(token, &outer)
	body, ok := bytes.CutPrefix(outer.Bytes, []byte(requestPrefix))
	if err != nil || len(rest) > 0 || token[0] != 0x60 || !ok || req.Unmarshal(body) != nil || req.PVNO != iana.PVNO || req.Ticket.TktVNO != iana.PVNO {
		return nil, fail(Invalid, "the SASL token isn't a request of Kerberos 5")
	}
	return &req, nil
}

// checkTicket makes the checks of RFC 4120, 3.2.3, but one: it ignores the addresses in a ticket, which are wrong behind NAT or a
// proxy.
func checkTicket(t *messages.EncTicketPart, client Principal, home string, now time.Time) *Error {
	start := t.StartTime
	if start.IsZero() { // RFC 4120, 5.3
		start = t.AuthTime
	}
	stray := strayRealm(t.Transited.Contents, client.Realm, home)
	switch {
	case start.Sub(now) > maxSkew:
		return fail(Clock, "the ticket of %q begins in %v by this member's clock; at most %v is allowed", client, start.Sub(now).Round(time.Second), maxSkew)
	case t.Flags.At(flags.Invalid) == 1:
		return fail(Expired, "the ticket of %q is postdated, and the KDC hasn't validated it", client)
	case now.Sub(t.EndTime) > maxSkew:
		return fail(Expired, "the ticket of %q expired at %s", client, t.EndTime.UTC().Format(time.RFC3339))
	case !isAES(t.Key):
		return fail(Cipher, "the session key of %q is %s; only AES is supported", client, cipherName(t.Key.KeyType))
	case stray != "" && t.Flags.At(flags.TransitedPolicyChecked) == 0: // RFC 4120, 2.7
		return fail(Invalid, "the ticket of %q has passed the realm %.200q, which isn't between its own and %s, and the KDC hasn't checked that; "+
			"let the two realms trust each other directly", client, stray, home)
	case slices.Equal(client.Parts, []string{"WELLKNOWN", "ANONYMOUS"}): // RFC 6112, 3: anybody can get such a ticket
		return fail(Invalid, "the ticket is anonymous")
	}
	return checkRestrictions(t.AuthorizationData, client)
}

// openAuthenticator decrypts the authenticator, which proves that the client has the ticket's session key now (RFC 4120, 3.2.3).
func openAuthenticator(req *messages.APReq, client Principal, now time.Time) *Error {
	t, a := &req.Ticket.DecryptedEncPart, &req.Authenticator
	if req.DecryptAuthenticator(t.Key) != nil {
		return fail(Invalid, "the authenticator doesn't belong to the ticket of %q", client)
	}
	switch skew, sum := now.Sub(a.CTime).Abs(), a.Cksum.Checksum; {
	case !a.CName.Equal(t.CName) || a.CRealm != t.CRealm:
		return fail(Invalid, "the authenticator names another client than the ticket of %q", client)
	case skew > maxSkew:
		return fail(Clock, "the clocks of %q and this member differ by %v; at most %v is allowed", client, skew.Round(time.Second), maxSkew)
	case !isAES(contextKey(req)):
		return fail(Cipher, "the subkey of %q is %s; only AES is supported", client, cipherName(a.SubKey.KeyType))
	// RFC 4121, 4.1.1. SASL has no channel bindings here (RFC 4752, 3.2), and delegated credentials aren't used.
	case a.AVNO != iana.PVNO || a.Cksum.CksumType != chksumtype.GSSAPI || len(sum) < 24 || binary.LittleEndian.Uint32(sum) != 16:
		return fail(Invalid, "the authenticator of %q isn't one of GSSAPI", client)
	}
	return checkRestrictions(a.AuthorizationData, client)
}

// checkRestrictions refuses authorization data that a server may not ignore (RFC 4120, 5.2.6). The groups of Active Directory, its
// PAC, are inside AD-IF-RELEVANT, and are never parsed.
func checkRestrictions(all types.AuthorizationData, client Principal) *Error {
	for _, e := range all {
		if e.ADType != adtype.ADIfRelevant && e.ADType != adtype.ADKDCIssued {
			return fail(Invalid, "the login of %q has mandatory authorization data of the unknown type %d", client, e.ADType)
		}
	}
	return nil
}

// contextKey returns the client's subkey, or without one the session key (RFC 4121, 2).
func contextKey(req *messages.APReq) types.EncryptionKey {
	if sub := req.Authenticator.SubKey; sub.KeyType != 0 {
		return sub
	}
	return req.Ticket.DecryptedEncPart.Key
}

// prove returns the AP-REP (RFC 4120, 3.2.4). It has a new subkey (RFC 4121, 2), so the client's last token fits only this login,
// and a recording is useless even at a server whose replay cache doesn't have it.
func (x *Exchange) prove(sessionKey types.EncryptionKey, a *types.Authenticator) ([]byte, *Error) {
	random := make([]byte, 4+len(x.key.KeyValue))
	rand.Read(random)
	x.sent = uint64(binary.BigEndian.Uint32(random)>>2 | 1) // the encoder leaves out 0, and some clients misread large numbers
	x.key.KeyValue, x.keyFlag = random[4:], acceptorSubkey
	part, errPart := asn1.Marshal(messages.EncAPRepPart{CTime: a.CTime, Cusec: a.Cusec, Subkey: x.key, SequenceNumber: int64(x.sent)})
	secret, errSecret := crypto.GetEncryptedData(asn1tools.AddASNAppTag(part, asnAppTag.EncAPRepPart), sessionKey, keyusage.AP_REP_ENCPART, 0)
	rep, errRep := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: secret})
	if cmp.Or(errPart, errSecret, errRep) != nil {
		return nil, fail(Invalid, "couldn't encode the response to the Kerberos request")
	}
	return asn1tools.AddASNAppTag(append([]byte(replyPrefix), asn1tools.AddASNAppTag(rep, asnAppTag.APREP)...), 0), nil
}

// The header of a wrap token (RFC 4121, 4.2.6.2) has 05 04, the flags, FF, two bytes each for EC and RRC, and the sequence number.
const (
	headerBytes = 16

	sentByAcceptor = 1
	sealed         = 2
	acceptorSubkey = 4
)

// noLayer is the security layer that protects nothing (RFC 4752, 3.3).
const noLayer = 1

// offer returns the server's security layers: none, like ZooKeeper. The largest message then has the size 0 (RFC 4752, 3.2).
func (x *Exchange) offer() ([]byte, *Error) {
	x.offered = true
	layers := []byte{noLayer, 0, 0, 0}
	header := binary.BigEndian.AppendUint64([]byte{5, 4, sentByAcceptor | x.keyFlag, 0xff, 0, 0, 0, 0}, x.sent)
	sum, err := x.checksum(layers, header, keyusage.GSSAPI_ACCEPTOR_SEAL)
	if err != nil {
		return nil, fail(Cipher, "couldn't sign with %s", cipherName(x.key.KeyType))
	}
	header[5] = byte(len(sum))
	return slices.Concat(header, layers, sum), nil
}

// checksum signs data and a header whose EC and RRC are 0 (RFC 4121, 4.2.4).
func (x *Exchange) checksum(data, header []byte, usage uint32) ([]byte, error) {
	cipher, err := crypto.GetEtype(x.key.KeyType)
	if err != nil {
		return nil, err
	}
	return cipher.GetChecksumHash(x.key.KeyValue, slices.Concat(data, header), usage)
}

// finish checks the client's choice of a layer (RFC 4752, 3.2). The rest of the token is a name that the client asks to act as.
// Clients fill that in as they like, and ZooKeeper replaces it, so it has no effect: a client always acts as its principal.
// The RFC also demands a buffer size of 0, but older versions of Java send their own.
func (x *Exchange) finish(token []byte) *Error {
	switch data := x.unwrap(token); {
	case len(data) < 4:
		return fail(Invalid, "the last Kerberos token of %q is invalid", x.name)
	case data[0] != noLayer:
		return fail(Invalid, "%q demands a security layer of SASL; there is none, so use TLS", x.name)
	}
	return nil
}

// unwrap returns the data of the client's wrap token (RFC 4121, 4.2.4), or nil if the token is invalid.
func (x *Exchange) unwrap(token []byte) []byte {
	if len(token) <= headerBytes || token[0] != 5 || token[1] != 4 || token[2]&(sentByAcceptor|acceptorSubkey) != x.keyFlag || token[3] != 0xff ||
		(x.ordered && binary.BigEndian.Uint64(token[8:]) != x.expected) {
		return nil
	}
	header, body := bytes.Clone(token[:headerBytes]), token[headerBytes:]
	extra, rotation := int(binary.BigEndian.Uint16(header[4:])), int(binary.BigEndian.Uint16(header[6:]))%len(body)
	body = slices.Concat(body[rotation:], body[:rotation]) // RFC 4121, 4.2.5; Windows does this
	clear(header[6:8])
	if header[2]&sealed != 0 { // the plain text is the data, EC bytes of filler, and the header
		plain, err := crypto.DecryptMessage(body, x.key, keyusage.GSSAPI_INITIATOR_SEAL)
		if err != nil || len(plain) < extra+headerBytes || !bytes.HasSuffix(plain, header) {
			return nil
		}
		return plain[:len(plain)-extra-headerBytes]
	}
	data := body[:max(0, len(body)-extra)] // EC is the size of the checksum
	clear(header[4:6])
	sum, err := x.checksum(data, header, keyusage.GSSAPI_INITIATOR_SEAL)
	if err != nil || !hmac.Equal(sum, body[len(data):]) {
		return nil
	}
	return data
}
