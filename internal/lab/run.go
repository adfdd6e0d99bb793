package lab

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
)

var (
	clientNames = []string{"A", "B", "C"}
	errFull     = fmt.Errorf("this run has reached its limit of %d events; start a new run", maxEvents)
)

// run is a scenario on a cluster of its own. The cluster keeps running after the script has ended.
type run struct {
	*record
	id        string
	scenario  *scenario
	variant   variant
	seed      uint64
	cluster   *cluster.Cluster
	transport *http.Transport
	ctx       context.Context
	cancel    context.CancelFunc
	stop      func() // ends the script and waits for that

	// Guarded by the mutex of the record.
	clients  map[string]*client
	counts   map[string]int  // of operations, by the letter of their IDs
	requests []chan struct{} // each is closed when a request has ended
}

// newRun starts a cluster in which all members have the initial value of the scenario.
func newRun(s *scenario, v variant, seed uint64) (_ *run, err error) {
	r := &run{
		record: newRecord(slices.Concat(models, s.Guarantees)), id: rand.Text(), scenario: s, variant: v, seed: seed,
		clients: map[string]*client{}, counts: map[string]int{}, stop: func() {},
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	r.cluster, err = cluster.Start(ctx, cluster.Config{Seed: seed, Path: s.Path, OnState: r.state, OnMessage: r.message})
	if err != nil {
		return nil, fmt.Errorf("couldn't start the cluster: %w", err)
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.transport = &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, _, addr string) (net.Conn, error) {
		conn, err := r.cluster.Dial(strings.TrimSuffix(addr, ":80"))
		if err != nil {
			return nil, errNotSent
		}
		return conn, nil
	}}
	a := r.send(r.onNode("n1", "PUT", s.initial))
	if a.Code != "" || r.cluster.Reach(ctx, "n1", a.zxid) != nil || r.cluster.Settle(ctx) != nil {
		r.close()
		return nil, fmt.Errorf("couldn't write the initial value to all members (%s)", a.Code)
	}
	for _, name := range clientNames {
		r.clients[name] = &client{wrote: a.zxid, read: a.zxid}
	}
	r.begin(&check.Operation{Kind: check.Initial, Value: s.initial, Zxid: a.modified})
	return r, nil
}

// spawn runs a request in the background. It needs r.mu.
func (r *run) spawn(request func()) {
	done := make(chan struct{})
	r.requests = append(r.requests, done)
	go func() {
		defer close(done)
		request()
	}()
}

// drain waits until the requests in progress or ctx have ended.
func (r *run) drain(ctx context.Context) {
	r.mu.Lock()
	requests := r.requests
	r.mu.Unlock()
	for _, done := range requests {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

func (r *run) close() {
	r.cancel()
	r.stop()
	r.cluster.Close()
	r.drain(context.Background())
}
