package zk

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

func TestReasons(t *testing.T) {
	for why, cause := range map[*reason]func(*world){
		probed:        func(w *world) { w.dial().Close() },
		otherProtocol: func(w *world) { w.word("GET / HTTP/1.1\r\n") },
		futureZxid:    func(w *world) { w.try(zkclient.Session{LastZxid: 1000}) },
		sessionEnded:  func(w *world) { w.try(zkclient.Session{ID: 1000}) },
		wrongPassword: func(w *world) { w.try(zkclient.Session{ID: w.connect().Session.ID}) },
		sessionMoved:  func(w *world) { w.resume(w.connect().Session) },
		hungUp:        func(w *world) { w.connect().Close() },
		sessionClosed: func(w *world) { w.connect().call(jute.OK, jute.OpCloseSession, nil) },
		invalidFrame:  func(w *world) { w.connect().Write(make([]byte, 4)) },
		unimplemented: func(w *world) { w.connect().call(jute.Unimplemented, 500, nil) },
		authFailed:    func(w *world) { w.connect().call(jute.AuthFailed, jute.OpAuth, digest(token)) },
		tooManyConns: func(w *world) {
			_ = w.connect()
			_ = w.connect()
			_ = w.dial()
		},
		noHandshake: func(w *world) {
			w.dial()
			time.Sleep(w.server.Limits.HeaderTimeout)
		},
		silent: func(w *world) {
			c := w.connect()
			time.Sleep(timeout + time.Second)
			w.expectLogged(`has expired" .*session=` + c.Session.ID.String() + ` name="zookeeper 10.0.0.1:1234"`)
		},
	} {
		run(t, func(c *Config) { c.Limits.ConnsPerIP = 2 }, func(w *world) {
			cause(w)
			w.expectEnded(why, 1)
		})
	}
}

func TestManualHasAllReasons(t *testing.T) {
	page, err := os.ReadFile("../../docs/zookeeper/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range reasons {
		if !strings.Contains(string(page), "`"+r.name+"`") {
			t.Errorf("docs/zookeeper/compatibility.md lacks %s", r.name)
		}
	}
}

func TestProbesAreNoTLSErrors(t *testing.T) {
	for err, want := range map[error]*reason{
		io.EOF: probed, &net.OpError{Op: "read", Err: syscall.ECONNRESET}: probed,
		&net.OpError{Op: "remote error", Err: tls.AlertError(42)}: tlsFailed, io.ErrNoProgress: tlsFailed,
	} {
		if got := endingOfRead(err); got.reason != want {
			t.Errorf("endingOfRead(%v) has the reason %q, want %q", err, got.name, want.name)
		}
	}
}

// TestPanic: a bug that one request meets ends only its connection.
func TestPanic(t *testing.T) {
	run(t, nil, func(w *world) {
		c, other := w.connect(), w.connect()
		synctest.Wait()
		w.panics.Store(true)
		c.Write(frame(jute.OpExists, read("/", true)))
		c.expectClosed()
		w.expectEnded(panicked, 1)
		other.call(jute.OK, jute.OpExists, read("/", true))
	})
}

func TestRefusedRequestsAreExplained(t *testing.T) {
	run(t, nil, func(w *world) {
		c := w.connect()
		c.call(jute.NoNode, jute.OpGetData, read("/missing", false))
		c.call(jute.BadArguments, jute.OpCreate, newNode("/"+strings.Repeat("a", op.MaxPathBytes), jute.Persistent))
		c.call(jute.MarshallingError, jute.OpGetData, nil)
		w.expectLogged(`client=10.0.0.1:1234 session=s-1 reason=bad_path request=create error="bad_path /a{199}\.\.\.: the path is longer`)
		w.expectLogged(`reason=unknown_field request=get_?[dD]ata error=.*can't be decoded`)
		if strings.Contains(w.log.String(), "/missing") {
			w.Error("NoNode is logged")
		}
	})
}

// TestRefusedLockNode: the log says what to type, and a client that tries again at once is slowed.
func TestRefusedLockNode(t *testing.T) {
	run(t, nil, func(w *world) {
		holder := w.admin(&op.OpenSession{Secret: op.Hash{1}, Timeout: 60_000}).Session.ID
		node := &op.Create{Path: "/db/__WRIT__", Kind: op.Ephemeral, Sequence: true, Parents: true}
		if err := w.Do(w.Context(), &op.Request{Session: holder, Op: node}).Err; err != nil {
			w.Fatal(err)
		}

		c := w.connect()
		create := newNode("/db/8a7f1c5e2f0b4f6e9d550c8f5a7b1e11__lock__", jute.EphemeralSequential)
		c.call(jute.BadArguments, jute.OpCreate, create)
		w.expectLogged(`reason=mixed_dialect request=create error="mixed_dialect /db/.* --scheme kazoo,`)

		refused := time.Now()
		c.call(jute.OK, jute.OpMulti, multi(jute.OpCreate, create)) // only its part fails
		if waited := time.Since(refused); waited < refusedLockPause {
			w.Errorf("the next attempt took %v of virtual time, want %v", waited, refusedLockPause)
		}
		if n := w.admin(&op.Exists{Path: "/db"}).Stat.NumChildren; n != 1 {
			w.Errorf("/db has %d nodes after the multi, want only the holder's", n)
		}
	})
}

// TestNoiseHidesNothing: the lines of one client and cause are limited, and those of others still appear.
func TestNoiseHidesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log lines
		j := limitedLog{log: slog.New(slog.NewTextHandler(&log, nil)), topics: map[[2]string]*topic{}}
		write := func(reason string, host, session int) (line string) {
			before := len(log.String())
			from := origin{&net.TCPAddr{IP: net.IPv4(10, 0, byte(host>>8), byte(host))}, op.SessionID(session)}
			j.write(slog.LevelWarn, "ended", reason, from, func() []any { return nil })
			return log.String()[before:]
		}
		for i := range 1000 {
			write("one address", 1, i)
			write("one session", 1, 1)
			write("many addresses", i, 0)
		}
		if n := strings.Count(log.String(), "\n"); n != maxLogSessions+1+maxLogAddresses {
			t.Errorf("the noise has %d lines", n)
		}
		if write("other", 1, 1) == "" || write("one address", 2, 1) == "" || write("one session", 1, 2) == "" {
			t.Error("the noise hides another reason, address or session")
		}
		time.Sleep(logInterval)
		if line := write("many addresses", 1, 0); !strings.Contains(line, fmt.Sprint("omitted_lines=", 1000-maxLogAddresses)) {
			t.Errorf("the first log line after the interval = %q, want omitted_lines=%d", line, 1000-maxLogAddresses)
		}
	})
}

func TestLimitConditions(t *testing.T) {
	run(t, func(c *Config) { c.Limits.ConnsPerIP = 5 }, func(w *world) {
		expect := func(when string, k *condition.Kind, want bool) {
			w.Helper()
			if w.hasCondition(k) != want {
				w.Errorf("%s: Conditions.Current() = %v; want %s raised: %t", when, w.server.Conditions.Current(), k.Name, want)
			}
		}
		for i := range minStrikes {
			for range minStrikes {
				w.connect().Write(jute.AppendInt(nil, 1<<30))
				synctest.Wait()
			}
			expect(fmt.Sprint("burst ", i+1), condition.ZooKeeperLimitStrikes, i+1 == minStrikes)
			time.Sleep(strikeGap)
		}
		for range 4 {
			w.resume(zkclient.Session{Timeout: time.Minute})
		}
		time.Sleep(nearlyFullTime / 2)
		expect("a moment with many connections", condition.ZooKeeperLimitNear, false)
		time.Sleep(nearlyFullTime/2 + 2*time.Second)
		expect("many connections", condition.ZooKeeperLimitNear, true)
		time.Sleep(condition.ZooKeeperLimitStrikes.Lasts)
		expect("later", condition.ZooKeeperLimitStrikes, false)
		expect("later", condition.ZooKeeperLimitNear, false)
	})
}

// TestSlowTransfer: a session that ends in the middle of a frame is silent only if that frame stands still.
func TestSlowTransfer(t *testing.T) {
	data, piece := make([]byte, 1_000_000), make([]byte, writePiece)
	for _, upload := range []bool{true, false} {
		for why, pieces := range map[*reason]int{slowTransfer: 10, silent: 1} {
			run(t, nil, func(w *world) {
				w.admin(&op.Set{Path: "/", Data: data, If: op.Always})
				c := w.connect()
				move := func() { io.ReadFull(c.Conn.Conn, piece) }
				if upload {
					c.Write(frame(jute.OpSetData, set("/", data))[:100])
					move = func() { c.Write(piece) }
				} else {
					c.Write(frame(jute.OpGetData, read("/", false)))
				}
				for i := range 10 {
					if i < pieces {
						move()
					}
					time.Sleep(timeout / 8)
				}
				w.expectEnded(why, 1)
			})
		}
	}
}

func TestDenialNamesIdentities(t *testing.T) {
	run(t, nil, func(w *world) {
		w.admin(&op.Create{Path: "/shop", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "ip", ID: "10.9.9.9"}}})
		c, cut := w.connect(), "coord-"+strings.Repeat("Ab", 20)
		c.call(jute.OK, jute.OpAuth, digest("password"))
		c.call(jute.OK, jute.OpAuth, digest("shop:"+cut))
		c.call(jute.NoAuth, jute.OpGetData, read("/shop", false))
		w.expectLogged(`error="denied /shop" identities="ip:10.0.0.1 digest digest:shop"\n`)
		w.connect().call(jute.AuthFailed, jute.OpAuth, digest(cut))
		if strings.Contains(w.log.String(), cut) {
			w.Error("the log has the token")
		}
	})
}

func TestLargeFrameNamesItsLimit(t *testing.T) {
	for option, change := range map[string]func(*Config){
		"data_bytes":      func(c *Config) { c.MaxFrame = 0 },
		"zk-max-frame":    func(c *Config) { c.MaxFrame = 100_000 },
		"max-body-memory": func(c *Config) { c.Limits.BodyBytes = 100_000 },
	} {
		run(t, change, func(w *world) {
			w.connect().Write(jute.AppendInt(nil, 2<<20))
			w.expectLogged(`reason=frame_too_large .* option=` + option + `\n`)
		})
	}
}

// TestExpiriesAreLimited: some programs exit without closing their session, on each run.
func TestExpiriesAreLimited(t *testing.T) {
	run(t, nil, func(w *world) {
		for range 320 {
			w.connect().Close()
		}
		time.Sleep(timeout + 2*time.Minute)
		if n := strings.Count(w.log.String(), "client has expired"); n != 300 {
			w.Errorf("the log has %d lines about 320 expired sessions, want 300", n)
		}

		w.connect().Close()
		time.Sleep(timeout + time.Second)
		w.expectLogged(`client has expired" .* omitted_lines=20`)
	})
}
