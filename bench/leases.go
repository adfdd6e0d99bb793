package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coord-kv/coord/api/spec"
)

// httpLease is a lease whose keep-alives use a shared connection.
type httpLease struct {
	*webConn
	ID, Secret string
}

func (l *httpLease) ping() error {
	fmt.Fprintf(l.out, "PUT /v1/leases/%s/keepalive HTTP/1.1\r\n%s\r\nCoord-Session-Secret: %s\r\nContent-Length: 0\r\n\r\n", l.ID, l.headers, l.Secret)
	return l.flush()
}

func (l *httpLease) ask(request string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	fmt.Fprintf(l.out, "%s HTTP/1.1\r\n%s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", request, l.headers, len(body), body)
	if err := l.flush(); err != nil {
		return err
	}
	resp, err := http.ReadResponse(l.in, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, out); err != nil || resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s: %s", request, resp.Status, text)
	}
	return nil
}

// The number of connections that the leases share: if keep-alives can overlap on one, and if each waits for its response.
const leaseConns, singleLeaseConns = 20, 200

func (s *service) lease(n int) (held, error) {
	return s.leases(n, leaseConns, keepTogether)
}

func keepEach(all []*httpLease, until time.Time) error {
	return keepAlive(all, sessionTimeout/3, until)
}

// keepTogether sends all keep-alives that are due within half a second at once, as etcd's client does.
func keepTogether(all []*httpLease, until time.Time) error {
	for i, due := 0, time.Now(); due.Before(until); i = (i + 1) % leaseConns {
		for some := range slices.Chunk(all[i*len(all)/leaseConns:(i+1)*len(all)/leaseConns], spec.MaxLeaseSecrets) {
			in, out := spec.LeaseSecrets{Leases: map[string]string{}}, spec.LeasesAlive{}
			for _, l := range some {
				in.Leases[l.ID] = l.Secret
			}
			if err := all[i%len(all)].ask("PUT /v1/leases/keepalive", in, &out); err != nil {
				return err
			}
			if len(out.Alive) != len(some) {
				return fmt.Errorf("%d leases have ended", len(out.Ended))
			}
		}
		due = due.Add(sessionTimeout / 3 / leaseConns)
		time.Sleep(time.Until(due))
	}
	return nil
}

func (s *service) leases(n, connections int, keep func([]*httpLease, time.Time) error) (held, error) {
	conns := make([]*webConn, connections)
	for i := range conns {
		c, err := dialWeb(s)
		if err != nil {
			return held{}, err
		}
		conns[i] = c.(*webConn)
	}
	all := make([]*httpLease, n)
	for i := range all {
		l := &httpLease{webConn: conns[i%len(conns)]}
		if err := l.ask("POST /v1/leases", map[string]string{"ttl": sessionTimeout.String()}, l); err != nil {
			return held{}, fmt.Errorf("lease %d: %w", i, err)
		}
		all[i] = l
	}
	stop := func() {
		for _, c := range conns {
			c.close()
		}
	}
	return held{keep: func(until time.Time) error { return keep(all, until) }, stop: stop}, nil
}

// lease uses the keep-alives of etcd's client, which it sends after a third of the timeout.
func (e *etcd) lease(n int) (held, error) {
	ctx, cancel := context.WithCancel(context.Background())
	errs := make(chan error, leaseConns)
	var all []*clientv3.Client
	stop := func() {
		cancel()
		for _, c := range all {
			c.Close()
		}
	}
	for range leaseConns {
		c, err := e.client()
		if err != nil {
			stop()
			return held{}, err
		}
		all = append(all, c)
		go func() { errs <- grant(ctx, c, n/leaseConns) }()
	}
	for range leaseConns {
		if err := <-errs; err != nil {
			stop()
			return held{}, err
		}
	}
	return held{keep: func(until time.Time) error { time.Sleep(time.Until(until)); return nil }, stop: stop}, nil
}

// grant opens leases, which the client keeps alive.
func grant(ctx context.Context, c *clientv3.Client, n int) error {
	for range n {
		l, err := c.Grant(ctx, int64(sessionTimeout/time.Second))
		if err != nil {
			return err
		}
		alive, err := c.KeepAlive(ctx, l.ID)
		if err != nil {
			return err
		}
		go func() {
			for range alive {
			}
		}()
	}
	return nil
}
