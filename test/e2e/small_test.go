package e2e

import (
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// TestQueueConsumerKilled: if the machine of a consumer fails, or its program does, another consumer receives the item.
// An acknowledged item is deleted.
func TestQueueConsumerKilled(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queue", "push", "jobs", "one").says(0)
	dies := c.command("queue", "pop", "jobs", "--ttl", "15s", "--", "sh", "-c", "cat; echo; "+holding)
	if item := dies.line(); item != "one" {
		t.Errorf("the item is %q", item)
	}
	dies.line()
	next := c.command("queue", "pop", "jobs", "--", "sh", "-c", "cat; exit 7")
	dies.cmd.Process.Kill()
	if out, code := next.ends(); out != "one\n" || code != 7 {
		t.Errorf("next consumer: item %q, exit code %d\n%s", out, code, &next.errs)
	}
	if out, code := c.command("queue", "pop", "jobs", "--", "cat").ends(); out != "one\n" || code != 0 {
		t.Errorf("last consumer: item %q, exit code %d", out, code)
	}
	c.command("queue", "pop", "jobs", "--try", "--", "cat").says(124, "has no available item")
	c.command("queue", "pop", "jobs", "-v", "--wait", "1s").says(3, `waiting for an item of queue "jobs"`, "has no available item")
}

// TestItemLost: if the item is taken away while a program works on it, the command reports that.
func TestItemLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queue", "push", "jobs", "one").says(0)
	// The command may learn of the loss while the program still runs, or only afterwards.
	c.command("queue", "pop", "jobs", "--", binary, "queue", "rm", "jobs", "-y").says(123, "was lost", "with status", "not_holder")
	c.command("queue", "push", "jobs", "two").says(0)
	r := c.command("queue", "pop", "jobs", "--", "sh", "-c", `echo $COORD_SESSION; while :; do sleep 0.05; done`)
	if code, text, _ := c.members[0].do(t.Context(), "DELETE", "/v1/sessions/"+r.line(), "", nil); code != 200 {
		t.Fatalf("not ended: %d %s", code, text)
	}
	r.says(123, "was lost while sh ran")
	if out, code := c.command("queue", "pop", "jobs").ends(); out != "two\n" || code != 0 {
		t.Errorf("output %q, exit code %d", out, code)
	}
}

// TestBarrierTogether: the programs start when all participants are there, and the commands end when all programs have
// ended.
func TestBarrierTogether(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	slow := c.command("barrier", "step", "--count", "2", "--ttl", "15s", "--", "sh", "-c", "echo begun; cat; while :; do sleep 0.05; done")
	if out, code := c.command("ls", "/double-barriers/step").ends(); code == 0 && strings.Contains(out, "ready") {
		t.Error("the round began with one participant")
	}
	fast := c.command("barrier", "step", "--count", "2", "--", "sh", "-c", "echo begun; exit 3")
	if slow.line() != "begun" || fast.line() != "begun" {
		t.Error("the round didn't begin")
	}
	slow.cmd.Process.Kill() // then its session expires
	if _, code := fast.ends(); code != 3 {
		t.Errorf("ended with %d\n%s", code, &fast.errs)
	}
}

// TestBarrierInterrupted: the exit code 0 would tell a script that all programs have ended.
func TestBarrierInterrupted(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	const stopsCleanly = "trap 'exit 0' TERM; echo begun; while :; do sleep 0.05; done"
	working := c.command("barrier", "step", "--count", "2", "--", "sh", "-c", stopsCleanly)
	stopped := c.command("barrier", "step", "--count", "2", "--", "sh", "-c", stopsCleanly)
	if working.line() != "begun" || stopped.line() != "begun" {
		t.Fatal("the round didn't begin")
	}

	stopped.cmd.Process.Signal(syscall.SIGTERM)
	if _, code := stopped.ends(); code != 143 || !strings.Contains(stopped.errs.String(), "without waiting for the others") {
		t.Errorf("after SIGTERM, got exit code %d and %q; want 143, and the reason", code, &stopped.errs)
	}
}

// TestMembershipLost: a member is in the group while its program runs. If it is removed, the program is stopped.
func TestMembershipLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	watch := c.command("group", "watch", "workers")
	r := c.command("group", "join", "workers", "--id", "w1", "--data", "here", "--", "sh", "-c", holding)
	if come := watch.line(); come != `+ w1  "here"` {
		t.Errorf("the watch printed %q", come)
	}
	r.line()
	c.command("group", "join", "workers", "--id", "w1", "--ttl", "8s", "--", "true").says(125, "w1 belongs to")
	c.command("group", "join", "workers", "--id", "w1", "--replace", "--", "true").says(0)
	r.says(123, `the membership of "w1" in group "workers" was lost while sh ran`)
	for watch.line() != "- w1" {
	}
}

// TestQueueWorker: a worker runs jobs side by side, and outlives a failed job, one that takes too long, and its session. Its stop
// costs no attempt.
func TestQueueWorker(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queue", "limits", "jobs", "--attempts", "1").says(0)
	const script = `job=$(cat); echo $job $COORD_SESSION; case $job in fail) exit 3;; hang) while :; do sleep 0.05; done;; esac`
	var session string
	run := func(w *command, jobs ...string) {
		t.Helper()
		for _, job := range jobs {
			c.command("queue", "push", "jobs", job).says(0)
			got, in, _ := strings.Cut(w.line(), " ")
			if got != job {
				t.Fatalf("the job is %q, not %q", got, job)
			}
			session = in
		}
	}
	w := c.command("queue", "pop", "jobs", "--keep", "--job-timeout", "1s", "--", "sh", "-c", script)
	run(w, "fail", "hang", "ok")
	if code, text, _ := c.members[0].do(t.Context(), "DELETE", "/v1/sessions/"+session, "", nil); code != 200 {
		t.Fatalf("not ended: %d %s", code, text)
	}
	run(w, "again")
	w.cmd.Process.Signal(syscall.SIGTERM)
	w.says(0, "sh exited with 3", "sh was stopped: not finished within 1s", "continuing in a new session")

	c.command("queue", "rm", "jobs", "-y").says(0)
	w = c.command("queue", "pop", "jobs", "--keep", "--parallel", "2", "--", "sh", "-c", script)
	run(w, "hang", "hang")
	w.cmd.Process.Signal(syscall.SIGTERM)
	w.says(0)
	if out, _ := c.command("queue", "pop", "jobs", "--try", "--", "sh", "-c", "echo $COORD_ITEM_ATTEMPTS").ends(); out != "1\n" {
		t.Errorf("after the stop comes attempt %q", out)
	}
}

// TestWorkerDrains: with --drain, a running program finishes after SIGTERM, and the next item stays in the queue.
func TestWorkerDrains(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queue", "push", "jobs", "one").says(0)
	c.command("queue", "push", "jobs", "two").says(0)
	w := c.command("queue", "pop", "jobs", "--keep", "--drain", "10m", "--", "sh", "-c", "echo begun; "+binary+" latches wait go")
	w.line()
	w.cmd.Process.Signal(syscall.SIGTERM)
	c.command("latches", "set", "go", "1").says(0)
	c.command("latches", "count", "go").says(0)
	w.says(0, "running programs have 10m0s to finish")
	if out, _ := c.command("queue", "pop", "jobs", "--try").ends(); out != "two\n" {
		t.Errorf("after the stop, pop prints %q; want the second item", out)
	}
}

// TestDrainEnds: a program that ignores SIGTERM is killed after the drain, and the attempt doesn't count. One that exceeds its time
// limit during the drain has failed.
func TestDrainEnds(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queue", "push", "jobs", "one").says(0)
	for _, x := range []struct{ flags, says string }{
		{"--drain 100ms", "the drain is over"},
		{"--drain 1h --job-timeout 2s", "attempt 1 of item 99-0000000000 has failed: sh was stopped: not finished within 2s"},
	} {
		args := strings.Fields("queue pop jobs --keep --grace 100ms " + x.flags)
		w := c.command(append(args, "--", "sh", "-c", "trap '' TERM; echo begun; while :; do sleep 0.05; done")...)
		w.line()
		w.cmd.Process.Signal(syscall.SIGTERM)
		w.says(0, x.says)
	}
}

// TestProgramStopsAtLoss: a program is stopped when an operator deletes what its command holds.
func TestProgramStopsAtLoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.command("queue", "push", "x", "one").says(0)
	running := map[string]*command{}
	for dir, args := range map[string]string{
		"/queues": "queue pop x", "/once": "once x --every 1h", "/double-barriers": "barrier x --count 1",
	} {
		running[dir] = c.command(append(strings.Fields(args), "--", "sh", "-c", "echo begun; while :; do sleep 0.05; done")...)
	}
	for dir, r := range running {
		r.line()
		c.members[0].must(t, "DELETE", "/v1/nodes"+dir+"/x?recursive", "", nil)
		r.says(123, "was lost while sh ran")
	}
}
