package coord

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// Names are resolved for each round, and all addresses behind them are tried, the one that failed last.
func TestRoundsResolve(t *testing.T) {
	addrs := []string{"10.0.0.1", "10.0.0.2"}
	f := &endpointSet{float: rand.Float64, names: newNameCache(func(_ context.Context, host string) ([]string, error) {
		if host == "gone" {
			return nil, errors.New("no such host")
		}
		return addrs, nil
	})}
	defer f.names.close()
	for _, s := range []string{"members", "gone", "192.0.2.9"} {
		e, _ := endpoint.Parse(s, false)
		f.configured = append(f.configured, e)
	}
	tried := func(failed string) (list []string, failures int) {
		for _, x := range f.round(t.Context(), failed) {
			if x.err != nil {
				failures++
				continue
			}
			list = append(list, x.addr)
		}
		return list, failures
	}
	for range 20 {
		list, failures := tried("10.0.0.1:7070")
		if len(list) != 3 || failures != 1 || list[2] != "10.0.0.1:7070" {
			t.Fatalf("it tries %q, and %d names fail", list, failures)
		}
	}
	addrs = []string{"10.0.0.3"}
	f.learn([]string{"http://10.0.0.4:7070", "http://10.0.0.4:7070", "nonsense://", "http://members"})
	list, _ := tried("")
	slices.Sort(list[:2])
	if !slices.Equal(list, []string{"10.0.0.3:7070", "192.0.2.9:7070", "10.0.0.4:7070"}) {
		t.Errorf("it tries %q", list)
	}
}

// The proxy of the environment is tried first, and then a direct connection. A program's own proxy is never bypassed.
func TestRoundsWithProxy(t *testing.T) {
	proxy := &url.URL{Scheme: "http", Host: "proxy"}
	for want, opts := range map[int][]Option{2: nil, 1: {WithProxy(http.ProxyURL(proxy))}} {
		c := must(newConfig(append(opts, WithEndpoints("member"))))(t)
		c.proxyFor = http.ProxyURL(proxy) // net/http reads the environment once in a process
		all := c.finder.round(t.Context(), "")
		if len(all) != want || all[0].proxy != proxy || (want == 2 && all[1].proxy != nil) {
			t.Errorf("it tries %+v", all)
		}
	}
}

// Endpoints that are learned from members never weaken the security of connections.
func TestLearnsNoPlainEndpoints(t *testing.T) {
	e, _ := endpoint.Parse("https://a", false)
	f := &endpointSet{configured: []endpoint.Endpoint{e}, float: rand.Float64}
	f.learn([]string{"http://b", "https://c"})
	if len(f.learned) != 1 || f.learned[0].Host != "c" {
		t.Errorf("it learned %v", f.learned)
	}
}

func TestBackoff(t *testing.T) {
	full := func() float64 { return 1 }
	for _, test := range []struct {
		failures    int
		limit, want time.Duration
	}{
		{1, time.Hour, 50 * time.Millisecond},
		{2, time.Hour, 100 * time.Millisecond},
		{5, time.Hour, 800 * time.Millisecond},
		{1000, time.Hour, backoffCap},
		{1000, time.Second, time.Second},
	} {
		if got := backoff(test.failures, test.limit, full); got != test.want {
			t.Errorf("after %d failures the limit is %s, not %s", test.failures, got, test.want)
		}
	}
	if got := backoff(5, time.Hour, func() float64 { return 0 }); got != 0 {
		t.Errorf("the least pause is %s", got)
	}
}
