package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/test/testenv"
)

var steadyScale = flag.Float64("steady", 0.015, "`size` of TestSteadyLoad; 1 is a million lock names and two million keys")

const (
	steadyCallers = 64
	steadySteps   = 10
	leasesPerStep = 10
)

// TestSteadyLoad takes three members with 1 GiB through ever new lock names, and then through writes
// with idempotency keys in leases, as fast as they go. No request may fail, no member may be
// killed, and the state must level off. Below the full size, max-data shrinks with the load, so that
// either load would fill it without a bound.
func TestSteadyLoad(t *testing.T) {
	testenv.Long(t)
	testenv.NeedLinux(t, "the test reads the memory of processes")

	l := &steadyLoad{t: t}
	l.start()
	l.measure("lock names", int(*steadyScale*1e6), l.lockNames)
	l.measure("writes with keys", int(*steadyScale*2e6), l.writeWithKeys)

	for i, p := range l.cluster.members {
		peak := l.peaks[i].Load()
		t.Logf("%s has taken up to %d MiB", p.name, peak>>20)
		if !testenv.Alive(p.cmd.Process.Pid) || peak > l.memory.most() {
			t.Errorf("%s has ended, or would have been killed in a container", p.name)
		}
	}
}

type steadyLoad struct {
	t       *testing.T
	cluster *cluster
	memory  fleetMemory
	maxData float64
	peaks   []*atomic.Int64
}

func (l *steadyLoad) start() {
	t := l.t
	c := &cluster{t: t, env: []string{"GOGC=", "GOMEMLIMIT="}}
	l.cluster = c

	l.maxData = chartMemory / 3
	if *steadyScale < 1 { // this form runs beside other tests
		l.maxData = min(max(2**steadyScale*l.maxData, 10<<20), l.maxData)
		c.env = append(c.env, "COORD_ELECTION_TIMEOUT=5s", "COORD_REQUEST_TIMEOUT=1m", fmt.Sprintf("COORD_MAX_DATA=%.0fB", l.maxData))
	}

	l.memory.bytes = chartMemory
	c.prepare = func(p *process) {
		p.under, l.memory.noGroup = newControlGroup(t, chartMemory)
		if l.memory.noGroup != nil {
			p.under = []string{"env", fmt.Sprint("GOMEMLIMIT=", chartMemory)}
		}
	}
	for _, p := range c.startMembers(t, 3).members {
		l.peaks = append(l.peaks, followPeak(p.cmd.Process.Pid, nil))
	}
	t.Log(l.memory)
}

// measure runs a load in steps, and logs the rate and the size of the state for each.
func (l *steadyLoad) measure(what string, count int, step func(from, to int) error) {
	t := l.t
	t.Logf("%d %s; the state has %.1f MiB", count, what, l.stateBytes()/(1<<20))

	var rates, sizes []float64
	for n := range steadySteps {
		from, to := n*count/steadySteps, (n+1)*count/steadySteps
		began := time.Now()
		if err := step(from, to); err != nil {
			t.Fatalf("after more than %d %s: %v", from, what, err)
		}
		rates = append(rates, float64(to-from)/time.Since(began).Seconds())
		sizes = append(sizes, l.stateBytes())
		t.Logf("%9d: %6.0f a second, %5.1f MiB", to, rates[n], sizes[n]/(1<<20))
	}
	t.Logf("the last tenth has %.0f %% of the rate of the first", 100*rates[steadySteps-1]/rates[0])

	// The leader deletes in batches, so single sizes may be higher.
	if least := slices.Min(sizes[steadySteps/2:]); least > l.maxData/3 {
		t.Errorf("in the second half, the state has at least %.0f bytes; want under a third of max-data (%.0f)", least, l.maxData)
	}
}

func (l *steadyLoad) stateBytes() float64 {
	scrape, _ := l.cluster.members[0].must(l.t, "GET", "/metrics", "", nil)
	return sample(l.t, scrape, "coord_state_bytes")
}

// inParallel calls f with each number of a range, until it fails.
func (l *steadyLoad) inParallel(from, to int, f func(ctx context.Context, n int) error) error {
	g, ctx := errgroup.WithContext(l.t.Context())
	for caller := range steadyCallers {
		g.Go(func() (err error) {
			for n := from + caller; n < to && err == nil; n += steadyCallers {
				err = f(ctx, n)
			}
			return err
		})
	}
	return g.Wait()
}

// lockNames takes and releases locks with the Go client. Every fourth name is a path.
func (l *steadyLoad) lockNames(from, to int) error {
	ctx := l.t.Context()
	var sessions []*coord.Session
	for _, p := range l.cluster.members {
		client, err := coord.Dial(ctx, coord.WithEndpoints(p.http))
		if err != nil {
			return err
		}
		defer client.Close()

		s, err := client.Session(ctx, coord.TTL(slowest))
		if err != nil {
			return err
		}
		sessions = append(sessions, s)
	}

	return l.inParallel(from, to, func(ctx context.Context, n int) error {
		name := fmt.Sprintf("order-%08d", n)
		if n%4 == 0 {
			name = fmt.Sprintf("/orders/%08d/lock", n)
		}
		held, err := lock.New(sessions[n%len(sessions)], name).Lock(ctx)
		if err != nil {
			return err
		}
		return held.Unlock(ctx)
	})
}

// writeWithKeys writes over HTTP, and replaces its lease as docs/reference/retries.md advises.
func (l *steadyLoad) writeWithKeys(from, to int) error {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: steadyCallers}}
	defer client.CloseIdleConnections()

	members := l.cluster.members
	for i := range leasesPerStep {
		var lease struct{ ID, Secret string }
		text, _ := members[0].must(l.t, "POST", "/v1/leases", `{"ttl":"10m"}`, nil)
		if err := json.Unmarshal([]byte(text), &lease); err != nil {
			return err
		}

		first, end := from+i*(to-from)/leasesPerStep, from+(i+1)*(to-from)/leasesPerStep
		err := l.inParallel(first, end, func(ctx context.Context, n int) error {
			url := fmt.Sprintf("http://%s/v1/nodes/value-%d", members[n%len(members)].http, n%steadyCallers)
			header := map[string]string{"Coord-Session": lease.ID, "Coord-Session-Secret": lease.Secret, "Idempotency-Key": rand.Text()}
			if code, text, _ := sendWith(ctx, client, "PUT", url, "x", header); code/100 != 2 {
				return fmt.Errorf("PUT %s: %d %s", url, code, text)
			}
			return nil
		})
		if err != nil {
			return err
		}
		members[0].must(l.t, "DELETE", "/v1/leases/"+lease.ID, "", map[string]string{"Coord-Session-Secret": lease.Secret})
	}
	return nil
}
