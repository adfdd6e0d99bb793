package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"syscall"

	"github.com/coord-kv/coord/test/testenv"
)

// holderExample runs holder.py or holder.mjs in each mode. The other scenarios have the faults.
func holderExample(s *stage) {
	for _, path := range []string{"/locks/report", "/services/web", "/queues/jobs"} {
		s.allow(path)
	}
	s.operate("PUT", "/v1/queues/jobs?max_attempts=3&retry_delay=0s", "")
	s.settle()

	output := new(liveLog)
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Logf("output of the programs:\n%s", tail(output.String(), 3000))
		}
	})
	awaitOutput := func(pattern string) (match []string) {
		s.await("the output matches "+pattern, func() bool {
			match = regexp.MustCompile(pattern).FindStringSubmatch(output.String())
			return match != nil
		})
		return match
	}

	var programs []*exec.Cmd
	for _, mode := range []string{"lock", "register", "work"} {
		cmd := exec.CommandContext(s.t.Context(), s.language.program, s.language.example, mode)
		cmd.Env = append(os.Environ(), s.variables("TTL=1h")...)
		cmd.Stdout, cmd.Stderr = output, output
		if err := cmd.Start(); err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { cmd.Wait() })
		programs = append(programs, cmd)
	}
	awaitOutput(`registered web-1`)
	awaitOutput(`working on \d+-\d+ with token \d+`)

	token := awaitOutput(`working on report with token (\d+)`)[1]
	s.force("DELETE", "/v1/locks/report?force&token="+token)
	awaitOutput(`(?s)lost report.*working on report`)

	s.write("POST", "/v1/queues/jobs/items", "not a number")
	s.awaitList("/v1/queues/jobs/items", "items", 0)
	s.awaitList("/v1/queues/jobs/failed", "items", 1)

	for _, cmd := range programs {
		cmd.Process.Signal(syscall.SIGTERM)
		s.await(cmd.String()+" ends", func() bool { return !testenv.Alive(cmd.Process.Pid) })
		if err := cmd.Wait(); err != nil {
			s.t.Errorf("after SIGTERM, %s has ended with %v; want success", cmd, err)
		}
	}
	s.awaitList("/v1/locks/report", "holders", 0)
	s.awaitList("/v1/services/web", "instances", 0)
}

func httpAddresses(c *cluster) (all []string) {
	for _, p := range c.members {
		all = append(all, p.http)
	}
	return all
}
