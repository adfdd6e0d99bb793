package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// ciphers are the supported types of keys: AES (RFC 3962, RFC 8009), and for tickets also RC4 (RFC 4757).
var ciphers = map[int32]struct {
	name     string
	keyBytes int
}{
	etypeID.AES128_CTS_HMAC_SHA1_96:    {"aes128-cts-hmac-sha1-96", 16},
	etypeID.AES256_CTS_HMAC_SHA1_96:    {"aes256-cts-hmac-sha1-96", 32},
	etypeID.AES128_CTS_HMAC_SHA256_128: {"aes128-cts-hmac-sha256-128", 16},
	etypeID.AES256_CTS_HMAC_SHA384_192: {"aes256-cts-hmac-sha384-192", 32},
	etypeID.RC4_HMAC:                   {"rc4-hmac", 16},
}

func cipherName(id int32) string {
	if c, ok := ciphers[id]; ok {
		return c.name
	}
	return fmt.Sprint("type ", id)
}

func usable(k types.EncryptionKey) bool {
	c, ok := ciphers[k.KeyType]
	return ok && len(k.KeyValue) == c.keyBytes
}

// isAES is for the keys of a login. With RC4, its tokens would have another format than that of RFC 4121.
func isAES(k types.EncryptionKey) bool { return usable(k) && k.KeyType != etypeID.RC4_HMAC }

// Keys are the keys of one service, in one realm.
type Keys struct {
	service, realm string
	all            []key
}

type key struct {
	types.EncryptionKey
	principal string
	version   int
}

var errNoKeytab = errors.New("the file is damaged, or isn't a keytab")

// ParseKeys reads a keytab, and takes the keys of a service. That is NAME or NAME/HOST, optionally with @REALM. Keytabs often have
// the keys of other services too, such as HTTP.
func ParseKeys(raw []byte, service string) (k *Keys, err error) {
	defer func() {
		if recover() != nil {
			k, err = nil, errNoKeytab
		}
	}()
	file := keytab.New()
	if file.Unmarshal(raw) != nil {
		return nil, errNoKeytab
	}
	name, realm, _ := strings.Cut(service, "@")
	k = &Keys{service: service}
	var others []string
	for _, e := range file.Entries {
		p := Principal{e.Principal.Components, e.Principal.Realm}
		switch {
		case name != p.Parts[0] && name != strings.Join(p.Parts, "/"), realm != "" && realm != p.Realm:
			others = append(others, p.String())
		case k.realm != "" && k.realm != p.Realm: // the rule DEFAULT would give the users of both the same names
			return nil, fmt.Errorf("it has keys of %s in several realms; choose one, as in %[1]s@%s", name, k.realm)
		case usable(e.Key):
			k.realm, k.all = p.Realm, append(k.all, key{e.Key, p.String(), int(e.KVNO)})
		}
	}
	if k.all == nil {
		// In a damaged file, a name could run into a key.
		others = slices.DeleteFunc(others, func(s string) bool { return strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' }) })
		others = slices.Compact(slices.Sorted(slices.Values(others)))
		return nil, fmt.Errorf("it has no AES or RC4 key of the service %q; its other principals are %q", service, others[:min(len(others), 5)])
	}
	return k, nil
}

// open decrypts a ticket (RFC 4120, 3.2.3). It tries all versions of the key, because ktpass and ktutil often record a wrong one.
// Active Directory ignores the case of names, and its tickets have the client's spelling.
func (k *Keys) open(t *messages.Ticket) *Error {
	name, cipher := Principal{t.SName.NameString, t.Realm}.String(), t.EncPart.EType
	var versions []int
	hasCipher := false
	for _, e := range k.all {
		if !strings.EqualFold(e.principal, name) {
			continue
		}
		if e.KeyType == cipher && t.Decrypt(e.EncryptionKey) == nil {
			return nil
		}
		versions, hasCipher = append(versions, e.version), hasCipher || e.KeyType == cipher
	}
	versions = slices.Compact(slices.Sorted(slices.Values(versions)))
	switch version := t.EncPart.KVNO; {
	case versions == nil:
		return fail(Service, "the ticket is for %.200q, which isn't among the keytab's principals of the service %q, such as %q", name, k.service, k.all[0].principal)
	case version > slices.Max(versions):
		return fail(Outdated, "the ticket for %q has key version %d, but the keytab has only %v", name, version, versions)
	case !hasCipher:
		return fail(Cipher, "the ticket for %q is encrypted with %s, and the keytab has no usable key of that type", name, cipherName(cipher))
	default:
		return fail(Key, "no key opens the ticket for %q, which has key version %d and %s; the keytab has the versions %v", name, version, cipherName(cipher), versions)
	}
}
