package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// TestLanguagesRecipeGuides follows the program of each recipe's guide through an error, SIGTERM,
// the loss of what it holds, and a second run.
func TestLanguagesRecipeGuides(t *testing.T) {
	needLanguages(t)

	project := t.TempDir()
	for from, to := range map[string]string{
		"clients/python/coordkv": "coordkv",
		"clients/node":           "node_modules/coordkv",
	} {
		if err := os.CopyFS(filepath.Join(project, to), os.DirFS("../../"+from)); err != nil {
			t.Fatal(err)
		}
	}

	for name, play := range map[string]func(recipeGuide){
		"report":    recipeGuide.playLock,
		"scheduler": recipeGuide.playElection,
		"once":      recipeGuide.playCron,
		"worker":    recipeGuide.playQueue,
		"web":       recipeGuide.playDiscovery,
		"kiosk":     recipeGuide.playConfig,
	} {
		for _, l := range allLanguages {
			file := name + filepath.Ext(l.example)
			t.Run(file, func(t *testing.T) {
				t.Parallel()
				path := filepath.Join(project, file)
				if err := os.WriteFile(path, []byte(l.guideWithLongTimeout(t, name)), 0o600); err != nil {
					t.Fatal(err)
				}

				g := recipeGuide{newFrameworkRig(t), fmt.Sprintf("%s '%s'", l.program, path)}
				play(g)
				g.expectReleased()
			})
		}
	}
}

// recipeGuide is one program of a guide, with a member of its own.
type recipeGuide struct {
	*frameworkRig
	command string
}

func (g recipeGuide) playLock() {
	const last = "/v1/nodes/last-report"
	g.run().awaitSuccess()
	g.expectData(last, "1")

	stopped, resume := g.runUntil("GET " + last)
	stopped.terminate()
	g.expectFailure(stopped, "")
	resume()

	// The next renewal is a second away, so it is the fence that stops this write.
	lost, resume := g.runUntil("GET " + last)
	g.expireHolders()
	resume()
	g.expectFailure(lost, "lost lock report")

	g.run().awaitSuccess()
	g.expectData(last, "2")

	g.call("PUT", last, "damaged")
	g.expectFailure(g.run(), "damaged")
	g.expectData(last, "damaged")
}

func (g recipeGuide) playElection() {
	const schedule = "/v1/nodes/schedule"
	awaitPlan := func() (term string) {
		g.await("the leader writes the schedule", func() bool {
			leader, _ := g.read("/v1/elections/scheduler")["leader"].(map[string]any)
			term, _ = leader["term"].(string)
			return g.read(schedule)["data"] == "planned in term "+term
		})
		return term
	}

	// The program learns of its term only after that has ended.
	first, resume := g.runUntil("POST /v1/elections/scheduler")
	g.expireHolders()
	resume()
	term := orPanic(strconv.ParseUint(awaitPlan(), 10, 64))
	created := g.read(schedule)["stat"].(map[string]any)["czxid"].(string)
	if orPanic(strconv.ParseUint(created, 10, 64)) < term {
		g.t.Errorf("the schedule was created at %s, before term %d; want no write of the lost term", created, term)
	}

	second := g.run()
	g.awaitEntries("/v1/elections/scheduler", "candidates", 1)
	g.stop(first)
	second.awaitOutput("leading in term " + awaitPlan())
	g.stop(second)

	g.call("DELETE", schedule, "")
	g.call("PUT", schedule+"?acl=world:anyone:r", "")
	g.expectFailure(g.run(), "denied")
}

func (g recipeGuide) playCron() {
	stopped, resume := g.runUntil("POST /v1/once/backup")
	stopped.terminate()
	g.expectFailure(stopped, "")
	resume()

	g.run().awaitSuccess().awaitOutput("backing up customers")
	if output := g.run().awaitSuccess().output.String(); output != "nothing to do\n" {
		g.t.Errorf("a second run in the period has printed %q; want nothing to do", output)
	}
}

func (g recipeGuide) playQueue() {
	const queue = "/v1/queues/jobs"
	g.call("PUT", queue+"?max_attempts=2&retry_delay=0s", "")
	for _, picture := range []string{"cat", "no//name", "dog"} {
		g.call("POST", queue+"/items", picture)
	}

	// The job stands still until the library repeats its write, so the signal arrives first.
	const write = "PUT /v1/nodes/pictures/cat/small"
	first, _ := g.runUntil(write)
	resume := g.stall(write, first.terminate)
	resume()
	first.awaitSuccess()
	g.expectData("/v1/nodes/pictures/cat/large", "done")
	g.expectReleased()

	g.call("POST", queue+"/items", "bird")
	second, resume := g.runUntil("PUT /v1/nodes/pictures/bird/small")
	g.expireHolders()
	resume()
	second.awaitOutput("bird, attempt 2")
	g.awaitEntries(queue+"/items", "items", 0)
	g.awaitEntries(queue+"/failed", "items", 1)
	g.expectData("/v1/nodes/pictures/dog/large", "done")

	g.stop(second)
	if strings.Contains(second.output.String(), "resizing cat") {
		g.t.Error("the job that ran during SIGTERM has run again; want it acknowledged")
	}
}

func (g recipeGuide) playDiscovery() {
	const service = "/v1/services/web"
	first := g.run().awaitOutput("instances:")
	g.expireHolders()
	instance := g.awaitEntries(service, "instances", 1)[0].(map[string]any)

	address := fmt.Sprint(instance["address"], ":", instance["port"])
	if _, text, _ := sendWith(g.t.Context(), http.DefaultClient, "GET", "http://"+address, "", nil); text != "hello\n" {
		g.t.Errorf("the instance at %s responds with %q; want hello", address, text)
	}

	second := g.run().awaitOutput(address)
	g.stop(first, second)
	g.expectReleased()

	g.env = append(g.env, "COORD_TOKEN=coord-"+strings.Repeat("A", 43))
	g.expectFailure(g.run(), "unauthenticated")
}

func (g recipeGuide) playConfig() {
	setLimit := func(limit string) { g.call("PUT", "/v1/config/kiosk", `{"values":{"limit":"`+limit+`"}}`) }
	g.expectFailure(g.run(), "limit must be a whole number")

	setLimit("20")
	p := g.run().awaitOutput("at most 20")
	setLimit("many")
	p.awaitOutput("keeping the limit 20")
	setLimit("50")
	p.awaitOutput("at most 50")

	p.terminate()
	p.awaitEnd() // it holds nothing, so it has no handler
}

func (g recipeGuide) run() *guideProgram { return g.start(g.command) }

// runUntil starts the program, and holds back the response to a request until resume is called.
func (g recipeGuide) runUntil(request string) (p *guideProgram, resume func()) {
	resume = g.stall(request, func() { p = g.run() })
	return p, resume
}

func (g recipeGuide) stop(programs ...*guideProgram) {
	g.t.Helper()
	for _, p := range programs {
		p.terminate()
	}
	for _, p := range programs {
		p.awaitSuccess()
	}
}

// expireHolders ends each lease that holds something.
func (g recipeGuide) expireHolders() {
	for _, entry := range g.call("GET", "/v1/leases", "")["leases"].([]any) {
		lease := entry.(map[string]any)
		if held, _ := lease["ephemerals"].(float64); held > 0 {
			g.call("DELETE", fmt.Sprint("/v1/leases/", lease["id"]), "")
		}
	}
}

// read is like call, for something that may not exist yet.
func (g recipeGuide) read(path string) (response dict) {
	_, text, _ := g.member.do(g.t.Context(), "GET", path, "", nil)
	json.Unmarshal([]byte(text), &response)
	return response
}

func (g recipeGuide) awaitEntries(path, field string, n int) (list []any) {
	g.t.Helper()
	g.await(fmt.Sprintf("%s has %d %s", path, n, field), func() bool {
		list, _ = g.call("GET", path, "")[field].([]any)
		return len(list) == n
	})
	return list
}

func (g recipeGuide) expectData(path, want string) {
	g.t.Helper()
	if got := g.read(path)["data"]; got != want {
		g.t.Errorf("%s has the data %v; want %s", path, got, want)
	}
}

// expectFailure checks that the program fails with a message, and leaves nothing held.
func (g recipeGuide) expectFailure(p *guideProgram, message string) {
	g.t.Helper()
	if err := p.awaitEnd(); err == nil || !strings.Contains(p.output.String(), message) {
		g.t.Errorf("the program has ended with %v; want a failure with the message %q", err, message)
	}
	g.expectReleased()
}
