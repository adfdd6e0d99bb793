package e2e

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// prober is the kubelet and the Prometheus of one start of a member. Each request has a new connection.
type prober struct {
	member *process
	faults *fleetFaults

	mu      sync.Mutex // is held during a round of probes
	series  map[string]float64
	longest time.Duration
}

func (p *prober) run(ctx context.Context) {
	for pace := time.Tick(2 * time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-pace:
			p.probe(ctx)
		}
	}
}

// countedFaults are the counters that must stay 0. Only they show a refusal that the Go client or a ZooKeeper client has overcome.
var countedFaults = map[faultKind]*regexp.Regexp{
	refusal: regexp.MustCompile(`^coord_(capacity_refusals_total|requests_rejected_total.*"(overload|connections)"|` +
		`zookeeper_disconnects_total.*"(too_many_.*|rate|.*_memory|unread_notifications)")`),
	lostLock:  regexp.MustCompile(`^coord_lock_lost_total`),
	lostEvent: regexp.MustCompile(`^coord_watch_resumes_total.*history_gone`),
}

func (p *prober) probe(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.get(ctx, "/livez")
	p.get(ctx, "/readyz")
	scrape, ok := p.get(ctx, "/metrics")
	if !ok {
		return
	}
	series := map[string]float64{}
	for line := range strings.Lines(scrape) {
		if !strings.HasPrefix(line, "coord_") || strings.Contains(line, "_bucket{") {
			continue
		}
		end := strings.LastIndexByte(line, ' ')
		name := line[:end]
		series[name] = orPanic(strconv.ParseFloat(strings.TrimSpace(line[end:]), 64))
		for kind, counters := range countedFaults {
			if counters.MatchString(name) {
				p.faults.add(kind, name, int(series[name]-p.series[name]))
			}
		}
	}
	p.series = series
}

// get waits as long as Prometheus does by default.
func (p *prober) get(ctx context.Context, path string) (string, bool) {
	limited, cancel := context.WithTimeout(ctx, withSlack(10*time.Second))
	defer cancel()
	began := time.Now()
	code, text, _ := p.member.do(limited, "GET", path, "", nil)
	p.longest = max(p.longest, time.Since(began))
	notReady := path == "/readyz" && code == http.StatusServiceUnavailable && !strings.Contains(text, "overloaded") // as in an election
	switch {
	case code == http.StatusOK, notReady, ctx.Err() != nil:
	case limited.Err() != nil:
		p.faults.add(failedProbe, path+" has timed out", 1)
	case code == 0:
		p.faults.add(failedProbe, path+" got no response: "+text, 1)
	default:
		p.faults.add(failedProbe, fmt.Sprint(path, " got ", code), 1)
	}
	return text, code == http.StatusOK
}

// probeAll probes the running members at once, and returns the newest series of each.
func (m *fleetMembers) probeAll() map[string]map[string]float64 {
	var probes sync.WaitGroup
	for _, s := range m.up {
		probes.Go(func() { s.prober.probe(m.t.Context()) })
	}
	probes.Wait()
	all := map[string]map[string]float64{}
	for p, s := range m.up {
		s.prober.mu.Lock()
		all[p.name] = s.prober.series
		s.prober.mu.Unlock()
	}
	return all
}

// slowestProbe may be called once the probes have ended.
func (m *fleetMembers) slowestProbe() (longest time.Duration) {
	for _, s := range m.starts {
		longest = max(longest, s.prober.longest)
	}
	return longest
}

// The series on which the rules of docs/prometheus/alerts.yml fire for as long as a state lasts. Prometheus would need up to 15 minutes
// to tell that. Slowness is left out, because members and clients share one machine.
var (
	alertsAtZero    = regexp.MustCompile(`^coord_(ready$|raft_has_leader|raft_peer_up)`)
	alertsAboveZero = regexp.MustCompile(`^coord_(conditions|read_only|state_differs|invariant_violations_total|queue_items.*"failed")`)
	noAlert         = regexp.MustCompile(`severity="note"|condition="(slow-disk|slow-link|cpu)"`)
	requestErrors   = regexp.MustCompile(`code="(internal|overloaded|no_leader|no_quorum|outcome_unknown|no_space)"`)
)

// alerts returns the series that would fire an alert if they stayed as they are.
func (m *fleetMembers) alerts() (on []string) {
	for member, series := range m.probeAll() {
		for name, value := range series {
			fires := alertsAtZero
			if value > 0 {
				fires = alertsAboveZero
			}
			if fires.MatchString(name) && !noAlert.MatchString(name) {
				on = append(on, fmt.Sprintf("%s has %s %g", member, name, value))
			}
		}
	}
	return on
}

type requestCounts struct{ all, failed float64 }

func (m *fleetMembers) requests() (n requestCounts) {
	for _, series := range m.probeAll() {
		for name, value := range series {
			if !strings.HasPrefix(name, "coord_requests_total") {
				continue
			}
			n.all += value
			if requestErrors.MatchString(name) {
				n.failed += value
			}
		}
	}
	return n
}

// checkErrorRate applies the rule CoordRequestErrors to a time in which all members were up. A few errors don't show a lasting rate.
func (m *fleetMembers) checkErrorRate(before requestCounts) {
	now := m.requests()
	all, failed := now.all-before.all, now.failed-before.failed
	if failed > max(all/100, 20) {
		m.faults.add(lastingAlert, fmt.Sprintf("CoordRequestErrors: %.0f of %.0f requests have failed while all members were up", failed, all), 1)
	}
}
