package whole

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
)

// expectNoLeftovers checks a healthy cluster whose clients have closed their connections. idle has the goroutines of a cluster that
// never had clients.
func (w *world) expectNoLeftovers(idle map[string]int) {
	w.awaitCalmly("the clients' connections are closed", func() error {
		w.net.mu.Lock()
		defer w.net.mu.Unlock()
		for c := range w.net.conns {
			if !c.closed && !(c.member && c.peer.member) {
				return fmt.Errorf("%v has one with %v", c.addr, c.peer.addr)
			}
		}
		return nil
	})
	for _, m := range w.members {
		w.awaitCalmly(m.Name+" holds nothing for clients", m.holdsNothing)
	}
	w.awaitCalmly("the goroutines of clients and their requests have ended", func() error {
		for creator, n := range clientGoroutines() {
			if n > idle[creator] {
				return fmt.Errorf("%s has started %d that are left, instead of %d", creator, n, idle[creator])
			}
		}
		return nil
	})
	for _, m := range w.members {
		w.awaitCalmly(m.Name+" has no condition", func() error {
			for _, c := range m.Status().Conditions {
				if !mayLast(condition.Find(c.Kind)) {
					return fmt.Errorf("it has %+v", c)
				}
			}
			return nil
		})
	}
}

// mayLast reports whether a healthy member may have a condition: it is about the options that the test has chosen, or it reports
// an event and ends by itself, later than the test waits.
func mayLast(k *condition.Kind) bool {
	return k.Name == condition.Option.Name || k.Lasts >= patience
}

// awaitCalmly is AwaitSuccess for a check that is expensive.
func (w *world) awaitCalmly(what string, try func() error) {
	pause := 100 * time.Millisecond
	w.AwaitSuccess(what, func() error {
		err := try()
		if err != nil {
			time.Sleep(pause)
			pause = min(2*pause, 10*time.Second)
		}
		return err
	})
}

var heldForClients = regexp.MustCompile(`(?m)^(coord_capacity_used|coord_watches|coord_watches_behind|coord_connections|coord_requests_in_flight)(\{.*\})? (\S+)$`)

// holdsNothing looks at the gauges of a member.
func (m *machine) holdsNothing() error {
	text, _ := m.Request("GET", "/metrics", "")
	gauges := heldForClients.FindAllStringSubmatch(string(text), -1)
	if len(gauges) == 0 {
		return fmt.Errorf("/metrics has no gauges of what it holds: %.200q", text)
	}
	for _, g := range gauges {
		scrape := g[3] == "1" && (g[2] == `{transport="http"}` || g[2] == `{resource="scrapes"}`)
		if g[3] != "0" && !scrape {
			return errors.New(g[0])
		}
	}
	return nil
}

var (
	bubble       = regexp.MustCompile(`synctest bubble \d+[\],]`)
	creator      = regexp.MustCompile(`(?m)^created by (\S+)`)
	servesClient = regexp.MustCompile(`coord-kv/coord/(coord|api|internal/(frontend|zk|dns|history/undo|history/versions|recipe)|watch)[./]`)
)

// goroutines returns the stacks of the other goroutines in the caller's bubble.
func goroutines() (stacks []string) {
	synctest.Wait()
	all := allStacks()
	own := strings.TrimRight(bubble.FindString(all[0]), "],")
	for _, stack := range all[1:] {
		if strings.TrimRight(bubble.FindString(stack), "],") == own && !strings.Contains(stack, "testing/synctest.") {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// allStacks returns the stacks of all goroutines, the caller's first.
func allStacks() []string {
	for size := 1 << 20; ; size *= 4 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, true); n < size {
			return strings.Split(string(buffer[:n]), "\n\n")
		}
	}
}

// clientGoroutines counts the goroutines that run code of the Go client, a recipe or a front end, by their outermost function there.
func clientGoroutines() map[string]int {
	counts := map[string]int{}
	for _, stack := range goroutines() {
		for _, line := range slices.Backward(strings.Split(stack, "\n")) {
			if servesClient.MatchString(line) && !strings.HasPrefix(line, "\t") && !creator.MatchString(line) {
				counts[line[:strings.LastIndex(line, "(")]]++
				break
			}
		}
	}
	return counts
}

// expectNoGoroutines checks that nothing runs any more, after all members and clients were told to stop.
func (w *world) expectNoGoroutines() {
	for pause := 100 * time.Millisecond; ; pause *= 2 {
		time.Sleep(pause)
		left := goroutines()
		if len(left) == 0 {
			return
		}
		if pause > patience/2 {
			w.Violate("%d goroutines are left after the end of all members and clients, such as:\n%s", len(left), left[len(left)-1])
			w.trace.add(strings.Join(left, "\n\n"))
			return
		}
	}
}
