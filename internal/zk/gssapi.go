package zk

import (
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/kerberos"
	"github.com/coord-kv/coord/op"
)

// kerberosReasons gives each cause a reason of its own, so that in the log none hides another.
var kerberosReasons = map[kerberos.Cause]*reason{
	kerberos.Invalid:  denial("kerberos_invalid", "a Kerberos token is malformed or forged, or asks for something unsupported"),
	kerberos.Service:  denial("kerberos_service", "the client's ticket is for another service or host; check zk-kerberos-service, and the host name that the client uses"),
	kerberos.Key:      kerberosKey,
	kerberos.Outdated: kerberosKey,
	kerberos.Cipher:   denial("kerberos_cipher", "the KDC or the client has chosen an encryption type that this member can't use"),
	kerberos.Clock:    denial("kerberos_clock", "the clock of the client or the KDC is too far from this member's"),
	kerberos.Expired:  denial("kerberos_expired", "the client's ticket isn't valid now"),
	kerberos.Replay:   denial("kerberos_replay", "a recorded Kerberos login was sent again"),
	kerberos.Busy:     limit("kerberos_logins", "a principal logs in too often for the replay cache"),
}

var kerberosKey = denial("kerberos_key", "the keytab lacks the key of the client's ticket, or the ticket is forged")

// gssapi takes one step of a login with Kerberos.
func (c *conn) gssapi(q request, token []byte) {
	if c.exchange == nil {
		c.exchange = &kerberos.Exchange{Keys: c.s.Keys(), Names: &c.s.Names, Replays: &c.s.replays}
	}
	reply, name, err := c.exchange.Step(token, time.Now())
	switch {
	case err != nil && err.Cause == kerberos.Busy: // without AuthFailed, so that the client tries again
		c.finish(kerberosReasons[err.Cause], "error", err.Error())
	case err != nil:
		if err.Cause == kerberos.Outdated {
			c.s.Conditions.Raise(condition.KeytabOutdated, "", err.Error())
		}
		c.failAuth(q, kerberosReasons[err.Cause], op.Errorf(op.Unauthenticated, "%v", err))
	case name == "":
		c.answerAuth(q, jute.AppendBuffer(nil, reply))
	default:
		c.exchange = nil
		// The Java client sends no request until it has got a null token. An empty one isn't enough.
		c.becomeSASL(q, name, nil, nil)
	}
}
