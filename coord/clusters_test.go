package coord_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/op"
)

// twoClusters has the clusters a and b, of which only a has the node /a. The first letter of a
// host says where it leads: to one of these, or to nothing (d) or silence (s).
type twoClusters struct {
	*testing.T
	clusters map[byte]*coordtest.Cluster

	mu    sync.Mutex
	moved map[string]byte // hosts that lead elsewhere
	conns []net.Conn
	sent  map[string]*bytes.Buffer // by host
	log   bytes.Buffer
}

// listPaths read /a on the two paths of a client.
var listPaths = map[string]func(context.Context, *coord.Client) error{
	"HTTP": func(ctx context.Context, c *coord.Client) error {
		_, _, err := coord.Ask(ctx, c, spec.ReadNode, &spec.NodeRead{Path: "/a"})
		return err
	},
	"WebSocket": func(ctx context.Context, c *coord.Client) error {
		s, err := c.Session(ctx)
		if err != nil {
			return err
		}
		_, err = s.Get(ctx, "/a")
		return errors.Join(err, s.Close(ctx))
	},
}

func withTwoClusters(t *testing.T, test func(x *twoClusters, read func(*coord.Client, time.Duration) error)) {
	for name, path := range listPaths {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b := coordtest.Start(t, 1, coordtest.InMemory()), coordtest.Start(t, 1, coordtest.InMemory())
				if _, err := a.Client(t).Create(t.Context(), "/a", nil); err != nil {
					t.Fatal(err)
				}
				x := &twoClusters{T: t, clusters: map[byte]*coordtest.Cluster{'a': a, 'b': b}}
				test(x, func(c *coord.Client, limit time.Duration) error {
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					defer cancel()
					return path(ctx, c)
				})
			})
		})
	}
}

// client forgets what earlier clients have sent and logged.
func (x *twoClusters) client(hosts string, opts ...coord.Option) *coord.Client {
	x.mu.Lock()
	x.sent = map[string]*bytes.Buffer{}
	x.mu.Unlock()
	x.log.Reset()
	log := slog.New(slog.NewTextHandler(&x.log, &slog.HandlerOptions{Level: slog.LevelError}))

	opts = append(opts, coord.WithDialer(x.dial), coord.WithLogger(log))
	for host := range strings.FieldsSeq(hosts) {
		opts = append(opts, coord.WithEndpoints("http://"+host+".localhost"))
	}
	c, err := coord.New(opts...)
	if err != nil {
		x.Fatal(err)
	}
	x.Cleanup(func() { c.Close() })
	return c
}

// move also breaks all connections.
func (x *twoClusters) move(hosts map[string]byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.moved = hosts
	for _, conn := range x.conns {
		conn.Close()
	}
}

func (x *twoClusters) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, _, _ := strings.Cut(addr, ".")
	x.mu.Lock()
	to, moved := x.moved[host]
	x.mu.Unlock()
	if !moved {
		to = host[0]
	}

	switch to {
	case 'd':
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	case 's':
		<-ctx.Done()
		return nil, ctx.Err()
	}
	cluster := x.clusters[to]
	conn, err := cluster.Dialer()(ctx, network, strings.TrimPrefix(cluster.Endpoints()[0], "http://"))
	if err != nil {
		return nil, err
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.conns = append(x.conns, conn)
	if x.sent[host] == nil {
		x.sent[host] = &bytes.Buffer{}
	}
	return recordedConn{conn, x, x.sent[host]}, nil
}

type recordedConn struct {
	net.Conn
	x    *twoClusters
	sent *bytes.Buffer
}

func (c recordedConn) Write(p []byte) (int, error) {
	c.x.mu.Lock()
	c.sent.Write(p)
	c.x.mu.Unlock()
	return c.Conn.Write(p)
}

// wantOnlySurvey fails unless a host has got one request, without credentials.
func (x *twoClusters) wantOnlySurvey(host string) {
	x.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	sent := x.sent[host].String()
	if strings.Count(sent, "HTTP/1.1") != 1 || !strings.HasPrefix(sent, "GET /livez ") || strings.Contains(sent, "Authorization") {
		x.Errorf("%s got %q, want one request for /livez without credentials", host, sent)
	}
}

var errMixed = &coord.Error{Code: op.MixedClusters}

func TestListWithoutMajority(t *testing.T) {
	withTwoClusters(t, func(x *twoClusters, read func(*coord.Client, time.Duration) error) {
		for _, list := range []string{"a1 b1", "a1 a1 b1", "d a1 b1", "s a1 b1", "a1 a2 b1 b2", "a1 a2 b1 s"} {
			c := x.client(list, coord.WithBasicAuth("me", "secret"))
			var calls sync.WaitGroup
			for range 5 {
				calls.Go(func() {
					err := read(c, time.Minute)
					if text := fmt.Sprint(err); !errors.Is(err, errMixed) || !strings.Contains(text, "//a1.") || !strings.Contains(text, "//b1.") {
						x.Errorf("with %s: got %v, want mixed_clusters with a1 and b1", list, err)
					}
				})
			}
			calls.Wait()

			x.move(map[string]byte{"b1": 'd', "b2": 'd'})
			if _, err := c.Get(x.Context(), "/a"); !errors.Is(err, errMixed) {
				x.Errorf("with %s, after b has stopped: got %v, want mixed_clusters", list, err)
			}
			x.move(nil)
			x.wantOnlySurvey("a1")
			x.wantOnlySurvey("b1")
		}
	})
}

func TestListWithMajority(t *testing.T) {
	withTwoClusters(t, func(x *twoClusters, read func(*coord.Client, time.Duration) error) {
		c := x.client("b1 a1 a2", coord.WithBasicAuth("me", "secret"))
		for range 20 {
			if err := read(c, time.Minute); err != nil {
				x.Fatal(err)
			}
		}
		x.move(map[string]byte{"a1": 'd', "a2": 'd'})
		if err := read(c, time.Minute); err == nil || errors.Is(err, coord.ErrNoNode) {
			x.Errorf("without cluster a: got %v, want no response", err)
		}

		x.wantOnlySurvey("b1")
		if log := x.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "//b1.") {
			x.Errorf("the log is %q, want one line with b1", log)
		}
	})
}

// The clock is virtual, so the times are exact.
func TestListWithSilentEndpoint(t *testing.T) {
	withTwoClusters(t, func(x *twoClusters, read func(*coord.Client, time.Duration) error) {
		for _, test := range []struct {
			list        string
			limit, want time.Duration
		}{
			{"a1 a2 a3", time.Minute, 0},
			{"d a1", time.Minute, 0},
			{"s a1 a2", time.Minute, 100 * time.Millisecond},
			{"s a1", time.Minute, time.Second},
			{"s a1", time.Second, 500 * time.Millisecond},
		} {
			c, began := x.client(test.list), time.Now()
			if err := read(c, test.limit); err != nil || time.Since(began).Truncate(50*time.Millisecond) != test.want {
				x.Errorf("with %s: got %v after %s, want success after %s", test.list, err, time.Since(began), test.want)
			}
		}

		c := x.client("s a1")
		if err := read(c, time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
			x.Errorf("a short call got %v, want the error of its context", err)
		}
		synctest.Wait()
		x.move(map[string]byte{"s": 'b'})
		for range 20 {
			if err := read(c, time.Minute); err != nil {
				x.Fatalf("got %v, want the endpoint of the unknown cluster to come last", err)
			}
		}
	})
}

func TestListThatIsDownAtTheStart(t *testing.T) {
	withTwoClusters(t, func(x *twoClusters, read func(*coord.Client, time.Duration) error) {
		for _, down := range []byte("ds") {
			x.move(map[string]byte{"a1": down, "a2": down, "b1": down})
			mixed, majority := x.client("a1 b1"), x.client("b1 a1 a2")
			for _, c := range []*coord.Client{mixed, majority} {
				if err := read(c, 3*time.Second); err == nil || errors.Is(err, errMixed) {
					x.Errorf("without a member: got %v, want no response", err)
				}
			}

			if down == 's' { // the members return while the calls wait
				time.AfterFunc(200*time.Millisecond, func() { x.move(nil) })
			} else {
				x.move(nil)
			}
			var calls sync.WaitGroup
			calls.Go(func() {
				if err := read(majority, time.Minute); err != nil {
					x.Errorf("with a majority: %v", err)
				}
			})
			if err := read(mixed, time.Minute); !errors.Is(err, errMixed) {
				x.Errorf("got %v, want mixed_clusters", err)
			}
			calls.Wait()
		}
	})
}

func TestListFollowsRestore(t *testing.T) {
	withTwoClusters(t, func(x *twoClusters, read func(*coord.Client, time.Duration) error) {
		c := x.client("a1 a2 a3")
		if err := read(c, time.Minute); err != nil {
			x.Fatal(err)
		}
		x.move(map[string]byte{"a1": 'd', "a2": 'd', "a3": 'b'})
		if err := read(c, time.Minute); !errors.Is(err, coord.ErrNoNode) {
			x.Errorf("got %v, want the response of the new cluster", err)
		}
	})
}

// A proxy may hide the ID, or drop requests for /livez.
func TestListWithoutIDs(t *testing.T) {
	for name, livez := range map[string]http.HandlerFunc{
		"no header": func(http.ResponseWriter, *http.Request) {},
		"no route":  http.NotFound,
		"dropped":   func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		routes := http.NewServeMux()
		routes.Handle("/livez", livez)
		routes.HandleFunc("/v1/", func(http.ResponseWriter, *http.Request) {})
		one, other := httptest.NewServer(routes), httptest.NewServer(routes)
		defer one.Close()
		defer other.Close()

		c, err := coord.New(coord.WithEndpoints(one.URL, other.URL))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Do(t.Context(), &coord.Request{Method: "GET", Path: "/v1/nodes/a"}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
