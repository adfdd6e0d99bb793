package browser

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

var big = flag.Bool("big", false, "measure the console on a big cluster")

// TestBigCluster prints how long each screen takes, from the change of the URL to the first frame with its list and details.
func TestBigCluster(t *testing.T) {
	if !*big {
		t.Skip("needs -big")
	}
	m := startDev(t, buildCoord(t))
	for n := range 10_000 {
		session := m.session(fmt.Sprint("worker-", n))
		if n < 101*50 { // groups of 101 sessions share 20 locks
			m.createMany(n/101*20, 20, fmt.Sprintf(`"path":"/locks/job-%%03d/_c_00000000-0000-4000-8000-%012d-__WRIT__",`+
				`"sequence":true,"kind":"ephemeral","data":"{\"owner\":\"worker-%[1]d\"}"`, n), session...)
		}
	}
	for n := 0; n < 1_000_000; n += 1000 {
		m.createMany(n, 1000, fmt.Sprintf(`"path":"/data/%d/n-%%06d","data":"value"`, n/100_000))
	}
	p := m.fill().open("access")
	p.see("td", "Allowed")
	eval[int](p, `{
		const decode = TextDecoder.prototype.decode
		TextDecoder.prototype.decode = function (message) { received += message.byteLength; return decode.call(this, message) }
		window.received = 0
	}`)
	screens := [][2]string{
		{"cluster", ".figures"}, {"tree//data/5/n-543210", "[data-path='/data/5/n-543210']"}, {"events", ".empty"}, {"locks", ".details li"},
		{"elections", ".details li"}, {"sessions", ".details li"}, {"services", ".details li"}, {"queues", ".details li"},
		{"config/shop", ".values"}, {"access", "td"},
	}
	const rounds = 7
	times, bytes := map[string][]float64{}, map[string]int{}
	for round := range rounds {
		for i, s := range screens {
			times[s[0]] = append(times[s[0]], eval[float64](p, fmt.Sprintf(`(async () => {
				const start = performance.now()
				received = 0
				location.hash = %s
				await new Promise(done => addEventListener('hashchange', done, {once: true}))
				do await new Promise(requestAnimationFrame); while (!document.querySelector(%s))
				await new Promise(done => setTimeout(done))
				return performance.now() - start
			})()`, quote(s[0]), quote(s[1]))))
			bytes[s[0]] = eval[int](p, "received")
			if round == 0 {
				p.screenshot(fmt.Sprint("big-", i))
			}
		}
	}
	for _, s := range screens {
		ms := slices.Sorted(slices.Values(times[s[0]]))
		t.Logf("%-22s median %4.0f ms, slowest %4.0f ms, %5.1f KiB", s[0], ms[rounds/2], ms[rounds-1], float64(bytes[s[0]])/1024)
	}
}

// TestBigRecipes prints how much processor time the member takes for the views of many jobs, or of many items.
func TestBigRecipes(t *testing.T) {
	if !*big {
		t.Skip("needs -big")
	}
	const item = `{"op":"create","path":"/queues/shop-mail/items/99-%010[1]d","data":"value"}`
	const delay = `,{"op":"create","kind":"ttl","ttl":"1h","path":"/queues/shop-mail/claims/`
	queueViews := []string{"attention", "queues", "queue?name=shop-mail"}
	bin := buildCoord(t)

	for _, c := range []struct {
		name, ops string
		views     []string
	}{
		{"jobs", `{"op":"create","parents":true,"path":"/once/job-%06d/last","data":"{\"owner\":\"web\",\"status\":\"exit code 0\"}"}`,
			[]string{"attention", "jobs", "jobs?filter=job-099999"}},
		{"waiting", item, queueViews},
		{"delayed", item + delay + `due-%010[1]d"}`, queueViews},
		{"retried", item + delay + `99-%010[1]d"}`, queueViews},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := startDev(t, bin)
			m.do("PUT", "/queues/shop-mail?max_items=1000000", "")
			for n := 0; n < 100_000; n += 500 {
				var ops []string
				for i := range 500 {
					ops = append(ops, fmt.Sprintf(c.ops, n+i))
				}
				m.do("POST", "/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`)
			}

			tokens := m.addTeam()
			for _, account := range []string{"ops", "shop"} {
				m.token = tokens[account]
				for _, view := range c.views {
					const rounds = 20
					before := m.processorTime()
					for range rounds {
						m.get("/ui/views/" + view)
					}
					t.Logf("%-4s %-24s %3.0f ms", account, view, (m.processorTime()-before)*1000/rounds)
				}
			}
		})
	}
}

// get reads a path outside the API.
func (m *member) get(path string) string {
	r, _ := http.NewRequestWithContext(m.t.Context(), "GET", m.url+path, nil)
	r.Header.Set("Authorization", "Bearer "+m.token)
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		m.t.Fatal(err)
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		m.t.Fatalf("GET %s: %v: %s", path, err, body)
	}
	return string(body)
}

func (m *member) processorTime() (seconds float64) {
	_, rest, _ := strings.Cut(m.get("/metrics"), "\nprocess_cpu_seconds_total ")
	if _, err := fmt.Sscan(rest, &seconds); err != nil {
		m.t.Fatal("the metrics lack the processor time: ", err)
	}
	return seconds
}
