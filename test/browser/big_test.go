package browser

import (
	"flag"
	"fmt"
	"slices"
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
