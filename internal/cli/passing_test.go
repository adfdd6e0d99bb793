package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/cli/command"
)

// lastingClients are commands and Go programs that should run for ever. They have a token in a file,
// and a proxy in front of the member.
type lastingClients struct {
	*drill
	ended  sync.Map // the error of each client that has ended, by name
	conns  sync.Map
	status atomic.Int32 // of the proxy's own page; 0 while it forwards
	count  int

	jobs, terms, events atomic.Int32
}

func (l *lastingClients) dialProxy(_ context.Context, _, addr string) (net.Conn, error) {
	status := l.status.Load()
	if status == 0 {
		conn, err := l.dial(nil, addr)
		if err == nil {
			l.conns.Store(conn, nil)
		}
		return conn, err
	}

	mine, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		if r, err := http.ReadRequest(bufio.NewReader(theirs)); err == nil {
			io.Copy(io.Discard, r.Body)
			fmt.Fprintf(theirs, "HTTP/1.1 %d Page\r\nConnection: close\r\nContent-Type: text/html\r\n\r\n<html>", status)
		}
	}()
	return mine, nil
}

// showPage closes all connections, and lets the proxy respond by itself for a while.
func (l *lastingClients) showPage(status int32, during time.Duration) {
	l.status.Store(status)
	for conn := range l.conns.Range {
		conn.(net.Conn).Close()
	}
	time.Sleep(during)
	l.status.Store(0)
}

func (l *lastingClients) issue(name string) {
	l.check(os.WriteFile("token", []byte(l.must("coord accounts token add shop "+name)), 0o600))
}

func withLastingClients(t *testing.T, test func(*lastingClients)) {
	command.SurviveHangup(syscall.SIGPIPE) // a command does that, and the first call fails on virtual time
	runDrill(t, 1, nil, func(d *drill) {
		l := &lastingClients{drill: d}
		d.must("coord accounts add shop")
		d.must("coord config set a limit=1")
		l.issue("old")
		const asShop = " --user= --token-file token"
		var session struct{ ID, Secret string }
		d.check(json.Unmarshal([]byte(d.must("coord sessions open --ttl 90s -o json"+asShop)), &session))
		d.Setenv("COORD_SESSION", session.ID)
		d.Setenv("COORD_SESSION_SECRET", session.Secret)

		var all sync.WaitGroup
		defer all.Wait()
		ctx, cancel := context.WithCancel(command.WithClientOptions(d.Context(), coord.WithDialer(l.dialProxy)))
		defer cancel()
		run := func(name string, f func() error) {
			l.count++
			all.Go(func() { l.ended.Store(name, f()) })
		}
		for _, line := range []string{"watch /a", "services watch a", "groups watch a", "config watch a", "elections watch a", "sessions keepalive --hold"} {
			run(line, func() error { return errors.New(execute(ctx, "", strings.Fields(line+asShop)...).err) })
		}

		c, err := coord.New(coord.WithDialer(l.dialProxy), coord.WithTokenFile("token"))
		d.check(err)
		defer c.Close()
		k := c.Keeper(nil, coord.TTL(5*time.Second)) // they need new sessions during the fault
		run("worker", func() error {
			return queue.Keep(ctx, k, "q", func(context.Context, *queue.Item) error {
				l.jobs.Add(1)
				return nil
			})
		})
		run("candidate", func() error {
			return election.Keep(ctx, k, "a", func(ctx context.Context, _ *election.Term) error {
				l.terms.Add(1)
				defer l.terms.Add(-1)
				<-ctx.Done()
				return nil
			})
		})
		run("watch", func() (err error) {
			for _, err = range c.Watch(ctx, "/a") {
				l.events.Add(1)
			}
			return err
		})

		time.Sleep(28 * time.Second) // the keep-alive of the command is almost due
		test(l)
	})
}

func (l *lastingClients) expectAtWork() {
	l.must("coord create /a")
	l.must("coord queues push q x")
	time.Sleep(20 * time.Second)
	for name, err := range l.ended.Range {
		l.Errorf("%s has ended: %v", name, err)
	}
	if got := [3]int32{l.jobs.Load(), l.terms.Load(), l.events.Load()}; got != [3]int32{1, 1, 1} {
		l.Errorf("jobs, leaders and events: %v, want one of each", got)
	}
}

func TestClientsOutlastProxyPage(t *testing.T) {
	for _, status := range []int32{200, 404} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			withLastingClients(t, func(l *lastingClients) {
				l.showPage(status, 30*time.Second)
				l.expectAtWork()
			})
		})
	}
}

// Only a member can refuse a holder, whichever way its token was given.
func TestHoldersOutlastProxyRefusal(t *testing.T) {
	command.SurviveHangup(syscall.SIGPIPE) // see withLastingClients
	for _, status := range []int32{400, 401, 403} {
		runDrill(t, 1, nil, func(d *drill) {
			l := &lastingClients{drill: d}
			token := strings.TrimSpace(d.must("coord accounts add shop"))
			c, err := coord.New(coord.WithDialer(l.dialProxy), coord.WithToken(token))
			d.check(err)
			defer c.Close()
			s, err := c.Session(d.Context(), coord.TTL(30*time.Second))
			d.check(err)

			var kept struct{ ID, Secret string }
			d.Setenv("COORD_TOKEN", token)
			d.check(json.Unmarshal([]byte(d.must("coord sessions open --ttl 30s -o json --user=")), &kept))
			d.Setenv("COORD_SESSION", kept.ID)
			d.Setenv("COORD_SESSION_SECRET", kept.Secret)

			var running sync.WaitGroup
			defer running.Wait()
			ctx, cancel := context.WithCancel(command.WithClientOptions(d.Context(), coord.WithDialer(l.dialProxy)))
			defer cancel()
			running.Go(func() {
				if r := execute(ctx, "", "sessions", "keepalive", "--hold", "--user="); ctx.Err() == nil {
					d.Errorf("after a page with %d, the command has ended: %s", status, r.err)
				}
			})

			time.Sleep(5 * time.Second)
			l.showPage(status, 10*time.Second)
			time.Sleep(time.Minute)
			if err := context.Cause(s.Context()); err != nil {
				d.Errorf("after a page with %d, the session has ended: %v", status, err)
			}
		})
		t.Setenv("COORD_TOKEN", "")
	}
}

// A new token can't cure these refusals, so they don't wait for one.
func TestRefusalsThatAwaitNoToken(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.check(os.WriteFile("token", []byte(d.must("coord accounts add ops")), 0o600))
		d.must("coord rules set / ops=admin")
		var opened spec.Opened
		d.check(json.Unmarshal([]byte(d.must("coord sessions open -o json")), &opened))

		c, err := coord.New(d.dialer(), coord.WithTokenFile("token"))
		d.check(err)
		defer c.Close()
		_, _, err = coord.Ask(d.Context(), c, spec.WhoAmI, &spec.None{})
		d.check(err)

		began := time.Now() // virtual
		for _, secret := range []string{"", strings.Repeat("A", 22)} {
			header := command.WriteOptions{Secret: secret}.Header()
			_, _, err = coord.Ask(d.Context(), c, spec.OfSessions.KeepAlive, &spec.SessionName{ID: opened.ID.String()}, header)
			if !errors.Is(err, coord.ErrUnauthenticated) || time.Since(began) > time.Second {
				d.Errorf("with the secret %q: %v after %s, want unauthenticated at once", secret, err, time.Since(began))
			}
		}

		began = time.Now()
		d.shows(d.shell("coord accounts rm -y ops --user= --token-file token"), "couldn't list them: unauthenticated")
		if waited := time.Since(began); waited > time.Second {
			d.Errorf("the removal of the own account has waited for %s", waited)
		}
	})
}

func TestClientsOutlastLateToken(t *testing.T) {
	withLastingClients(t, func(l *lastingClients) {
		l.must("coord accounts token rm shop old")
		time.Sleep(8 * time.Second)
		l.issue("new")
		l.expectAtWork()
	})
}

// Without a new token, a session lasts until it expires, and all else ends sooner.
func TestClientsEndWithoutToken(t *testing.T) {
	withLastingClients(t, func(l *lastingClients) {
		l.must("coord accounts token rm shop old")
		for _, want := range []int{l.count - 1, l.count} {
			time.Sleep(35 * time.Second)
			var ended []any
			for name, err := range l.ended.Range {
				ended = append(ended, name)
				if !strings.Contains(fmt.Sprint(err), "unauthenticated") {
					l.Errorf("%s has ended with %v, want unauthenticated", name, err)
				}
			}
			if len(ended) != want {
				l.Errorf("these clients have ended: %q, want %d", ended, want)
			}
		}
	})
}
