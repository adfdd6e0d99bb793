package zk

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

var token = "coord-" + strings.Repeat("a", 43)

func (w *world) addAccount(rate int32) {
	w.admin(&op.SetAccount{Name: "shop", Rate: rate})
	w.admin(&op.AddToken{Account: "shop", Token: op.Token{Name: "first", Hash: sha256.Sum256([]byte(token))}})
}

func (w *world) rule(path string, perms op.Perm, scheme, id string) {
	w.admin(&op.SetRule{Path: path, ACL: []op.ACL{{Perms: perms, Scheme: scheme, ID: id}}})
}

func (c *client) identities() (all string) {
	reply, _ := c.call(jute.OK, jute.OpWhoAmI, nil)
	for range reply.Body.Int() {
		all += fmt.Sprintf("%s:%s ", reply.Body.String(), reply.Body.String())
	}
	return all
}

func TestRules(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(0)
		w.admin(&op.Create{Path: "/shop"})
		early := w.connect()
		w.rule("/", op.Admin, "x509", "CN=ops")
		w.rule("/shop", op.AllPerm, "user", "shop")
		early.expectClosed()
		if got := w.word("mntr"); got != "mntr is not executed because it is not in the whitelist.\n" {
			w.Errorf("mntr in a cluster with rules = %q, want the refusal that it is not in the whitelist", got)
		}

		w.rule("/zookeeper", op.Read, "ip", "10.0.0.0/24")
		stranger, c := w.connect(), w.connect()
		stranger.call(jute.NoAuth, jute.OpExists, read("/shop/missing", true))
		stranger.call(jute.NoAuth, jute.OpCreate, newNode("/shop/x", jute.Persistent))
		stranger.call(jute.OK, jute.OpAddWatch, jute.AppendInt(text("/"), 1))
		_, missed := stranger.call(jute.OK, jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(jute.AppendStrings(make([]byte, 8), nil), []string{"/shop"}), nil))
		c.call(jute.OK, jute.OpAuth, digest("shop:"+token))
		c.call(jute.OK, jute.OpCreate, newNode("/shop/lock", jute.Ephemeral))
		expectEvents(stranger)
		if missed != nil {
			w.Errorf("setWatches by a stranger reported the missed events %q, want none", missed)
		}

		w.admin(&op.RemoveToken{Account: "shop", Name: "first"})
		c.expectClosed()
		w.expectExpiry(c)
	})
}

func TestCredentials(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(0)
		for credentials, want := range map[string]string{
			token: "user:shop ip:10.0.0.1 ", "shop:" + token + "\n": "user:shop ip:10.0.0.1 ",
			"ann:pw": "ip:10.0.0.1 digest:ann ", "ann": "ip:10.0.0.1 digest:ann ",
			"other:" + token: "", token + ":x": "", token + " x": "", token[:len(token)-1] + "b": "", strings.Repeat("a", 600) + ":pw": "",
		} {
			c := w.connect()
			if want == "" {
				c.call(jute.AuthFailed, jute.OpAuth, digest(credentials))
				c.expectClosed()
				continue
			}
			c.call(jute.OK, jute.OpAuth, digest(credentials))
			c.call(jute.OK, jute.OpAuth, digest(credentials))
			if got := c.identities(); got != want {
				w.Errorf("identities after auth with %q = %q, want %q", credentials, got, want)
			}
		}
		c := w.connect()
		for i := range maxLogins {
			c.call(jute.OK, jute.OpAuth, digest(fmt.Sprint("ann:", i)))
		}
		c.call(jute.AuthFailed, jute.OpAuth, digest("one:more"))
	})
}

// TestRate: the writes of an account wait for its rate, because the protocol has no error for that.
func TestRate(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(10)
		c, start := w.connect(), time.Now() // virtual
		c.call(jute.OK, jute.OpAuth, digest(token))
		for range 30 {
			c.call(jute.OK, jute.OpSetData, set("/", nil))
		}
		if took := time.Since(start); took < 2*time.Second {
			w.Errorf("30 writes under the account's rate limit took %s, want at least 2s", took)
		}
	})
}

// TestRateSparesReleases: above the rate, a client deletes its nodes and keeps its session.
func TestRateSparesReleases(t *testing.T) {
	run(t, nil, func(w *world) {
		w.addAccount(0)
		c := w.connect()
		c.call(jute.OK, jute.OpAuth, digest(token))
		const item, claim = "/q/entries/entry-0000000001", "/q/taken/entry-0000000001"
		w.admin(&op.Create{Path: item, Parents: true})
		w.admin(&op.Create{Path: op.Parent(claim)})
		c.call(jute.OK, jute.OpCreate, newNode(claim, jute.Ephemeral))
		c.call(jute.OK, jute.OpCreate, newNode("/lock", jute.Ephemeral))

		w.admin(&op.SetAccount{Name: "shop", Rate: 1})
		c.call(jute.OK, jute.OpMulti, multi(jute.OpSetData, slices.Repeat([][]byte{set("/", nil)}, 1000)...))
		deletion := func(path string) []byte { return jute.AppendInt(text(path), -1) }
		c.call(jute.OK, jute.OpDelete, deletion("/lock"))
		c.call(jute.OK, jute.OpMulti, multi(jute.OpDelete, deletion(item), deletion(claim)))

		c.Send(jute.OpDelete, deletion("/q/taken"))
		for range 9 {
			c.Send(jute.OpPing, nil)
			c.Flush()
			time.Sleep(timeout / 3)
		}
		if !w.alive(c) {
			t.Error("the session has expired, want pings behind a waiting write to keep it")
		}

		c = w.resume(c.Session)
		c.call(jute.OK, jute.OpAuth, digest(token))
		c.call(jute.OK, jute.OpExists, read("/q/taken", false))
		c.call(jute.OK, jute.OpCloseSession, nil)
	})
}

// inDebt returns n clients whose account has used up its rate for a long time. Each has sent a write, which waits.
func (w *world) inDebt(n int) (all []*client) {
	w.addAccount(1)
	for i := range n {
		c := w.connect()
		c.call(jute.OK, jute.OpAuth, digest(token))
		if i == 0 {
			c.call(jute.OK, jute.OpMulti, multi(jute.OpSetData, slices.Repeat([][]byte{set("/", nil)}, 1000)...))
		}
		c.Send(jute.OpSetData, set("/", nil))
		c.Flush()
		all = append(all, c)
	}
	return all
}

// TestWaitingDoesNotKeepLocks: while a request waits, the port can't see that its client is gone.
func TestWaitingDoesNotKeepLocks(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.inDebt(1)[0]
		c.Close()
		time.Sleep(2 * timeout)
		if w.alive(c) {
			w.Error("the session of a dead client doesn't expire")
		}
	})
}

// TestWaitingCostsLittle: the clients of an account that is above its rate don't keep the member busy.
func TestWaitingCostsLittle(t *testing.T) {
	run(t, func(c *Config) { c.Limits.DrainTimeout = time.Millisecond }, func(w *world) {
		clients := w.inDebt(2 * pollersPerInterval)
		before := w.lookups.Load()
		time.Sleep(time.Second / 10)
		if n := (w.lookups.Load() - before) / int64(len(clients)); n > 25 {
			w.Errorf("each client's rate was checked %d times", n)
		}
	})
}

func passwordOf(name string) (string, bool) { return "secret", name == "chris" }

// TestVerifyDigest uses the example of RFC 2831.
func TestVerifyDigest(t *testing.T) {
	const response = `charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",nc=00000001,cnonce="OA6MHXh6VqTrRk",` +
		`digest-uri="imap/elwood.innosoft.com",response=d388dad90d4bbd760a152321f2143af7,qop=auth`
	if name, proof, err := verifyDigest(response, "OA6MG9tEQGm2hh", passwordOf); name != "chris" || proof != "ea40f60335c427b5527b84dbabcdfffd" {
		t.Errorf("verifyDigest(a valid response) = %q, %q, %v; want chris and the proof ea40f60335c427b5527b84dbabcdfffd", name, proof, err)
	}
	for _, test := range []struct {
		name, response, nonce string
		passwordOf            func(string) (string, bool)
	}{
		{"a replay", response, "other", passwordOf},
		{"another password", response, "OA6MG9tEQGm2hh", func(string) (string, bool) { return "other", true }},
		{"an unknown user", response, "OA6MG9tEQGm2hh", func(string) (string, bool) { return "secret", false }},
		{"another identity", response + `,authzid="root"`, "OA6MG9tEQGm2hh", passwordOf},
	} {
		if _, _, err := verifyDigest(test.response, test.nonce, test.passwordOf); err == nil {
			t.Errorf("verifyDigest with %s succeeded, want an error", test.name)
		}
	}
}

func TestRequireAuth(t *testing.T) {
	run(t, func(c *Config) { c.RequireAuth, c.Password = true, passwordOf }, func(w *world) {
		w.addAccount(0)
		madeUp := w.connect()
		account := w.connect()
		wrong := w.connect()
		kerberos := w.connect()
		madeUp.call(jute.OK, jute.OpPing, nil)
		madeUp.call(jute.OK, jute.OpAuth, digest("ann:pw"))
		madeUp.call(jute.AuthRequired, jute.OpExists, read("/", false))
		madeUp.expectClosed()
		account.call(jute.OK, jute.OpAuth, digest(token))
		account.call(jute.OK, jute.OpExists, read("/", false))
		challenge, _ := wrong.call(jute.OK, jute.OpSASL, text(""))
		nonce := regexp.MustCompile(`nonce="\w+"`).FindString(challenge.Body.String())
		wrong.call(jute.AuthFailed, jute.OpSASL, text(`username="chris",response=0,`+nonce))
		kerberos.call(jute.AuthFailed, jute.OpSASL, text("\x60\x82"))
	})
}

func TestWords(t *testing.T) {
	const (
		version = `3\.9\.5-coord-v1\.2-test, built on \d{4}-\d\d-\d\d \d\d:\d\d UTC\n`
		summary = `Latency min/avg/max: \d+/[\d.]+/\d+\nReceived: 3\nSent: 3\nConnections: 2\nOutstanding: 0\nZxid: 0x2\nMode: standalone\nNode count: 6\n`
	)
	run(t, func(c *Config) { c.Words = []string{"*"} }, func(w *world) {
		c := w.resume(zkclient.Session{Timeout: 40 * time.Second}) // without half-closed connections, each word takes a second
		c.call(jute.OK, jute.OpCreate, newNode("/e", jute.Ephemeral))
		c.call(jute.OK, jute.OpExists, read("/e", true))
		synctest.Wait() // a response is counted after it is sent
		for _, test := range [][2]string{
			{"srvr\n", `Zookeeper version: ` + version + summary},
			{"stat\r\n", `Zookeeper version: ` + version + `Clients:\n /10\.0\.0\.1:1234\[1\]\(queued=0,recved=3,sent=3\)\n\n` + summary},
			{"ruok", `imok`},
			{"isro", `rw`},
			{"envi", `Environment:\nzookeeper\.version=` + version + `host\.name=n1\n`},
			{"mntr", `zk_version\t` + version + `zk_server_state\tstandalone\n(zk_\w+\t[\d.]+\n)+`},
			{"conf", `(\w+=.*\n)+`},
			{"cons", ` /10\.0\.0\.1:1234\[1\]\(queued=0,recved=3,sent=3,sid=0x1,.*,to=40000,.*\)\n\n`},
			{"dump", `SessionTracker dump:\n(?s:.*)Sessions with Ephemerals \(1\):\n0x1:\n\t/e\nConnections dump:\n`},
			{"wchs", `1 connections watching 1 paths\nTotal watches:1\n`},
			{"wchc", `0x1\n\t/e\n\n`},
			{"wchp", `/e\n\t0x1\n\n`},
			{"dirs", `datadir_size: \d+\nlogdir_size: \d+\n`},
			{"crst", `Connection stats reset\.\n`},
			{"stat", `(?s:.*)recved=0(?s:.*)Received: 3(?s:.*)`},
			{"srst", `Server stats reset\.\n`},
			{"srvr", `(?s:.*)Received: 0(?s:.*)`},
			{"stmk", `stmk is not executed because it is not in the whitelist\.\n`},
		} {
			if got := w.word(test[0]); !regexp.MustCompile(`^` + test[1] + `$`).MatchString(got) {
				w.Errorf("the answer to %q is %q, want a match of %q", test[0], got, test[1])
			}
		}
	})
}

// TestDataSize: as in ZooKeeper, paths count too.
func TestDataSize(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/gone"})
		w.admin(&op.Create{Path: "/a", Data: []byte("123")})
		w.admin(&op.Delete{Path: "/gone", If: op.Always})
		want := fmt.Sprintf("zk_approximate_data_size\t%d\n", len("/"+"/zookeeper"+"/zookeeper/config"+"/zookeeper/quota"+"/a"+"123"))
		if got := w.word("mntr"); !strings.Contains(got, want) {
			w.Errorf("mntr gives %q, want %q in it", got, want)
		}
	})
}

// TestSetWatchesRevealsNothing: a client without the right to read a node can't tell from its watch whether the node exists.
func TestSetWatchesRevealsNothing(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/secret/a", Parents: true})
		w.rule("/", op.Admin, "x509", "CN=ops")
		w.rule("/zookeeper", op.Read, "ip", "10.0.0.1")
		c := w.connect()
		c.call(jute.OK, jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(jute.AppendStrings(make([]byte, 8), nil), []string{"/secret/a", "/secret/b"}), nil))
		for _, path := range []string{"/secret/a", "/secret/b"} {
			c.call(jute.OK, jute.OpCheckWatches, jute.AppendInt(text(path), 3))
		}
	})
}
