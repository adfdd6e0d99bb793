package api

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// scraper returns the function that answers with the metrics.
func (s *Server) scraper() func(*call, *spec.None) error {
	scrape := promhttp.HandlerFor(s.metrics.Registry(), promhttp.HandlerOpts{
		EnableOpenMetrics: true, CoalesceGather: true, DisableCompression: true,
	})
	return func(c *call, _ *spec.None) error {
		if err := c.s.frontend.Scrapes.Take(c.who.Client, 1); err != nil {
			return err
		}
		defer c.s.frontend.Scrapes.Give(c.who.Client, 1)
		c.replied = true
		scrape.ServeHTTP(c.w, c.r)
		return nil
	}
}

// respondText writes plain text, for people and probes.
func (c *call) respondText(status int, text string) {
	c.respond(status, "text/plain; charset=utf-8", []byte(text))
}

// livez only shows that the process serves HTTP. It succeeds while the member waits for others, because a restart wouldn't help.
func (c *call) livez(*spec.None) error {
	c.respondText(http.StatusOK, "ok\n")
	return nil
}

// readyz reports whether clients should use this member. With ?leader, the member must also be the leader.
func (c *call) readyz(in *spec.Readiness) error {
	st := c.s.backend.Status()
	checks := health.Readiness(&st, c.s.frontend.IsDraining())
	if in.Leader {
		is := health.ProbeCheck{Name: "is_leader"}
		if st.Leader != st.Member {
			is.Failure = "the leader is " + handler.MemberName(&st, st.Leader)
		}
		checks = append(checks, is)
	}
	c.reportChecks("readyz", checks, st.Conditions, in.Verbose)
	return nil
}

// reportChecks answers a probe. Conditions never fail it, and it shows only their fixed texts, because it needs no token.
func (c *call) reportChecks(name string, checks []health.ProbeCheck, conditions []op.MemberCondition, verbose bool) {
	status, verdict := http.StatusOK, "ok"
	var lines strings.Builder
	for _, k := range checks {
		if k.Failure == "" {
			fmt.Fprintf(&lines, "[+] %s: ok\n", k.Name)
			continue
		}
		status, verdict = http.StatusServiceUnavailable, "failed"
		fmt.Fprintf(&lines, "[-] %s: %s\n", k.Name, k.Failure)
	}
	for _, x := range conditions {
		if line := fmt.Sprintf("[!] %s: %s\n", x.Name, x.Problem); x.Name != condition.NotServing.Name && !strings.Contains(lines.String(), line) {
			lines.WriteString(line)
		}
	}
	if status == http.StatusOK && !verbose {
		c.respondText(status, "ok\n")
		return
	}
	c.respondText(status, fmt.Sprintf("%s%s %s\n", lines.String(), name, verdict))
}

// startupz succeeds from the moment when the member has caught up for the first time.
func (c *call) startupz(*spec.None) error {
	if c.s.started.Load() {
		c.respondText(http.StatusOK, "ok\n")
		return nil
	}

	started := health.Started(new(c.s.backend.Status()))
	if started.Failure == "" {
		c.s.started.Store(true)
	}
	c.reportChecks("startupz", []health.ProbeCheck{started}, nil, false)
	return nil
}

func (c *call) showVersion(*spec.None) error {
	c.respondJSON(http.StatusOK, spec.Build{
		Version: c.s.version, Revision: metrics.Revision(), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
	})
	return nil
}

var openAPI = sync.OnceValue(spec.OpenAPI)

func (c *call) showOpenAPI(*spec.None) error {
	c.respondBytes(http.StatusOK, openAPI())
	return nil
}
