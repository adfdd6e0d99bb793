package zk

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/kerberos"
	"github.com/coord-kv/coord/internal/zk/kerberos/kerberostest"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

const (
	alice     = "alice@COORD.TEST"
	superName = "root@COORD.TEST"
)

var serviceKey = kerberostest.Key{Principal: kerberostest.Service, Version: 1, Type: kerberostest.AES256}

func withKeytab(c *Config) {
	keys, _ := kerberos.ParseKeys(kerberostest.Keytab(serviceKey), "zookeeper")
	c.Keys = func() *kerberos.Keys { return keys }
}

func newLogin(principal string) *kerberostest.Login {
	return kerberostest.NewLogin(principal, serviceKey, time.Now())
}

// logIn ends only with a null token, like the Java client.
func (c *client) logIn(l *kerberostest.Login) *client {
	c.w.Helper()
	for token := l.Request(); ; {
		reply, _ := c.call(jute.OK, jute.OpSASL, text(string(token)))
		challenge := reply.Body.Buffer()
		if challenge == nil {
			return c
		}
		var err error
		if token, err = l.Respond(challenge); err != nil {
			c.w.Fatal(err)
		}
	}
}

// keepPinging returns after d, or when the connection is closed.
func (c *client) keepPinging(d time.Duration) (stillOpen bool) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		if _, _, err := c.Call(jute.OpPing, nil); err != nil {
			return false
		}
	}
	return true
}

// closeCluster sets rules that name no address.
func (w *world) closeCluster() {
	w.addAccount(0)
	w.rule("/", op.Admin, "x509", "CN=ops")
	w.rule("/shop", op.AllPerm, "user", "shop")
	w.rule("/alice", op.AllPerm, "sasl", alice)
}

func TestKerberos(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		mutual := newLogin("hbase/h1@COORD.TEST")
		mutual.Mutual = true
		c := w.connect().logIn(newLogin(alice))
		c.call(jute.OK, jute.OpCreate, newNode("/a", jute.Persistent))
		if got := c.logIn(mutual).identities(); got != "ip:10.0.0.1 sasl:"+alice+" sasl:hbase/h1@COORD.TEST " {
			w.Errorf("identities() = %q after two logins, want ip:10.0.0.1, sasl:%s and sasl:hbase/h1@COORD.TEST", got, alice)
		}
		w.admin(&op.SetACL{Path: "/a", ACL: []op.ACL{{Perms: op.Read, Scheme: "sasl", ID: alice}}, Version: op.AnyVersion})
		c.call(jute.OK, jute.OpGetData, read("/a", false))
		w.connect().logIn(newLogin("alice@OTHER.TEST")).call(jute.NoAuth, jute.OpGetData, read("/a", false))
		w.connect().logIn(newLogin(superName)).call(jute.OK, jute.OpSetData, set("/a", nil))

		halfway := w.connect()
		halfway.call(jute.OK, jute.OpSASL, text(string(newLogin(alice).Request())))
		halfway.call(jute.NoAuth, jute.OpGetData, read("/a", false))
		halfway.call(jute.AuthFailed, jute.OpSASL, text(""))
	})
}

// TestKerberosCauses: the log has each cause, although all come from one address at once.
func TestKerberosCauses(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		recorded := newLogin(alice).Request()
		w.connect().call(jute.OK, jute.OpSASL, text(string(recorded)))
		request := func(change func(*kerberostest.Login)) []byte {
			l := newLogin(alice)
			change(l)
			l.SealedWith = l.Key.Secret()
			return l.Request()
		}
		for cause, token := range map[kerberos.Cause][]byte{
			kerberos.Replay:   recorded,
			kerberos.Invalid:  recorded[:50],
			kerberos.Clock:    request(func(l *kerberostest.Login) { l.Authenticator.CTime = time.Now().UTC().Add(time.Hour) }),
			kerberos.Expired:  request(func(l *kerberostest.Login) { l.Ticket.EndTime = time.Now().UTC().Add(-time.Hour) }),
			kerberos.Outdated: request(func(l *kerberostest.Login) { l.Key.Version++ }),
			kerberos.Service:  request(func(l *kerberostest.Login) { l.Key.Principal = "HTTP/localhost@COORD.TEST" }),
			kerberos.Cipher:   request(func(l *kerberostest.Login) { l.Key.Type = kerberostest.RC4 }),
		} {
			c := w.connect()
			c.call(jute.AuthFailed, jute.OpSASL, text(string(token)))
			c.expectClosed()
			w.expectEnded(kerberosReasons[cause], 1)
		}
		// Anybody can make up such a ticket, so it must raise no alert.
		if all := w.server.Conditions.Current(); len(all) != 1 || all[0].Kind != condition.KeytabOutdated || all[0].Severity != condition.Note {
			w.Errorf("Conditions.Current() = %v, want only KeytabOutdated, as a note", all)
		}
	})
}

// TestLoginAfterTheHandshake: with rules, a token or a SASL name is enough, and the session then lasts like any other.
func TestLoginAfterTheHandshake(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		w.closeCluster()
		for path, logIn := range map[string]func(*client){
			"/shop":  func(c *client) { c.call(jute.OK, jute.OpAuth, digest(token)) },
			"/alice": func(c *client) { c.logIn(newLogin(alice)) },
			"/root":  func(c *client) { c.logIn(newLogin(superName)) },
		} {
			for _, timeout := range []time.Duration{4 * time.Second, 40 * time.Second} {
				c := w.resume(zkclient.Session{Timeout: timeout})
				c.call(jute.OK, jute.OpAuth, digest("unknown:user"))
				c.keepPinging(loginTime - 2*time.Second)
				logIn(c)
				if s, _ := w.server.view().Session(c.Session.ID); s.Timeout != timeout || c.Session.Timeout != timeout {
					w.Errorf("the timeout is %v, and the client has %v; want %v", s.Timeout, c.Session.Timeout, timeout)
				}
				c.call(jute.OK, jute.OpCreate, newNode(path, jute.Ephemeral))
				c.keepPinging(2 * loginTime)
				c.Close()
				c = w.resume(c.Session)
				c.keepPinging(max(loginTime, timeout) - 2*time.Second) // its KDC is slow
				logIn(c)
				c.keepPinging(2 * loginTime)
				c.call(jute.OK, jute.OpDelete, jute.AppendInt(text(path), -1))
			}
		}
	})
}

func TestStrangerCanDoNothing(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		w.closeCluster()
		for _, o := range []jute.Opcode{jute.OpExists, jute.OpCreate, jute.OpSync, jute.OpAddWatch, jute.OpSetWatches, jute.OpGetEphemerals, jute.OpWhoAmI} {
			for _, c := range []*client{w.connect(), w.connect().logIn(newLogin("eve@COORD.TEST"))} {
				c.call(jute.NoAuth, o, read("/", false))
				c.expectClosed()
			}
		}
		w.expectLogged(`reason=not_admitted .* identities="ip:10.0.0.1 sasl:eve@COORD.TEST"`)
	})
}

// TestSlowKDC: a client asks the KDC for its ticket after the handshake, and sends nothing while it waits.
func TestSlowKDC(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		w.closeCluster()
		s := zkclient.Session{Timeout: 30 * time.Second}
		for range 2 { // a new session, and a resumed one
			c := w.resume(s)
			time.Sleep(25 * time.Second)
			c.logIn(newLogin(alice)).call(jute.NoNode, jute.OpExists, read("/alice", false))
			c.Close()
			time.Sleep(25 * time.Second) // the timeout counts from the login
			s = c.Session
		}
	})
}

// TestCrowdBehindNAT: all clients of one address start at once, and later all resume their sessions before the first has logged in.
func TestCrowdBehindNAT(t *testing.T) {
	testenv.Long(t)
	run(t, withKeytab, func(w *world) {
		w.closeCluster()
		logIn := func(all []*client) {
			for i, c := range all {
				if i%100 == 0 { // Kerberos for all would take long
					c.logIn(newLogin(alice))
				} else {
					c.call(jute.OK, jute.OpAuth, digest(token))
				}
				c.call(jute.OK, jute.OpWhoAmI, nil)
			}
		}
		var all []*client
		for range 3 {
			done := len(all)
			for range 3000 - done {
				if c, err := w.try(zkclient.Session{Timeout: timeout}); err == nil {
					all = append(all, c)
				}
			}
			logIn(all[done:])
		}
		if len(all) != 3000 {
			w.Fatalf("%d clients have a session after three attempts", len(all))
		}
		for i, c := range all {
			c.Close()
			all[i] = w.resume(c.Session)
		}
		logIn(all)
	})
}

// TestRepeatedCredentials: each check of the rules that refuses a client asks the leader.
func TestRepeatedCredentials(t *testing.T) {
	run(t, nil, func(w *world) {
		w.closeCluster()
		c, before := w.connect(), w.lookups.Load()
		for range 100 {
			c.call(jute.OK, jute.OpAuth, digest("unknown:user"))
		}
		if n := w.lookups.Load() - before; n > 10 {
			w.Errorf("the rules were checked %d times", n)
		}
	})
}

// TestStrangerCostsLittle: whatever a stranger does, its session takes two writes, and ends after maxLoginTime.
func TestStrangerCostsLittle(t *testing.T) {
	for name, behave := range map[string]func(*world, *client){
		"pings": func(w *world, c *client) {
			if c.keepPinging(maxLoginTime + 2*time.Second) {
				w.Error("the connection stays open")
			}
			w.expectEnded(noLogin, 1)
		},
		"hangs up": func(_ *world, c *client) { c.Close() },
		"resumes": func(w *world, c *client) {
			if _, err := w.try(c.Session); !errors.Is(err, zkclient.ErrExpired) {
				w.Errorf("a stranger resumes a session without a login: %v", err)
			}
		},
	} {
		run(t, func(c *Config) { c.SessionMax = time.Hour }, func(w *world) {
			w.closeCluster()
			before, end := w.server.view().Zxid(), time.Now().Add(maxLoginTime+2*time.Second)
			c := w.resume(zkclient.Session{Timeout: 2 * maxLoginTime})
			behave(w, c)
			time.Sleep(time.Until(end))
			if writes := w.server.view().Zxid() - before; w.alive(c) || writes != 2 {
				w.Errorf("it %s: alive %t after %d writes", name, w.alive(c), writes)
			}
		})
	}
}

func TestRoomForStrangers(t *testing.T) {
	run(t, nil, func(w *world) {
		w.server.strangers.Total = 4
		w.closeCluster()
		var known *client
		for range 5 {
			known = w.connect()
			known.call(jute.OK, jute.OpAuth, digest(token))
		}
		w.connect().Close()
		w.connect().Close()
		synctest.Wait()
		if _, err := w.try(zkclient.Session{}); !errors.Is(err, io.EOF) {
			w.Errorf("a third stranger's handshake = %v, want EOF", err)
		}
		w.expectEnded(tooManyStrangers, 1)
		w.resume(known.Session).call(jute.OK, jute.OpAuth, digest(token))
		time.Sleep(loginTime + time.Second)
		w.connect()
	})
}

// TestLostAdmission: reconnecting doesn't keep the locks of a client that the rules no longer admit, but a quick repair does.
func TestLostAdmission(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		w.closeCluster()
		c := w.connect().logIn(newLogin(alice))
		reconnect := func() (connected bool) {
			next, err := w.try(c.Session)
			if err == nil {
				next.logIn(newLogin(alice)).Call(jute.OpExists, read("/alice", false))
			}
			time.Sleep(time.Second)
			return err == nil
		}
		w.admin(&op.RemoveRule{Path: "/alice"})
		c.expectClosed()
		if !reconnect() || reconnect() {
			w.Error("the session isn't barred after one attempt")
		}
		w.rule("/alice", op.AllPerm, "sasl", alice)
		for range 2 {
			if !reconnect() {
				w.Error("the session stays barred")
			}
		}
		w.admin(&op.RemoveRule{Path: "/alice"})
		for range 2 * timeout / time.Second {
			reconnect()
		}
		if w.alive(c) {
			w.Error("the session doesn't expire")
		}
		time.Sleep(time.Second)
		w.server.mu.Lock()
		defer w.server.mu.Unlock()
		if len(w.server.bars) != 0 {
			w.Error("the bar stays in memory")
		}
	})
}

// TestResumeWithoutLogin: a client can't keep its session by hanging up before its login fails, even if it stays away from this
// member for long. One on a bad link keeps it as long as some of its logins succeed.
func TestResumeWithoutLogin(t *testing.T) {
	run(t, withKeytab, func(w *world) {
		w.closeCluster()
		c := w.connect().logIn(newLogin(alice))
		hangUp := func() {
			if next, err := w.try(c.Session); err == nil {
				next.Close()
			}
			time.Sleep(timeout / 2)
		}
		for range 3 {
			for range maxAttempts - 1 {
				hangUp()
			}
			w.resume(c.Session).logIn(newLogin(alice))
		}
		w.admin(&op.RemoveRule{Path: "/alice"})
		for range maxAttempts {
			hangUp()
		}
		for range 2 * maxAttempts * loginTime / time.Second { // other members extend the session
			w.admin(&op.Attach{Session: c.Session.ID, Secret: jute.HashPassword(c.Session.Password)})
			time.Sleep(time.Second)
		}
		for range 4 {
			hangUp()
		}
		if w.alive(c) {
			w.Error("the session doesn't expire")
		}
	})
}

// TestPasswordWithoutName: the name of such a digest identity is the password.
func TestPasswordWithoutName(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/closed", ACL: []op.ACL{{Perms: op.Read, Scheme: "sasl", ID: alice}}})
		for _, credentials := range []string{"hunter2", "ann:hunter2"} {
			c := w.connect()
			c.call(jute.OK, jute.OpAuth, digest(credentials))
			c.call(jute.NoAuth, jute.OpGetData, read("/closed", false))
			own := jute.AppendACL(jute.AppendBuffer(text("/own"), nil), []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}})
			c.call(jute.OK, jute.OpCreate, jute.AppendInt(own, jute.PersistentSequential))
		}
		synctest.Wait()
		if all := w.audit.String() + w.log.String(); strings.Contains(all, "hunter2") || !strings.Contains(all, `"caller":"digest:ann"`) {
			w.Errorf("the audit log and the server log contain:\n%s\nwant the caller digest:ann, and not the password hunter2", all)
		}
	})
}
