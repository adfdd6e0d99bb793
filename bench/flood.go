package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
)

const (
	floodID = "beside another team's flood"

	floodWriters = 8 // over HTTP, and as many Go clients
	floodBytes   = 1_000_000
	floodLimit   = "2MiB"
)

// flooded is a member with two teams.
type flooded struct {
	*service
	binary     string
	floodToken string
	healthy    *coord.Client
}

// flood measures a team's writes alone, and beside a flood of large values with and without a limit.
func (b *bench) flood() error {
	s, err := b.start("coord", 1)
	if err != nil {
		return err
	}
	defer b.stop(s)

	m := &flooded{service: s.system.(*service), binary: b.binaries["coord"]}
	if err := m.addTeams(); err != nil {
		return err
	}
	defer m.healthy.Close()

	var quiet, limited result
	long := 5 * b.took
	for range b.repeats {
		quiet.add(m.pacedWrites(long))
		limited.add(m.besideFlood(floodLimit, long))
	}
	unlimited := m.besideFlood("0", long) // last, because its garbage would slow a quiet window
	if err := errors.Join(quiet.err(), limited.err(), unlimited.err()); err != nil {
		return err
	}

	t := newTable(b.markdown, "a team's write", "quiet", "flood with --byte-rate "+floodLimit, "flood without a limit")
	for _, q := range []float64{.5, .9, .99} {
		t.row(fmt.Sprintf("p%.0f", 100*q), short(quiet.quantile(q)), short(limited.quantile(q)), short(unlimited.quantile(q)))
	}
	t.flush()

	ratio := millis(limited.quantile(.5)) / millis(quiet.quantile(.5))
	b.report.add("median write "+floodID+", with --byte-rate", "× quiet", "coord", ratio)
	return nil
}

func (m *flooded) admin(command string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(m.binary, strings.Fields(command)...)
	cmd.Env, cmd.Stderr = []string{"COORD_ENDPOINTS=unix:" + m.socket()}, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("coord %s: %w: %s", command, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func (m *flooded) addTeams() (err error) {
	if m.token, err = m.admin("accounts add healthy"); err != nil {
		return err
	}
	if m.floodToken, err = m.admin("accounts add flood"); err != nil {
		return err
	}
	if _, err = m.admin("rules set / x509:CN=ops=admin healthy=write flood=write"); err != nil {
		return err
	}

	m.healthy, err = coord.Dial(context.Background(), coord.WithEndpoints("http://"+m.addr), coord.WithToken(m.token))
	return err
}

// pacedWrites begins a write every 10 ms, whether the last one has ended or not. In a closed loop,
// a stall would delay only one write, and the median would hide it.
func (m *flooded) pacedWrites(took time.Duration) (total result) {
	const interval = 10 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), took+time.Minute)
	defer cancel()

	results := make([]result, 1+took/interval)
	pace := time.Tick(interval)
	var writes sync.WaitGroup
	for i := range results {
		<-pace
		start, value := time.Now(), newValue()
		writes.Go(func() {
			_, err := m.healthy.Set(ctx, key(0), value)
			results[i] = resultOf(err)
			results[i].waits = []time.Duration{time.Since(start)}
		})
	}
	writes.Wait()

	for _, r := range results {
		total.add(r)
	}
	return total
}

func resultOf(err error) result {
	if err != nil {
		return result{errors: 1, example: err}
	}
	return result{}
}

// besideFlood runs the flood in another process, so that it shares no garbage collector with the
// measured client.
func (m *flooded) besideFlood(limit string, took time.Duration) result {
	if _, err := m.admin("accounts set flood --byte-rate " + limit); err != nil {
		return resultOf(err)
	}

	flood := exec.Command("/proc/self/exe", "-child", "flood", "-listen", m.addr)
	flood.Env, flood.Stderr = []string{"COORD_TOKEN=" + m.floodToken}, os.Stderr
	input, err := flood.StdinPipe()
	if err = cmp.Or(err, flood.Start()); err != nil {
		return resultOf(err)
	}

	time.Sleep(time.Second) // until all writers run
	r := m.pacedWrites(took)
	r.add(resultOf(errors.Join(input.Close(), flood.Wait())))
	time.Sleep(time.Second) // until the member is quiet again
	return r
}

// beFlood writes large values until its input ends. It fails at any error but rate_limited, because
// a broken flood would give a good figure.
func beFlood(addr string) error {
	token, text := os.Getenv("COORD_TOKEN"), "x"+string(randomBytes(floodBytes-1)) // fetch takes "{" for JSON
	web := &tenant{at: addresses{service: &service{addr: addr, token: token}}}
	web.web.Transport = &http.Transport{MaxIdleConnsPerHost: floodWriters}

	ctx, end := context.WithCancelCause(context.Background())
	defer end(nil)
	repeat := func(write func() error) {
		for ctx.Err() == nil {
			if err := write(); err != nil && !strings.Contains(err.Error(), "rate_limited") {
				end(err)
			}
		}
	}

	for range floodWriters {
		client, err := coord.New(coord.WithEndpoints("http://"+addr), coord.WithToken(token))
		if err != nil {
			return err
		}

		value := []byte(text)
		go repeat(func() error { _, err := client.Set(ctx, key(1), value); return err })
		go repeat(func() error { _, err := web.fetch("PUT /v1/nodes"+key(2), text, nil); return err })
	}

	_, err := io.Copy(io.Discard, os.Stdin)
	return cmp.Or(err, context.Cause(ctx))
}
