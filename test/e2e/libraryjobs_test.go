package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
)

func libraryPushOptions(s *stage) {
	c := s.client(nil)
	_, grant := s.hold(c, "lock", aBlock, nil)
	c.do("push", s.name, "never", named{"delay": forever, "priority": 99, "fence": grant})
	c.do("push", s.name, "plain")
	c.do("push", s.name, "urgent", named{"priority": 1})
	c.do("push", s.name, "soon", named{"delay": 0.25})
	c.try("push", s.name, "x", named{"priority": 100}).expect("error")

	worker := c.begin("work", s.name, aBlock)
	for _, data := range []string{"urgent", "plain", "soon"} {
		worker.granted().is(dict{"data": "b:" + data}).do("end")
	}
	s.read("queues").is(dict{"delayed": 1})
}

// libraryLostItem loses two deliveries of an item that has only one attempt.
func libraryLostItem(s *stage) {
	var deliveries atomic.Int64
	c, _ := s.relayed(func(r *http.Response) bool { return !isDelivery(r) || deliveries.Add(1) > 2 })
	s.operate("PUT", "/v1/queues"+s.dir+"?max_attempts=1", "")

	_, item := s.hold(c, "work", aBlock, nil)
	item.is(dict{"attempts": 1})
}

// librarySetAside has an operator who finds a hung job's process, and fails its item.
func librarySetAside(s *stage) {
	c, queue := s.client(nil), "/v1/queues"+s.dir
	worker, hung := s.hold(c, "work", aBlock, nil)
	s.settle()
	claim := s.operate("GET", "/v1/nodes/queues"+s.dir+"/claims/"+hung.text("id"), "")
	lease := s.operate("GET", fmt.Sprint("/v1/sessions/", claim["stat"].(dict)["ephemeral_owner"]), "")
	if want := c.driver.processName(); lease["name"] != want {
		s.t.Errorf("the worker's lease is %v; want the name %s", lease, want)
	}

	s.force("POST", queue+"/items/"+hung.text("id")+"/set-aside")
	hung.do("lost")
	hung.try("check").raises("GrantLostError")
	hung.do("end")
	s.awaitWarning(c.driver, "lost item "+hung.text("id"))

	s.push("next")
	worker.granted().is(dict{"data": "b:next"}).do("end")
	s.awaitList(queue+"/items", "items", 0)
	s.awaitList(queue+"/failed", "items", 1)
}

// libraryFutures has functions that return before their work is done, which then fails.
func libraryFutures(s *stage) {
	c := s.client(nil)
	s.operate("PUT", "/v1/queues"+s.dir+"?retry_delay=0s", "")
	worker, item := s.hold(c, "work", aFuture, nil)
	item.do("end", "a late failure")
	worker.granted().is(dict{"attempts": 2}).do("end")
	s.awaitList("/v1/queues"+s.dir+"/items", "items", 0)

	for _, verb := range []string{"elect", "once"} {
		call, grant := s.hold(c, verb, aFuture, nil)
		s.expectHeld(verb, true)
		grant.do("end", "a late failure")
		call.next().expect("error").is(dict{"message": "a late failure"})
	}
}

// libraryGenerators has functions whose work never begins.
func libraryGenerators(s *stage) {
	const aGenerator = "@generator"
	c := s.client(nil)
	s.operate("PUT", "/v1/queues"+s.dir+"?max_attempts=1", "")
	s.push("x")
	c.begin("work", s.name, aGenerator)
	s.awaitList("/v1/queues"+s.dir+"/failed", "items", 1)

	c.try("elect", s.name, aGenerator).raises("TypeError")
	c.try("once", s.name, aGenerator, hourly).raises("TypeError")
	if s.language.name == "node" { // Python's lock takes no function
		c.try("lock", s.name, aGenerator).raises("TypeError")
		s.expectHeld("lock", false)
	}
	s.read("once").is(dict{"state": "due"})
}

// libraryCancelledJob: a cancellation within a job is a failure, and doesn't stop the worker.
func libraryCancelledJob(s *stage) {
	c := s.client(nil)
	var failure any = "CancelledError"
	if s.language.name == "node" {
		controller := c.do("AbortController")
		controller.do("abort")
		failure = c.try("lock", s.name, aBlock, named{"signal": controller}).is(dict{"class": "AbortError"})
	}
	s.failOneJob(c, failure)
}

func libraryFailingWarning(s *stage) {
	s.failOneJob(s.client(named{"on_warning": "@thrower"}), "the job has failed")
}

func (s *stage) failOneJob(c reply, failure any) {
	s.operate("PUT", "/v1/queues"+s.dir+"?retry_delay=0s", "")
	worker, item := s.hold(c, "work", aBlock, nil)
	item.do("end", failure)
	worker.granted().is(dict{"attempts": 2})
}

// libraryWorkerRestarts sends SIGTERM to programs that are in a job, while more items arrive.
func libraryWorkerRestarts(s *stage) {
	const restarts = 20
	pushed := 0
	push := func(n int) {
		for range n {
			s.push(fmt.Sprint(pushed))
			pushed++
		}
	}

	var output string
	for i := range restarts {
		push(1)
		output += s.runWorkers(func(terminate func()) {
			push(i % 4) // varies what the other workers are doing
			terminate()
			push(2)
		})
	}

	push(1)
	output += s.runWorkers(func(terminate func()) {
		s.awaitList("/v1/queues"+s.dir+"/items", "items", 1)
		terminate()
	})

	for i := range pushed {
		began := fmt.Sprint("began ", i, " ")
		if strings.Count(output, began) != 1 || !strings.Contains(output, began+"1\n") {
			s.t.Fatalf("want one run of item %d, as attempt 1; the workers wrote:\n%s", i, output)
		}
	}
	s.read("queues").is(dict{"length": 0, "failed": nil})
	s.read("nodes").is(dict{"stat": dict{"num_children": pushed}}) // the last step of each job
}

// runWorkers starts a program, calls busy once that is in a job, and returns its whole output.
func (s *stage) runWorkers(busy func(terminate func())) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*slowest)
	defer cancel()

	output := new(liveLog)
	program := strings.Replace(s.language.driver, "driver", "worker", 1)
	cmd := exec.CommandContext(ctx, s.language.program, program, s.name)
	cmd.Env = append(os.Environ(), s.variables(pythonLibrary)...)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}

	s.await(program+" begins a job", func() bool { return strings.Contains(output.String(), "began ") })
	busy(func() { cmd.Process.Signal(syscall.SIGTERM) })
	if err := cmd.Wait(); err != nil {
		s.t.Fatalf("after SIGTERM, %s ends with %v; want success\n%s", program, err, output)
	}
	return output.String()
}
