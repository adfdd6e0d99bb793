package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/op"
)

// httpClient uses recipes over HTTP, on one connection. Their rates are so low that net/http's client doesn't limit them.
type httpClient struct {
	*service
	client http.Client
	header http.Header
}

func (s *service) httpClient(i int) *httpClient {
	transport := &http.Transport{TLSClientConfig: s.tls, DialContext: dialerOf(i).DialContext}
	c := &httpClient{service: s, client: http.Client{Transport: transport, Timeout: time.Minute}, header: http.Header{}}
	if s.token != "" {
		c.header.Set("Authorization", "Bearer "+s.token)
	}
	return c
}

func (c *httpClient) close() { c.client.CloseIdleConnections() }

// do returns the body of a successful response.
func (c *httpClient) do(ctx context.Context, method, target, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.scheme("http")+c.addr+target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = c.header.Clone()
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, target, resp.Status, text)
	}
	return text, err
}

func (c *httpClient) post(target, body string, response any) error {
	text, err := c.do(context.Background(), "POST", target, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, response)
}

// openLease opens a lease that needs no renewal during a measurement, and uses it for all later requests.
func (c *httpClient) openLease() error {
	var lease struct{ ID, Secret string }
	err := c.post("/v1/leases", `{"ttl":"1h"}`, &lease)
	c.header.Set("Coord-Session", lease.ID)
	c.header.Set("Coord-Session-Secret", lease.Secret)
	return err
}

// metric returns the value of a metric without labels.
func (s *service) metric(name string) (float64, error) {
	c := s.httpClient(0)
	defer c.close()
	text, err := c.do(context.Background(), "GET", "/metrics", "")
	if err != nil {
		return 0, err
	}
	value, err := strconv.ParseFloat(find(text, `(?m)^`+name+` (\S+)$`), 64)
	if err != nil {
		return 0, fmt.Errorf("the metric %s: %w", name, err)
	}
	return value, nil
}

// httpLockClient has a lease of its own, and waits for the lock in a long poll.
type httpLockClient struct {
	*httpClient
	name  string
	token string // of its grant; "" if it has none
}

func (s *service) httpHandover(n int, in window) result {
	name := fmt.Sprint("contest-", time.Now().UnixNano())
	return handover(func(i int) (lockClient, error) {
		c := &httpLockClient{httpClient: s.httpClient(i), name: name}
		return c, c.openLease()
	}, n, in)
}

func (c *httpLockClient) acquire() (uint64, error) {
	var grant struct{ Token string }
	if err := c.post("/v1/locks/"+c.name+"?wait=30s", "", &grant); err != nil {
		return 0, err
	}
	c.token = grant.Token
	return strconv.ParseUint(grant.Token, 10, 64)
}

func (c *httpLockClient) release() error {
	if c.token == "" {
		return nil
	}
	target := "/v1/locks/" + c.name + "?token=" + c.token
	c.token = ""
	_, err := c.do(context.Background(), "DELETE", target, "")
	return err
}

// logged is what a leader has logged so far. A write is a request in the log, and an entry is a batch of them.
type logged struct{ writes, entries, syncs float64 }

func (s *service) logged() (l logged, err error) {
	c, err := s.connect(0, time.Minute) // this is a write too
	if err != nil {
		return l, err
	}
	defer c.close()
	c.read(&op.Get{Path: key(0)}, op.Linearizable)
	if _, err := c.call(); err != nil {
		return l, err
	}
	l.writes = float64(c.reply.Info.Zxid)
	if l.entries, err = s.metric("coord_raft_committed_index"); err != nil {
		return l, err
	}
	l.syncs, err = s.metric("coord_wal_fsync_duration_seconds_count")
	return l, err
}

const handoverWorkID = "work of a handover"

// handoverWork counts what the leader of three members logs for a handover, including the old holder's next request for the lock.
func (b *bench) handoverWork() (err error) {
	for _, name := range b.among(portSystem) {
		if failed := b.countHandovers(name); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s, %s: %w", handoverWorkID, name, failed))
		}
	}
	return err
}

func (b *bench) countHandovers(name string) error {
	w := httpLock
	if name == portSystem {
		w = clusterLock
	}
	s, err := b.startFor(name, w)
	if err != nil {
		return err
	}
	defer b.stop(s)
	leader := s.service()
	var before, after logged
	var errs [2]error
	r := s.connect(w, func(load func(time.Duration) result) result {
		before, errs[0] = leader.logged()
		defer func() { after, errs[1] = leader.logged() }()
		return load(5 * b.took)
	})
	if err := cmp.Or(r.err(), errs[0], errs[1]); err != nil {
		return err
	}
	ops := float64(max(r.ops, 1))
	b.report.add(w.id+": writes of each", "writes", name, (after.writes-before.writes)/ops)
	b.report.add(w.id+": log entries of each", "entries", name, (after.entries-before.entries)/ops)
	b.report.add(w.id+": the leader's syncs of each", "syncs", name, (after.syncs-before.syncs)/ops)
	return nil
}

const (
	idleWorkersID = "idle HTTP workers"
	idleWorkers   = 1000
	pollTime      = 5 * time.Second
)

// idleWorkerWrites counts the writes of workers that poll an empty queue of three members.
func (b *bench) idleWorkerWrites() (err error) {
	for _, name := range b.among("") {
		for _, leases := range []bool{false, true} {
			if failed := b.pollEmptyQueue(name, leases); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s, %s: %w", idleWorkersID, name, failed))
			}
		}
	}
	return err
}

func (b *bench) pollEmptyQueue(name string, leases bool) error {
	s, err := b.startFor(name, httpLock)
	if err != nil {
		return err
	}
	defer b.stop(s)
	leader := s.service()
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, stop := context.WithCancelCause(context.Background())
	defer stop(nil)
	for i := range idleWorkers {
		workers.Go(func() {
			time.Sleep(pollTime * time.Duration(i) / idleWorkers) // real workers don't poll in step
			stop(leader.poll(ctx, i, leases))
		})
	}
	time.Sleep(pollTime + pollTime/5)
	before, err := leader.logged()
	if err != nil {
		return err
	}
	start := time.Now()
	time.Sleep(pollTime)
	after, err := leader.logged()
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	what := number(idleWorkers) + " " + idleWorkersID
	if leases {
		what += " with leases"
	}
	const own = 1 // the session of logged
	b.report.add(what+": writes each second", "writes", name, (after.writes-before.writes-own)/time.Since(start).Seconds())
	return nil
}

// poll is worker i. It returns the first error, which may be the end of ctx.
func (s *service) poll(ctx context.Context, i int, lease bool) (err error) {
	const machines = 10
	c := s.httpClient(i % machines * connsPerAddress)
	defer c.close()
	if lease {
		err = c.openLease()
	}
	for err == nil {
		_, err = c.do(ctx, "POST", "/v1/queues/idle/receive?wait="+pollTime.String(), "")
	}
	return err
}
