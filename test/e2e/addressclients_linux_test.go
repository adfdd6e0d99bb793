package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// addressProgram uses one client with its defaults. Each activity prints events, one on a line:
//
//	hold       holds the lock NAME: held, lost
//	wait       waits for the lock NAME-taken: granted
//	watch      watches the nodes below /changes: change-N
//	work       works on the queue NAME: item-N
//	call, ask  reads, and rests for a second: its own name, or failed
//
// The end of the process is the event exit.
type addressProgram struct{ client, activities string }

var addressEvent = regexp.MustCompile(`^\w+$|(change|item)-\d+`)

var addressClients = []string{"Go", "commands", "Python", "Node.js"}

var addressPrograms = []addressProgram{
	{"Go", "hold wait watch work call ask"},
	{"commands", "hold"},
	{"commands", "wait"},
	{"commands", "watch"},
	{"commands", "work"},
	{"Python", "hold wait watch work call"},
	{"Node.js", "hold wait watch work call"},
}

func (p addressProgram) does(activity string) bool { return strings.Contains(p.activities, activity) }

func (p addressProgram) command(name string) []string {
	if p.client == "commands" {
		return map[string][]string{
			"hold":  {binary, "lock", name, "--shell", "--", "trap 'echo lost' TERM; echo held; sleep 3600"},
			"wait":  {binary, "lock", name + "-taken", "--", "echo", "granted"},
			"watch": {binary, "watch", "/changes", "--recursive"},
			"work":  {binary, "queues", "pop", name, "--keep", "--", "cat"},
		}[p.activities]
	}

	program := map[string][]string{
		"Go":      {os.Getenv(goClientVariable)},
		"Python":  {"python3", "testdata/address/client.py"},
		"Node.js": {"node", "testdata/address/client.mjs"},
	}[p.client]
	return slices.Concat(program, []string{name}, strings.Fields(p.activities))
}

// addressProcess is a running addressProgram. Cells share no process, because lookups without a
// response would use up the resolver's threads of the other cells.
type addressProcess struct {
	addressProgram
	name string
	log  liveLog
	kill func() error

	mu     sync.Mutex
	events map[string][]time.Time
}

func (p addressProgram) start(t *testing.T, name, endpoints, token string) *addressProcess {
	r := &addressProcess{addressProgram: p, name: name, events: map[string][]time.Time{}}
	args := p.command(name)
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "COORD_ENDPOINTS="+endpoints, "COORD_TOKEN="+token, "GOMAXPROCS=1",
		"PYTHONPATH="+*addressCheckout+"/clients/python",
		"NODE_LIBRARY="+*addressCheckout+"/clients/node/src/index.js")
	cmd.Stderr = &r.log
	lines := bufio.NewScanner(orPanic(cmd.StdoutPipe()))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	r.kill = cmd.Process.Kill
	go func() {
		for lines.Scan() {
			r.record(addressEvent.FindString(lines.Text()))
		}
		cmd.Wait()
		r.record("exit")
	}()
	return r
}

func (r *addressProcess) record(event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events[event] = append(r.events[event], time.Now())
}

func (r *addressProcess) times(event string) []time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events[event])
}

func (r *addressProcess) saw(event string) bool { return len(r.times(event)) > 0 }
