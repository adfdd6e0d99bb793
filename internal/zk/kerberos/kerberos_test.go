package kerberos

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/types"

	kt "github.com/coord-kv/coord/internal/zk/kerberos/kerberostest"
)

const alice = "alice@COORD.TEST"

var (
	now     = time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)
	current = keyOf(kt.Service, 2, kt.AES256)
	held    = []kt.Key{
		keyOf("HTTP/localhost@COORD.TEST", 2, kt.AES256), keyOf(kt.Service, 1, kt.AES256), current,
		keyOf(kt.Service, 2, kt.RC4), keyOf(kt.Service, 2, 19), keyOf(kt.Service, 2, 16),
	}
	choice = []byte{noLayer, 0, 0, 0}
)

func keyOf(principal string, version int, cipher int32) kt.Key {
	return kt.Key{Principal: principal, Version: version, Type: cipher}
}

func newExchange(t testing.TB, r *Replays) *Exchange {
	keys, err := ParseKeys(kt.Keytab(held...), "zookeeper")
	if err != nil {
		t.Fatal(err)
	}
	return &Exchange{Keys: keys, Names: new(Names), Replays: r}
}

// logIn runs a whole exchange. last may replace the client's last token.
func logIn(t testing.TB, l *kt.Login, last func(token []byte) []byte) (string, *Error) {
	x, token := newExchange(t, new(Replays)), l.Request()
	for {
		reply, name, failure := x.Step(token, now)
		if failure != nil || name != "" {
			return name, failure
		}
		var err error
		if token, err = l.Respond(reply); err != nil {
			t.Fatal(err)
		}
		if token != nil && last != nil {
			token = last(token)
		}
	}
}

func withKey(k kt.Key) func(*kt.Login) {
	return func(l *kt.Login) { l.Key, l.SealedWith = k, k.Secret() }
}

func withSessionKey(cipher int32) func(*kt.Login) {
	return func(l *kt.Login) {
		l.SessionKey = keyOf("session", 0, cipher).Secret()
		l.Ticket.Key = l.SessionKey
	}
}

func withData(kind int32, size int) func(*kt.Login) {
	return func(l *kt.Login) {
		l.Ticket.AuthorizationData = types.AuthorizationData{{ADType: kind, ADData: make([]byte, size)}}
	}
}

func TestAccepted(t *testing.T) {
	for name, change := range map[string]func(*kt.Login){
		"plain":              func(*kt.Login) {},
		"an older key":       withKey(held[1]),
		"a ticket with RC4":  withKey(held[3]),
		"a ticket with SHA2": withKey(held[4]),
		"a wrong version":    func(l *kt.Login) { l.Key.Version = 9 },
		"another case":       func(l *kt.Login) { l.Key.Principal = "ZooKeeper/LOCALHOST@coord.test" },
		"aes128":             withSessionKey(17),
		"aes128 with SHA2":   withSessionKey(19),
		"aes256 with SHA2":   withSessionKey(20),
		"a subkey":           func(l *kt.Login) { l.Authenticator.SubKey = keyOf("sub", 0, 17).Secret() },
		"a signed sequence":  func(l *kt.Login) { l.Authenticator.SeqNumber = -5 },
		"a large PAC":        withData(1, 65_000),
		"a clock ahead":      func(l *kt.Login) { l.Authenticator.CTime = now.Add(maxSkew) },
		"a clock behind":     func(l *kt.Login) { l.Authenticator.CTime = now.Add(-maxSkew) },
		"just expired":       func(l *kt.Login) { l.Ticket.EndTime = now.Add(-maxSkew) },
		"checked realms": func(l *kt.Login) {
			l.Ticket.Transited.Contents = []byte("OTHER.TEST")
			types.SetFlag(&l.Ticket.Flags, flags.TransitedPolicyChecked)
		},
	} {
		for _, mutual := range []bool{false, true} {
			l := kt.NewLogin(alice, current, now)
			l.Mutual = mutual
			change(l)
			if got, err := logIn(t, l, nil); got != alice {
				t.Errorf("%s, mutual %t: got %q, %v", name, mutual, got, err)
			}
		}
	}
}

func TestRefused(t *testing.T) {
	late := maxSkew + time.Second
	for _, test := range []struct {
		cause  Cause
		text   string
		change func(*kt.Login)
	}{
		{Key, "no key opens", func(l *kt.Login) { l.SealedWith = keyOf("forger", 0, kt.AES256).Secret() }},
		{Key, "no key opens", func(l *kt.Login) { l.SealedWith = held[0].Secret() }},
		{Outdated, "version 3, but the keytab has only [1 2]", withKey(keyOf(kt.Service, 3, kt.AES256))},
		{Service, `for "HTTP/localhost@COORD.TEST"`, withKey(held[0])},
		{Service, "zookeeper/other@", withKey(keyOf("zookeeper/other@COORD.TEST", 2, kt.AES256))},
		{Service, "@OTHER.TEST", withKey(keyOf("zookeeper/localhost@OTHER.TEST", 2, kt.AES256))},
		{Cipher, "aes128-cts-hmac-sha1-96", withKey(keyOf(kt.Service, 2, 17))},
		{Cipher, "type 16", withKey(held[5])},
		{Cipher, "session key", withSessionKey(kt.RC4)},
		{Cipher, "subkey", func(l *kt.Login) { l.Authenticator.SubKey = held[3].Secret() }},
		{Clock, "differ by 5m1s", func(l *kt.Login) { l.Authenticator.CTime = now.Add(late) }},
		{Clock, "differ by 5m1s", func(l *kt.Login) { l.Authenticator.CTime = now.Add(-late) }},
		{Clock, "begins in 5m1s", func(l *kt.Login) { l.Ticket.StartTime = now.Add(late) }},
		{Clock, "begins in 5m1s", func(l *kt.Login) { l.Ticket.AuthTime = now.Add(late) }},
		{Expired, "expired at 2026-03-02T08:54:59Z", func(l *kt.Login) { l.Ticket.EndTime = now.Add(-late) }},
		{Expired, "postdated", func(l *kt.Login) { types.SetFlag(&l.Ticket.Flags, flags.Invalid) }},
		{Invalid, "doesn't belong", func(l *kt.Login) { l.SessionKey = keyOf("thief", 0, kt.AES256).Secret() }},
		{Invalid, "another client", func(l *kt.Login) { l.Ticket.CRealm = "OTHER.TEST" }},
		{Invalid, "another client", func(l *kt.Login) { l.Authenticator.CName = types.NewPrincipalName(1, "root") }},
		{Invalid, `passed the realm "OTHER.TEST"`, func(l *kt.Login) { l.Ticket.Transited.Contents = []byte("OTHER.TEST") }},
		{Invalid, "anonymous", func(l *kt.Login) { *l = *kt.NewLogin("WELLKNOWN/ANONYMOUS@COORD.TEST", current, now) }},
		{Invalid, "isn't NAME@REALM", func(l *kt.Login) { *l = *kt.NewLogin("a/b/c@COORD.TEST", current, now) }},
		{Invalid, "isn't one of GSSAPI", func(l *kt.Login) { l.Authenticator.Cksum = types.Checksum{} }},
		{Invalid, "unknown type 8", withData(8, 1)},
		{Invalid, "unknown type 9", func(l *kt.Login) { l.Authenticator.AuthorizationData = types.AuthorizationData{{ADType: 9}} }},
		{Invalid, "at most 131072", withData(1, maxToken)},
	} {
		l := kt.NewLogin(alice, current, now)
		test.change(l)
		if name, err := logIn(t, l, nil); err == nil || err.Cause != test.cause || !strings.Contains(err.Error(), test.text) {
			t.Errorf("want cause %d and %q, got %q, %#v", test.cause, test.text, name, err)
		}
	}
}

// TestHomeRealm: the name of the service is outside the ticket's encryption, so its realm must not decide what DEFAULT fits.
func TestHomeRealm(t *testing.T) {
	l, x := kt.NewLogin("alice@coord.test", current, now), newExchange(t, new(Replays))
	l.Key.Principal, x.Names.RemoveRealm = "zookeeper/localhost@coord.test", true
	x.Step(l.Request(), now)
	if _, name, err := x.Step(l.Sign(choice), now); name != "alice@coord.test" {
		t.Errorf("got %q, %v", name, err)
	}
}

func rotate(token []byte, by int) []byte {
	body := token[headerBytes:]
	at := len(body) - by%len(body)
	binary.BigEndian.PutUint16(token[6:], uint16(by))
	return slices.Concat(token[:headerBytes], body[at:], body[:at])
}

func TestLastToken(t *testing.T) {
	l := kt.NewLogin(alice, current, now)
	for _, wrap := range []func([]byte) []byte{l.Sign, l.Seal} {
		for _, by := range []int{0, 12, 1000} {
			if name, err := logIn(t, l, func([]byte) []byte { return rotate(wrap(choice), by) }); name != alice {
				t.Errorf("rotated by %d: %v", by, err)
			}
		}
		if name, err := logIn(t, l, func([]byte) []byte { return wrap([]byte{noLayer, 1, 0, 0}) }); name != alice {
			t.Errorf("with the size of a buffer: %v", err)
		}
		invalid := [][]byte{wrap([]byte{4, 0, 0, 0}), wrap(choice[:3])}
		for i := range wrap(choice) {
			changed := wrap(choice)
			changed[i] ^= 1
			changed[7] |= changed[6] // a rotation by 256 could be a multiple of the length
			invalid = append(invalid, changed, wrap(choice)[:i])
		}
		other := *l
		other.Authenticator.SeqNumber++
		for _, token := range append(invalid, other.Sign(choice)) {
			if name, _ := logIn(t, l, func([]byte) []byte { return token }); name != "" {
				t.Errorf("%x is accepted", token)
			}
		}
	}
	x := newExchange(t, new(Replays))
	offer, _, _ := x.Step(l.Request(), now)
	if _, name, _ := x.Step(offer, now); name != "" {
		t.Error("the server's own token is accepted")
	}
}

// TestSequenceNumber: gokrb5 gives its last token the number 0, whatever it has announced.
func TestSequenceNumber(t *testing.T) {
	const protect = gssapi.ContextFlagInteg | gssapi.ContextFlagConf
	for asked, want := range map[byte]string{protect: alice, protect | gssapi.ContextFlagReplay: "", protect | gssapi.ContextFlagSequence: ""} {
		l := kt.NewLogin(alice, current, now)
		l.Authenticator.Cksum.Checksum[kt.FlagsAt] = asked
		name, err := logIn(t, l, func([]byte) []byte {
			wrap, _ := gssapi.NewInitiatorWrapToken(choice, l.SessionKey)
			token, _ := wrap.Marshal()
			return token
		})
		if name != want {
			t.Errorf("the login with the flags %#x gives %q, %v; want %q", asked, name, err, want)
		}
	}
}

// TestForest: Active Directory never marks the realms of a ticket as checked.
func TestForest(t *testing.T) {
	l := kt.NewLogin("ann@DEV.EU.COORD.TEST", current, now)
	l.Ticket.Transited.Contents = []byte("EU.COORD.TEST")
	if name, err := logIn(t, l, nil); name != "ann@DEV.EU.COORD.TEST" {
		t.Errorf("the login through a parent realm gives %q, %v; want the client's name", name, err)
	}
	const service = "US.CORP.TEST"
	for _, test := range []struct{ client, transited, stray string }{
		{"EU.CORP.TEST", "", ""},
		{"EU.CORP.TEST", "CORP.TEST", ""},
		{"eu.corp.test", "Corp.Test\x00", ""},
		{"DEV.EU.CORP.TEST", "CORP.TEST,EU.", ""},
		{"DEV.EU.CORP.TEST", ",CORP.TEST,", ""},
		{"EU.OTHER.LOCAL", "OTHER.LOCAL,CORP.TEST", ""},
		{"EU.CORP.TEST", "TEST", "TEST"},
		{"EU.CORP.TEST", "CORP.TEST,ASIA.", "ASIA.CORP.TEST"},
		{"EU.CORP.TEST", "DEV.EU.CORP.TEST", "DEV.EU.CORP.TEST"},
		{"EU.CORP.TEST", "ORP.TEST", "ORP.TEST"},
		{"EU.CORP.TEST", `X\,CORP.TEST`, `X\`},
		{service, "CORP.TEST", "CORP.TEST"},
	} {
		if got := strayRealm([]byte(test.transited), test.client, service); got != test.stray {
			t.Errorf("strayRealm(%q, %s, %s) = %q, want %q", test.transited, test.client, service, got, test.stray)
		}
	}
}

func TestReplay(t *testing.T) {
	var r Replays
	l := kt.NewLogin(alice, current, now)
	try := func(token []byte, after time.Duration) *Error {
		_, _, err := newExchange(t, &r).Step(token, now.Add(after))
		return err
	}
	first := l.Request()
	l.Authenticator.CTime = now.Add(generationTime + maxSkew)
	ahead, twin := l.Request(), l.Request()
	if try(first, 0) != nil || try(ahead, generationTime) != nil || try(twin, generationTime) != nil {
		t.Fatal("a new login is refused")
	}
	for after := generationTime; after <= 2*generationTime; after += time.Minute {
		if err := try(ahead, after); err == nil || err.Cause != Replay {
			t.Errorf("after %v: %v", after, err)
		}
	}
}

// TestChangedRecording: much of a request isn't encrypted, and no change of it gets a recording past the cache.
func TestChangedRecording(t *testing.T) {
	x, request := newExchange(t, new(Replays)), kt.NewLogin(alice, current, now).Request()
	fresh := *x
	if _, _, err := x.Step(request, now); err != nil {
		t.Fatal(err)
	}
	for i := range request {
		changed, again := bytes.Clone(request), fresh
		changed[i] ^= 0x20 // changes the case of a letter, and the option for mutual authentication
		if _, _, err := again.Step(changed, now); err == nil {
			t.Errorf("it is accepted after a change of byte %d", i)
		}
	}
}

// TestPlainTicket: the library fills its field for the decrypted ticket from the request, if that has one more element.
func TestPlainTicket(t *testing.T) {
	l := kt.NewLogin(alice, current, now)
	req, _ := parseRequest(l.Request())
	req.Ticket.DecryptedEncPart = kt.NewLogin("root@COORD.TEST", current, now).Ticket
	req.Ticket.DecryptedEncPart.StartTime = now // optional, and not in the real ticket
	err := newExchange(t, nil).Keys.open(&req.Ticket)
	if got := req.Ticket.DecryptedEncPart; err != nil || !got.CName.Equal(l.Ticket.CName) || !got.StartTime.IsZero() {
		t.Errorf("got %v from %v, %v", got.CName, got.StartTime, err)
	}
}

// TestRecordingAtAnotherServer: with mutual authentication, a replay fails even without the cache, and even without that option.
func TestRecordingAtAnotherServer(t *testing.T) {
	l := kt.NewLogin(alice, current, now)
	l.Mutual = true
	request := l.Request()
	proof, _, _ := newExchange(t, new(Replays)).Step(request, now)
	l.Respond(proof)
	x := newExchange(t, new(Replays))
	x.Step(request, now)
	x.Step(nil, now)
	if _, name, _ := x.Step(l.Sign(choice), now); name != "" {
		t.Error("the recording is accepted")
	}
	last := l.Sign(choice)
	l.Mutual, x = false, newExchange(t, new(Replays))
	x.Step(l.Request(), now)
	if _, name, _ := x.Step(last, now); name != "" {
		t.Error("the recording is accepted without mutual authentication")
	}
}

func TestShareOfReplays(t *testing.T) {
	var r Replays
	greedy, n := Principal{[]string{"greedy"}, "A"}, 0
	for n <= generationSize && r.add(greedy, binary.AppendVarint(nil, int64(n)), now) == nil {
		n++
	}
	if err := r.add(Principal{[]string{"other"}, "A"}, nil, now); n != generationSize/2 || err != nil {
		t.Errorf("one client had %d logins, and the next one got: %v", n, err)
	}
	if err := r.add(greedy, []byte("later"), now.Add(generationTime+1)); err != nil {
		t.Error(err)
	}
}

func TestParseKeys(t *testing.T) {
	file := kt.Keytab(held[0], current, keyOf("zookeeper/b@COORD.TEST", 1, kt.RC4), keyOf("zookeeper/c@OTHER.TEST", 1, kt.RC4), keyOf("old@A", 1, 16))
	for service, want := range map[string]string{
		"zookeeper@COORD.TEST": "2 keys", "zookeeper/b": "1 keys", kt.Service: "1 keys", "HTTP": "1 keys", "zookeeper": "several realms",
		"zk": `its other principals are ["HTTP/localhost@COORD.TEST" "old@A" "zookeeper/b@COORD.TEST"`, "old": "no AES or RC4 key",
	} {
		keys, err := ParseKeys(file, service)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(len(keys.all), " keys")
		}
		if !strings.Contains(got, want) {
			t.Errorf("for the service %s, got %s, want %s", service, got, want)
		}
	}
}

// TestDamagedKeytab: no error has a part of a key.
func TestDamagedKeytab(t *testing.T) {
	file := kt.Keytab(current, current)
	secret := current.Secret().KeyValue[8:16]
	for i := range file {
		longer := bytes.Clone(file)
		longer[i] += 60
		for _, damaged := range [][]byte{file[:i], longer} {
			_, err := ParseKeys(damaged, "other")
			quoted := fmt.Sprintf("%q", secret)
			if err == nil || strings.Contains(err.Error(), string(secret)) || strings.Contains(err.Error(), quoted[1:len(quoted)-1]) {
				t.Fatalf("damage at %d: %q", i, err)
			}
		}
	}
}

func TestNames(t *testing.T) {
	for _, test := range []struct{ rules, remove, principal, want string }{
		{"DEFAULT", "", "hbase/h1@HOME", "hbase/h1@HOME"},
		{"DEFAULT", "host", "hbase/h1@HOME", "hbase@HOME"},
		{"DEFAULT", "realm", "hbase/h1@HOME", "hbase/h1"},
		{"DEFAULT", "host realm", "hbase/h1@HOME", "hbase"},
		{"DEFAULT", "host realm", "hbase/h1@AWAY", "hbase/h1@AWAY"},
		{"RULE:[1:$1@$0](.*@AWAY)s/@.*//\r\n DEFAULT", "realm", "ann@AWAY", "ann"},
		{"RULE:[1:$1@$0](.*@AWAY)s/@.*//DEFAULT", "realm", "ann@AWAY.NOT", "ann@AWAY.NOT"},
		{"RULE:[1:$1](a|b)s/.*/x/", "realm", "ab@HOME", "ab@HOME"},
		{"RULE:[1:$1]()", "realm", "ann@AWAY", "ann@AWAY"},
		{"RULE:[3:$3] RULE:[2:$2-$1]", "", "rs/h1@AWAY", "h1-rs/h1@AWAY"},
		{"RULE:[1:$1@$0] DEFAULT", "realm", "ann@HOME", "ann@HOME"},
		{"RULE:[1:$1]s/.*//", "realm", "ann@HOME", "ann@HOME"},
		{`RULE:[1:$1]s/(n{1,1})/$1_x\$/`, "realm", "ann@HOME", "an_x$n"},
		{"RULE:[1:$1]s/n/m/g", "realm", "ann@HOME", "amm"},
	} {
		rules, err := ParseRules(test.rules)
		n := Names{rules, strings.Contains(test.remove, "host"), strings.Contains(test.remove, "realm")}
		name, realm, _ := strings.Cut(test.principal, "@")
		if got, _ := n.of(Principal{strings.Split(name, "/"), realm}, "HOME"); got != test.want || err != nil {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
	for _, p := range []Principal{{nil, "A"}, {[]string{"a/b"}, "A"}, {[]string{"a@B"}, "A"}, {[]string{""}, "A"}, {[]string{"a"}, ""}, {[]string{"\xff"}, "A"}} {
		if name, err := new(Names).of(p, "A"); err == nil {
			t.Errorf("%q is %q", p.Parts, name)
		}
	}
	for _, text := range []string{" ", "default", "RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1]([)", "RULE:[1:$1]s/(?=a)//", "RULE:[1:$1]s/a/$1/", "RULE:[1:$1]s/a/b/L"} {
		if _, err := ParseRules(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// FuzzTokens: no tokens crash the server or change who the client is, and only the client's own last token proves its name.
// Run it with -fuzzminimizetime 5x, because a token can't be shortened, and the attempts would take all the time.
func FuzzTokens(f *testing.F) {
	l := kt.NewLogin(alice, current, now)
	f.Add(l.Request(), l.Sign(choice))
	f.Add(l.Request(), l.Seal(choice))
	l.Mutual = true
	f.Add(l.Request(), []byte{})
	keys := newExchange(f, nil).Keys
	f.Fuzz(func(t *testing.T, first, last []byte) {
		x := Exchange{Keys: keys, Names: new(Names), Replays: new(Replays)}
		for i, token := range [][]byte{first, last} {
			reply, name, err := x.Step(token, now)
			if (name != "" && (name != alice || i == 0 || !bytes.Equal(x.unwrap(token), choice))) || (err == nil && name == "" && reply == nil) {
				t.Fatalf("token %d: got %x, %q", i, reply, name)
			}
			if err != nil {
				return
			}
		}
	})
}
