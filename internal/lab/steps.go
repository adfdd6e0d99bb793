package lab

import (
	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
)

func byHand(s *script) {
	s.step("The cluster is yours. Change a link or a process below, and let the clients write and read.")
}

func staleRead(s *script) {
	s.step("All members have “open”. Client B reads it at n3.")
	s.readAll("B", "n3")
	s.step("n3 is cut off from the other members. Clients can still reach it.")
	s.link("n3", cluster.Cut)
	s.step("A shuts the door at n1. n1 and n2 are a majority, so the write is acknowledged.")
	s.must(s.write("A", "n1", "shut"))
	s.step("B reads at n3 and gets “open”. This is the stale read.",
		"B reads at n3 and gets “open”. The zxid of B is older than the write, so n3 may answer.",
		"B reads at n3. n3 can't reach the leader, so B waits.")
	s.read("B", "n3")
	s.outlastBound()
	s.step("A reads at n3 too, and doesn't see its own write.",
		"A reads at n3 with the zxid of its write. n3 is behind that zxid, so A waits.",
		"A waits too. Without a majority there is no response.")
	s.read("A", "n3")
	s.step("The link is repaired, and n3 catches up.")
	s.link("n3", cluster.Joined)
	s.settle()
	s.step("n3 has caught up, but R2 and R3 were stale. Choose “Linearizable” above to prevent that.",
		"A saw its own write, and waited only while n3 was behind. R2 of B was still stale.",
		"No read was stale. The price: both clients waited until the link was repaired.")
	s.readAll("B", "n3")
}

func twoWriters(s *script) {
	const ifMatch = "If-Match: %s"
	s.step("A and B both read 5.")
	a, b := s.readAll("A", "n1"), s.readAll("B", "n2")
	s.step("A adds 1 and writes 6.")
	s.must(s.write("A", "n1", "6", s.guard(ifMatch, a.etag)...))
	s.step("B also writes 6, and overwrites the addition of A.", "B also tries to write 6. The node has changed, so the write is refused.")
	if s.wait(s.write("B", "n2", "6", s.guard(ifMatch, b.etag)...)).Code != "" {
		s.step("B reads again, and writes 7.")
		s.must(s.write("B", "n2", "7", s.guard(ifMatch, s.readAll("B", "n2").etag)...))
	}
	s.step("The count is 6 after two additions, although every model is kept. Choose “Compare-and-set” above.",
		"The count is 7. The price was one retry.")
	s.readAll("A", "n1")
}

func pausedHolder(s *script) {
	const fence = "Coord-Fencing-Token: report=%d"
	s.step("A acquires the lock, with a timeout of 4 s.")
	a := s.must(s.post("A", "n1", check.Lock, "/v1/locks/report?ttl=4s", ""))
	s.step("A is paused, as by a long garbage collection, and sends no keep-alive. B waits for the lock.")
	s.client("A", cluster.Paused)
	b := s.must(s.post("B", "n1", check.Lock, "/v1/locks/report?ttl=1h&wait=5m", ""))
	s.step("The session of A has expired. B holds the lock and writes.")
	s.must(s.write("B", "n1", "by B", s.guard(fence, b.Token)...))
	s.step("A wakes up and continues with its write. The write is accepted.", "A wakes up and writes with its old token. The write is refused.")
	s.client("A", cluster.Running)
	s.wait(s.write("A", "n1", "by A", s.guard(fence, a.Token)...))
	s.step("B holds the lock, but A has overwritten its report. Choose “With fencing token” above.", "The report of B is intact.")
	s.readAll("B", "n1")
}

func slowDown(s *script) {
	s.step("The link of n3 is congested: writes take 3 s to get there.")
	s.link("n3", cluster.Slow)
}

func loadBalancer(s *script) {
	slowDown(s)
	s.step("A writes “blue” at n1.")
	s.must(s.write("A", "n1", "blue"))
	s.step("The load balancer sends the read of A to n3, which answers “red”.",
		"A reads at n3 with the zxid of its write. n3 waits for that write.",
		"A reads at n3. n3 asks the leader for its zxid, and waits until it has caught up.")
	s.read("A", "n3")
	s.settle()
	s.step("The write has arrived, but R1 missed it. Choose “With zxid” above to prevent that.",
		"A saw its own write. Now that n3 has caught up, the zxid costs nothing.",
		"A saw its own write. Each read costs a round trip, even now that n3 has caught up.")
	s.readAll("A", "n3")
}

func causalChain(s *script) {
	slowDown(s)
	s.step("A writes “paid” at n1, and tells B to ship the order.")
	s.must(s.write("A", "n1", "paid"))
	s.check(s.r.tell("A", "B"))
	s.step("B reads at n3 and gets “unpaid”: the effect has arrived before its cause.",
		"B reads at n3 with the zxid from the message. n3 waits for the payment.",
		"B reads at n3. n3 asks the leader for its zxid, and waits until it has caught up.")
	s.read("B", "n3")
	s.settle()
	s.step("The payment has arrived, but R1 missed it. Choose “With zxid” above to prevent that.",
		"B saw the payment, because the zxid travelled with the message.",
		"B saw the payment without a zxid. Each read costs a round trip instead.")
	s.readAll("B", "n3")
}

func timeGoesBack(s *script) {
	slowDown(s)
	s.step("A writes the new score at n1, and B reads it there.")
	s.must(s.write("A", "n1", "1:0"))
	s.readAll("B", "n1")
	s.step("B reads again, at n3. The goal has disappeared.",
		"B reads at n3 with the zxid of its last read. n3 waits for that zxid.",
		"B reads at n3. n3 asks the leader for its zxid, and waits until it has caught up.")
	s.read("B", "n3")
	s.settle()
	s.step("The goal is back, but R2 was older than R1. Choose “With zxid” above to prevent that.",
		"The score never went back. B waited only while n3 was behind.",
		"The score never went back. Each read costs a round trip.")
	s.readAll("B", "n3")
}

func onlyEventually(s *script) {
	s.step("n3 is cut off. A raises the price to 12 at n1, and B reads it there.")
	s.link("n3", cluster.Cut)
	s.must(s.write("A", "n1", "12"))
	s.readAll("B", "n1")
	s.outlastBound()
	s.step("Seconds later, B reads 10 at n3. Nothing limits the age of a response, or keeps it from going back.",
		"Seconds later, B reads at n3. n3 can't confirm that its state is less than 2 s old, so B waits.")
	s.read("B", "n3")
	s.step("A reads 10 too. Eventual consistency doesn't promise a client its own write.", "A waits too.")
	s.read("A", "n3")
	s.step("The link is repaired, and n3 catches up. That could have taken hours.", "The link is repaired, and the reads finish.")
	s.link("n3", cluster.Joined)
	s.settle()
	s.step("Now all members agree, and that is the whole promise: this level gives eventual consistency, and none of the other models.",
		"No response was older than 2 s. The price: both clients waited until the link was repaired.")
	s.readAll("B", "n3")
}

func majorityLost(s *script) {
	s.step("n2 and n3 are killed. n1 is alone.")
	s.process("n2", cluster.Killed)
	s.process("n3", cluster.Killed)
	s.step("A writes at n1. No majority can store the write, so A waits.")
	s.write("A", "n1", "shut")
	s.step("B reads “open” at n1. That is correct: the write isn't acknowledged.",
		"B reads “open” at n1, which has the zxid of B.",
		"B reads at n1. No majority can confirm the state, so B waits too.")
	s.read("B", "n1")
	s.step("n2 and n3 restart from their disks, and the waiting requests finish.")
	s.process("n2", cluster.Running)
	s.process("n3", cluster.Running)
	s.settle()
	s.step("Every guarantee is kept: an operation that waits breaks none. What was lost is availability.")
	s.readAll("B", "n1")
}

func barrierAndQueue(s *script) {
	const enter = "/v1/barriers/start/enter?count=3&ttl=1h&wait=5m"
	s.step("A and B arrive at a barrier for three clients, and wait.")
	a, b := s.post("A", "n1", check.Enter, enter, ""), s.post("B", "n1", check.Enter, enter, "")
	s.step("C arrives, and all three pass.")
	for _, k := range []*call{a, b, s.post("C", "n1", check.Enter, enter, "")} {
		s.must(k)
	}
	s.step("A pushes a job, and B receives it with a timeout of 4 s.")
	s.must(s.post("A", "n1", check.Push, "/v1/queues/jobs/items", "job"))
	s.must(s.post("B", "n1", check.Receive, "/v1/queues/jobs/receive?ttl=4s", ""))
	s.step("B is killed. C waits for work, until the session of B expires.")
	s.client("B", cluster.Killed)
	job := s.must(s.post("C", "n1", check.Receive, "/v1/queues/jobs/receive?ttl=1h&wait=5m", ""))
	s.step("C has received the same job. It writes the result, and acknowledges the job.")
	s.must(s.write("C", "n1", "done"))
	s.must(s.do("C", check.Ack, job.Data, request{member: "n1", method: "DELETE", path: job.Ack}))
	s.step("The job was received twice and acknowledged once. It wasn't lost.")
	s.readAll("A", "n1")
}
