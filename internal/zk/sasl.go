package zk

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

const (
	saslScheme = "sasl"
	saslRealm  = "zk-sasl-md5"
	// maxSASLResponse is the limit of RFC 2831.
	maxSASLResponse = 4096
)

// sasl takes a step of a login. The protocol doesn't name the mechanism: DIGEST-MD5 (RFC 2831) begins with an empty token, and
// Kerberos with another one. As in ZooKeeper, neither protects the later frames.
func (c *conn) sasl(q request, r *jute.Reader) {
	token, nonce := r.String(), c.saslNonce
	c.saslNonce = ""
	switch {
	case r.Err() != nil:
		c.finish(invalidFrame, "request", q.opcode.String())
	case c.exchange != nil, nonce == "" && token != "" && c.s.Keys != nil:
		c.gssapi(q, []byte(token))
	case nonce == "" && token != "":
		c.become(q, nil, op.Errorf(op.Unauthenticated, "the client uses Kerberos, but the option zk-keytab isn't set"))
	case c.s.Password == nil:
		c.become(q, nil, op.Errorf(op.Unauthenticated, "the client uses SASL DIGEST-MD5, but the option zk-sasl-users isn't set"))
	case nonce == "":
		c.saslNonce = rand.Text()
		challenge := fmt.Sprintf(`realm="%s",nonce="%s",qop="auth",charset=utf-8,algorithm=md5-sess`, saslRealm, c.saslNonce)
		c.answerAuth(q, jute.AppendString(nil, challenge))
	default:
		name, proof, err := verifyDigest(token, nonce, c.s.Password)
		c.becomeSASL(q, name, []byte("rspauth="+proof), err)
	}
}

// becomeSASL adds a SASL name and sends the last token, unless there is an error.
func (c *conn) becomeSASL(q request, name string, token []byte, err error) {
	who := *c.who
	who.Auth = slices.Concat(who.Auth, c.s.pools.LoginSASL(name))
	if c.become(q, &who, err) {
		c.answerAuth(q, jute.AppendBuffer(nil, token))
	}
}

var (
	directive = lazy.Regexp(`([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^",\s]*))`)
	escape    = lazy.Regexp(`\\(.)`)
)

// verifyDigest checks the response to a challenge. It returns the user, and the proof that the server has the password too.
func verifyDigest(response, nonce string, passwordOf func(string) (string, bool)) (name, proof string, err error) {
	d := map[string]string{"qop": "auth"}
	for _, m := range directive().FindAllStringSubmatch(response[:min(len(response), maxSASLResponse)], -1) {
		d[strings.ToLower(m[1])] = escape().ReplaceAllString(m[2], "$1") + m[3]
	}
	name = d["username"]
	authzid, hasAuthzid := d["authzid"]
	if d["nonce"] != nonce || d["qop"] != "auth" || (hasAuthzid && authzid != name) {
		return "", "", op.Errorf(op.Unauthenticated, "the SASL response doesn't fit the challenge")
	}
	password, known := passwordOf(name)
	// The RFC wants ISO 8859-1 where that is possible. Some clients always use UTF-8.
	for _, encode := range []func(string) string{latin1, strings.Clone} {
		secret := md5.Sum([]byte(encode(name) + ":" + d["realm"] + ":" + encode(password)))
		a1 := string(secret[:]) + ":" + nonce + ":" + d["cnonce"]
		if hasAuthzid {
			a1 += ":" + authzid
		}
		digest := func(method string) string {
			return md5Hex(md5Hex(a1), nonce, d["nc"], d["cnonce"], "auth", md5Hex(method, d["digest-uri"]))
		}
		if subtle.ConstantTimeCompare([]byte(digest("AUTHENTICATE")), []byte(d["response"])) == 1 && known {
			return name, digest(""), nil
		}
	}
	return "", "", op.Errorf(op.Unauthenticated, "the SASL user %.64q isn't in zk-sasl-users, or has another password", audit.UserName(name))
}

func md5Hex(parts ...string) string {
	return fmt.Sprintf("%x", md5.Sum([]byte(strings.Join(parts, ":"))))
}

// latin1 returns s in ISO 8859-1, or unchanged if that lacks one of its characters.
func latin1(s string) string {
	var b []byte
	for _, r := range s {
		if r > 0xff {
			return s
		}
		b = append(b, byte(r))
	}
	return string(b)
}
