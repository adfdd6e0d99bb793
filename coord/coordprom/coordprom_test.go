package coordprom_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordprom"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestMetrics: requests are counted by outcome and connections by kind, and the names follow the conventions of
// Prometheus.
func TestMetrics(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, s := w.Context(), w.Session()
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(coordprom.New(w.Client))
		if _, err := s.Create(ctx, "/a", nil, coord.Ephemeral()); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Client.Get(ctx, "/b"); !errors.Is(err, coord.ErrNoNode) {
			t.Fatal(err)
		}
		if _, err := w.Client.Get(ctx, "/a"); err != nil {
			t.Fatal(err)
		}
		want := `
# HELP coord_client_connections Connections to members, one for the client and one for each session.
# TYPE coord_client_connections gauge
coord_client_connections 2
# HELP coord_client_connections_made_total Connections established so far.
# TYPE coord_client_connections_made_total counter
coord_client_connections_made_total 2
# HELP coord_client_requests_total Finished requests, by operation and outcome.
# TYPE coord_client_requests_total counter
coord_client_requests_total{op="create",outcome="done"} 1
coord_client_requests_total{op="get",outcome="decided"} 1
coord_client_requests_total{op="get",outcome="done"} 1
# HELP coord_client_sessions Open sessions by phase.
# TYPE coord_client_sessions gauge
coord_client_sessions{phase="connected"} 1
coord_client_sessions{phase="suspended"} 0
`
		if err := testutil.GatherAndCompare(registry, strings.NewReader(want), "coord_client_connections",
			"coord_client_connections_made_total", "coord_client_requests_total", "coord_client_sessions"); err != nil {
			t.Error(err)
		}
		problems, err := testutil.GatherAndLint(registry)
		if err != nil || len(problems) > 0 {
			t.Error(problems, err)
		}
		if err := s.Close(ctx); err != nil {
			t.Fatal(err)
		}
		if st := w.Client.Stats(); st.Connected != 1 || st.Sessions[coord.Connected] != 0 || st.Waiting != 0 {
			t.Errorf("after the session: %+v", st)
		}
	})
}

// TestHistogramsAndLosses: names are no labels, and a counter of losses exists before the first
// one.
func TestHistogramsAndLosses(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, histograms := w.Context(), coordprom.NewHistograms()
		client := w.Cluster.Client(w, coord.WithTrace(histograms.Trace))
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(coordprom.New(client), histograms)

		s := clustertest.Must(client.Session(ctx))
		client.Get(ctx, "/a")
		client.Get(ctx, "/b")
		clustertest.Must(lock.New(s, "a").Lock(ctx))
		clustertest.Must(lock.New(w.Session(), "b").Lock(ctx))
		soon, cancel := context.WithTimeout(ctx, 5*time.Second) // virtual
		defer cancel()
		lock.New(s, "b").Lock(soon)
		w.Cluster.ExpireSession(s.ID())
		<-s.Context().Done()

		page := httptest.NewRecorder()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest("GET", "/", nil))
		for _, want := range []string{
			`request_duration_seconds_count{op="get",outcome="decided"} 2`,
			`wait_duration_seconds_count{op="lock",outcome="done"} 1`,
			`wait_duration_seconds_bucket{op="lock",outcome="decided",le="2.5"} 0`,
			`wait_duration_seconds_bucket{op="lock",outcome="decided",le="10"} 1`,
			`lost_total{kind="session"} 1`, `lost_total{kind="lock"} 1`, `lost_total{kind="term"} 0`,
		} {
			if !strings.Contains(page.Body.String(), "\ncoord_client_"+want+"\n") {
				t.Errorf("the metrics lack %s:\n%s", want, page.Body)
			}
		}
		if problems, err := testutil.GatherAndLint(registry); err != nil || len(problems) > 0 {
			t.Error(problems, err)
		}
	})
}
