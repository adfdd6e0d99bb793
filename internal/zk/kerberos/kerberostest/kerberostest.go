// Package kerberostest plays the KDC and the client of a Kerberos login, for tests. It panics if it can't encode a message.
package kerberostest

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The usual service, and types of keys.
const (
	Service = "zookeeper/localhost@COORD.TEST"
	AES256  = 18
	RC4     = 23
)

// FlagsAt is the place of the GSSAPI flags in the checksum of an authenticator. NewLogin sets those of the Java client.
const FlagsAt = 20

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Key names a key of a service. Its bytes follow from its fields.
type Key struct {
	Principal string
	Version   int
	Type      int32
}

// Secret returns the key itself.
func (k Key) Secret() types.EncryptionKey {
	sum := sha256.Sum256(fmt.Append(nil, k))
	size := map[int32]int{17: 16, 18: 32, 19: 16, 20: 32, 23: 16, 16: 24}[k.Type]
	return types.EncryptionKey{KeyType: k.Type, KeyValue: sum[:size]}
}

// Keytab returns a file with the keys.
func Keytab(keys ...Key) []byte {
	file := keytab.New()
	for i, k := range keys {
		name, realm, _ := strings.Cut(k.Principal, "@")
		must(0, file.AddEntry(name, realm, "", time.Unix(0, 0), uint8(k.Version), RC4)) // the cheapest way to a new entry
		file.Entries[i].Key = k.Secret()
	}
	return must(file.Marshal())
}

// Login is the client's side of a login. A test may change its fields before it calls Request.
type Login struct {
	Key           Key // that the ticket names
	SealedWith    types.EncryptionKey
	Ticket        messages.EncTicketPart
	SessionKey    types.EncryptionKey // that encrypts the authenticator
	Authenticator types.Authenticator
	Mutual        bool

	key     types.EncryptionKey // of the wrap tokens
	keyFlag byte
	next    uint64 // the server's sequence number
}

// NewLogin returns a valid login with a ticket of one hour.
func NewLogin(client string, k Key, now time.Time) *Login {
	name, realm := types.ParseSPNString(client)
	session, now := Key{"session", 0, AES256}.Secret(), now.UTC()
	return &Login{
		Key: k, SealedWith: k.Secret(), SessionKey: session,
		Ticket: messages.EncTicketPart{Flags: types.NewKrbFlags(), Key: session, CRealm: realm, CName: name, AuthTime: now, EndTime: now.Add(time.Hour)},
		Authenticator: types.Authenticator{
			AVNO: 5, CRealm: realm, CName: name, CTime: now, Cusec: 7, SeqNumber: 1234,
			Cksum: types.Checksum{CksumType: 0x8003, Checksum: []byte{0: 16, FlagsAt: 4 | 8 | 16 | 32, 23: 0}},
		},
	}
}

var mechanism = must(asn1.Marshal(gssapi.OIDKRB5.OID()))

// Request returns the first token. Each call encrypts it again, so it doesn't count as a replay.
func (l *Login) Request() []byte {
	name, realm := types.ParseSPNString(l.Key.Principal)
	secret := must(crypto.GetEncryptedData(asn1tools.AddASNAppTag(must(asn1.Marshal(l.Ticket)), 3), l.SealedWith, 2, l.Key.Version))
	req := must(messages.NewAPReq(messages.Ticket{TktVNO: 5, Realm: realm, SName: name, EncPart: secret}, l.SessionKey, l.Authenticator))
	if l.Mutual {
		types.SetFlag(&req.APOptions, flags.APOptionMutualRequired)
	}
	l.key = l.SessionKey
	l.keyFlag = 0
	l.next = uint64(uint32(l.Authenticator.SeqNumber))
	if l.Authenticator.SubKey.KeyType != 0 {
		l.key = l.Authenticator.SubKey
	}
	return asn1tools.AddASNAppTag(slices.Concat(mechanism, []byte{1, 0}, must(req.Marshal())), 0)
}

// Respond checks a token of the server, and returns the client's next one.
func (l *Login) Respond(token []byte) ([]byte, error) {
	if _, body, ok := bytes.Cut(token, append(slices.Clip(mechanism), 2, 0)); ok {
		return nil, l.checkProof(body)
	}
	var offer gssapi.WrapToken
	if err := offer.Unmarshal(token, true); err != nil {
		return nil, err
	}
	if ok, _ := offer.Verify(l.key, 22); !ok || offer.Flags != 1|l.keyFlag || offer.SndSeqNum != l.next || string(offer.Payload) != "\x01\x00\x00\x00" {
		return nil, fmt.Errorf("the offer is invalid: %+v", offer)
	}
	return l.Sign([]byte("\x01\x00\x00\x00root")), nil
}

func (l *Login) checkProof(body []byte) error {
	var rep messages.APRep
	var part messages.EncAPRepPart
	if err := rep.Unmarshal(body); err != nil {
		return err
	}
	plain, err := crypto.DecryptEncPart(rep.EncPart, l.SessionKey, 12)
	if err != nil || part.Unmarshal(plain) != nil || part.CTime.Unix() != l.Authenticator.CTime.Unix() || part.Cusec != l.Authenticator.Cusec {
		return errors.New("the server hasn't proved that it has the key")
	}
	l.key = part.Subkey
	l.keyFlag = 4
	l.next = uint64(part.SequenceNumber)
	return nil
}

// Sign returns the client's wrap token with a checksum.
func (l *Login) Sign(data []byte) []byte {
	t := gssapi.WrapToken{Flags: l.keyFlag, SndSeqNum: uint64(uint32(l.Authenticator.SeqNumber)), Payload: data}
	must(0, t.SetCheckSum(l.key, 24))
	t.EC = uint16(len(t.CheckSum))
	return must(t.Marshal())
}

// Seal returns the client's wrap token with encryption, and three bytes of filler.
func (l *Login) Seal(data []byte) []byte {
	header := binary.BigEndian.AppendUint64([]byte{5, 4, 2 | l.keyFlag, 0xff, 0, 3, 0, 0}, uint64(uint32(l.Authenticator.SeqNumber)))
	return append(header, must(crypto.GetEncryptedData(slices.Concat(data, []byte("xxx"), header), l.key, 24, 0)).Cipher...)
}
