package lab

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
	"github.com/coord-kv/coord/test/testenv"
)

var update = flag.Bool("update", false, "record the runs from which the diagrams in docs are drawn")

// await returns the first event of a run that matches, and waits for it if necessary.
func await(t *testing.T, r *run, match func(Event) bool) Event {
	t.Helper()
	for limit := time.After(2 * time.Minute); ; {
		events, grown := r.after(0)
		if i := slices.IndexFunc(events, match); i >= 0 {
			return events[i]
		}
		select {
		case <-grown:
		case <-limit:
			t.Fatalf("the event didn't come; the run so far: %s", summary(events))
		}
	}
}

// played runs steps to their end. The tests use virtual time, so even bounded staleness has a fixed verdict.
func played(t *testing.T, s *scenario, v variant, steps func(*script)) *run {
	t.Helper()
	r, err := newRun(s, v, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.close)
	r.play(steps, New().Pace)
	if end := await(t, r, func(e Event) bool { return e.Type == "end" }); end.Error != "" {
		t.Fatal(end.Error)
	}
	return r
}

// summary lists what the clients have read or received, their errors, and the violations.
func summary(events []Event) string {
	var answers, broken []string
	for _, e := range events {
		switch {
		case e.Type == "violation":
			broken = append(broken, e.Model+":"+strings.Join(e.By, ">"))
		case e.Type == "answer" && e.Error != "":
			answers = append(answers, e.ID+"!"+e.Error)
		case e.Type == "answer" && (e.ID[0] == 'R' || e.ID[0] == 'Q'):
			answers = append(answers, e.ID+"="+e.Value)
		}
	}
	slices.Sort(answers)
	return strings.Join(append(answers, broken...), " ")
}

// outcomes has a regular expression for the summary of each variant.
var outcomes = map[string]string{
	"stale-read/eventual": "R1=open R2=open R3=open R4=shut linearizable:W1>R2 sequential:W1>R3 causal:W1>R3 session:W1>R3 " +
		"read-your-writes:W1>R3 bounded:W1>R3",
	"stale-read/position":         "R1=open R2=open R3=shut R4=shut linearizable:W1>R2",
	"stale-read/linearizable":     "R1=open R2=shut R3=shut R4=shut",
	"two-writers/plain":           "R1=5 R2=5 R3=6 no-lost-update:W1>W2",
	"two-writers/cas":             "R1=5 R2=5 R3=6 R4=7 W2!bad_version",
	"paused-holder/plain":         "R1=by A only-holder:L2>W2",
	"paused-holder/fenced":        "R1=by B W2!stale_token",
	"load-balancer/eventual":      "R1=red R2=blue linearizable:W1>R1 sequential:W1>R1 causal:W1>R1 session:W1>R1 read-your-writes:W1>R1",
	"load-balancer/position":      "R1=blue R2=blue",
	"load-balancer/linearizable":  "R1=blue R2=blue",
	"causal-chain/eventual":       "R1=unpaid R2=paid linearizable:W1>R1 causal:W1>R1",
	"causal-chain/position":       "R1=paid R2=paid",
	"causal-chain/linearizable":   "R1=paid R2=paid",
	"time-goes-back/eventual":     "R1=1:0 R2=0:0 R3=1:0 linearizable:W1>R2 sequential:R1>R2 causal:R1>R2 session:R1>R2 monotonic-reads:R1>R2",
	"time-goes-back/position":     "R1=1:0 R2=1:0 R3=1:0",
	"time-goes-back/linearizable": "R1=1:0 R2=1:0 R3=1:0",
	"only-eventually/eventual": "R1=12 R2=10 R3=10 R4=12 linearizable:W1>R2 sequential:R1>R2 causal:R1>R2 session:R1>R2 " +
		"monotonic-reads:R1>R2 bounded:W1>R2 read-your-writes:W1>R3",
	"only-eventually/bounded":    "R1=12 R2=12 R3=12 R4=12",
	"majority-lost/eventual":     "R1=open R2=shut",
	"majority-lost/position":     "R1=open R2=shut",
	"majority-lost/linearizable": "R1=(open|shut) R2=shut", // R1 is concurrent with the write
	"barrier-queue/plain":        "Q1=job Q2=job Q3=job Q4=job R1=done",
}

func TestScenarios(t *testing.T) {
	testenv.Long(t)
	for _, s := range scenarios {
		for _, v := range s.Variants {
			name := s.ID + "/" + v.ID
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					run := new(Lab).describe(played(t, s, v, s.steps), 0)
					if got := summary(run.Events); !regexp.MustCompile("^" + outcomes[name] + "$").MatchString(got) {
						t.Errorf("got  %s\nwant %s", got, outcomes[name])
					}
					if v.ID == "eventual" && s.Focus != "" {
						compareRecording(t, run)
					}
				})
			})
		}
	}
}

// compareRecording checks that the run from which diagrams in docs are drawn has the same result as a new run.
func compareRecording(t *testing.T, run Run) {
	file := "testdata/" + run.Scenario.ID + ".json"
	if *update {
		run.ID = ""
		data, _ := json.Marshal(run)
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(string(data), `{"n":`, "\n"+`{"n":`)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var recorded Run
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &recorded) != nil || summary(recorded.Events) != summary(run.Events) {
		t.Errorf("%s is out of date; run this test with -update (%v)", file, err)
	}
}

// The same read is stale at exactly the levels that allow it.
func TestEveryLevelAtOnce(t *testing.T) {
	for _, c := range []struct{ scenario, read, stale string }{
		{"stale-read", "R3", "eventual monotonic-reads"},
		{"causal-chain", "R1", "eventual monotonic-reads read-your-writes sequential session"},
		{"time-goes-back", "R2", "eventual read-your-writes"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := find("", c.scenario, scenarios, func(s *scenario) string { return s.ID })
			r := played(t, s, s.Variants[0], s.steps)
			var stale []string
			for _, m := range models {
				e := await(t, r, func(e Event) bool { return e.Type == "result" && e.ID == c.read && e.Model == m.ID })
				if e.Value == s.initial || e.Error != "" {
					stale = append(stale, m.ID+e.Error)
				}
			}
			slices.Sort(stale)
			if strings.Join(stale, " ") != c.stale {
				t.Errorf("%s: %s is stale at %v, want %s", c.scenario, c.read, stale, c.stale)
			}
		})
	}
}

// After each fault of the leader, the others elect a new leader, and the old leader catches up once the fault ends.
func TestLeaderFaults(t *testing.T) {
	for _, f := range []cluster.Faults{
		{Link: cluster.Cut}, {Link: cluster.NoSend}, {Link: cluster.NoReceive}, {Process: cluster.Paused}, {Process: cluster.Killed},
	} {
		t.Run(f.Link+f.Process, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := played(t, scenarios[0], scenarios[0].Variants[0], byHand)
				r.cluster.Set("n1", f)
				leader := await(t, r, func(e Event) bool { return e.Role == "leader" && e.Member != "n1" })
				k, _ := r.do("A", check.Write, "shut", r.onNode(leader.Member, "PUT", "shut"))
				<-k.done
				if k.Code != "" {
					t.Fatal(k.Code)
				}
				time.Sleep(time.Second)
				if got := r.cluster.State("n1").Value; f.Link != cluster.NoSend && got != "open" {
					t.Errorf("n1 has received %q", got)
				}
				r.cluster.Set("n1", cluster.Healthy)
				await(t, r, func(e Event) bool { return e.Type == "state" && e.Member == "n1" && e.Value == "shut" })
			})
		})
	}
}

// testSteps plays steps with reads at a level, and compares the summary.
func testSteps(t *testing.T, level, want string, steps func(*script)) {
	synctest.Test(t, func(t *testing.T) {
		events, _ := played(t, scenarios[0], variant{Level: level}, steps).after(0)
		if got := summary(events); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

// The verdicts are about values. The order W2, W1, R1 explains the stale read, but then nothing explains R2.
func TestOtherOrderExplains(t *testing.T) {
	stale := func(s *script) {
		s.must(s.write("A", "n1", "a"))
		s.settle()
		s.link("n3", cluster.Cut)
		s.must(s.write("B", "n1", "b"))
		s.must(s.read("B", "n3"))
		s.link("n3", cluster.Joined)
	}
	testSteps(t, "eventual", "R1=a linearizable:W2>R1", stale)
	testSteps(t, "eventual", "R1=a R2=b linearizable:W2>R1 sequential:W2>R1>R2", func(s *script) {
		stale(s)
		s.must(s.read("A", "n1"))
	})
}

// C reads zxid 3 and then zxid 2. Each model that stays kept gets one remark, until the cluster's
// order explains the reads too.
func TestRemarks(t *testing.T) {
	const text = "Only if the writes count in another order, such as W2 (zxid 3) before W1 (zxid 2)."

	synctest.Test(t, func(t *testing.T) {
		events, _ := played(t, scenarios[0], variant{Level: "eventual"}, func(s *script) {
			s.must(s.write("A", "n1", "a"))
			s.settle()
			s.link("n3", cluster.Cut)
			s.must(s.write("B", "n1", "b"))

			s.must(s.read("C", "n1"))
			s.must(s.read("C", "n3"))
			s.must(s.read("C", "n3"))

			s.link("n3", cluster.Joined)
			s.must(s.write("B", "n1", "a"))
		}).after(0)

		if got, want := summary(events), "R1=b R2=a R3=a linearizable:W2>R2"; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}

		got := map[string][]string{}
		for _, e := range events {
			if e.Type == "remark" {
				got[e.Model] = append(got[e.Model], e.Text)
			}
		}

		want := map[string][]string{
			"sequential": {text, ""}, "causal": {text, ""}, "session": {text, ""}, "monotonic-reads": {text, ""},
		}
		if !maps.EqualFunc(got, want, slices.Equal) {
			t.Errorf("the remarks are %q, want %q", got, want)
		}
	})
}

// A write that was never sent explains no read.
func TestRefusedWrite(t *testing.T) {
	testSteps(t, "eventual", "R1=open W2!unreachable linearizable:W1>R1", func(s *script) {
		s.link("n3", cluster.Cut)
		s.must(s.write("A", "n1", "shut"))
		s.process("n2", cluster.Killed)
		s.wait(s.write("A", "n2", "open"))
		s.must(s.read("B", "n3"))
		s.process("n2", cluster.Running)
		s.link("n3", cluster.Joined)
	})
}

func TestOneDirection(t *testing.T) {
	for link, want := range map[string]string{cluster.NoSend: "R1=shut", cluster.NoReceive: "R1=open linearizable:W1>R1"} {
		testSteps(t, "eventual", want, func(s *script) {
			s.link("n3", link)
			s.must(s.write("A", "n1", "shut"))
			s.sleep(time.Second)
			s.read("B", "n3")
			s.link("n3", cluster.Joined)
		})
	}
}

// A slow link holds its entries even if the machine stalls between the write and the read.
func TestStalledScript(t *testing.T) {
	testSteps(t, "eventual", "R1=open linearizable:W1>R1 bounded:W1>R1", func(s *script) {
		slowDown(s)
		s.must(s.write("A", "n1", "shut"))
		s.sleep(2 * cluster.SlowDelay)
		s.read("B", "n3")
	})
}

// Any member takes a write over a slow link, whichever end of the link it is.
func TestWriteOverSlowLink(t *testing.T) {
	for _, c := range []struct{ slow, writer string }{{"n3", "n3"}, {"n1", "n3"}, {"n1", "n1"}} {
		t.Run(c.slow+"/"+c.writer, func(t *testing.T) {
			testSteps(t, "linearizable", "R1=ajar", func(s *script) {
				s.r.cluster.Free()
				s.check(s.r.cluster.Set(c.slow, cluster.Faults{Link: cluster.Slow}))
				s.wait(s.write("A", c.writer, "shut"))
				s.wait(s.write("A", c.writer, "ajar"))
				s.readAll("A", c.writer)
			})
		})
	}
}

// A paused member sends no response before it runs again, and none if it is killed instead.
func TestPausedMember(t *testing.T) {
	for _, c := range []struct{ next, level, want string }{
		{cluster.Running, "session", "R1=shut"},
		{cluster.Killed, "eventual", "R1!unreachable"},
	} {
		for range 10 { // a response races with the end of its connection
			testSteps(t, c.level, c.want, func(s *script) {
				s.process("n3", cluster.Paused)
				s.must(s.write("A", "n1", "shut"))
				k := s.read("A", "n3")
				s.sleep(time.Second)
				s.process("n3", c.next)
				s.wait(k)
				s.process("n3", cluster.Running)
			})
		}
	}
}

// Some responses need no replica, such as that to an invalid request.
func TestPausedMemberSendsNoError(t *testing.T) {
	testSteps(t, "eventual", "W1!unreachable", func(s *script) {
		s.process("n3", cluster.Paused)
		s.post("A", "n3", check.Write, "/v1/unknown", "")
		s.sleep(time.Minute)
		s.process("n3", cluster.Killed)
		s.process("n3", cluster.Running)
	})
}

// The age that a violation of the bound shows is above the bound, also after rounding.
func TestAgeExceedsBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := find("", "only-eventually", scenarios, func(s *scenario) string { return s.ID })
		r := played(t, s, s.Variants[0], s.steps)
		e := await(t, r, func(e Event) bool { return e.Type == "violation" && e.Model == "bounded" })
		if !strings.Contains(e.Text, "2.5 s later") {
			t.Errorf("the violation is %q, want one with 2.5 s", e.Text)
		}
	})
}

// Bounded staleness relies on the member's clock.
func TestSlowClock(t *testing.T) {
	for speed, want := range map[float64]string{1: "R1=open R2=shut", 0.25: "R1=open R2=open linearizable:W1>R2 bounded:W1>R2"} {
		testSteps(t, "bounded", want, func(s *script) {
			s.read("B", "n3") // its probe at the linearizable level makes a ReadIndex round
			s.sleep(bound / 4)
			s.r.cluster.Set("n3", cluster.Faults{Link: cluster.Cut, Clock: speed})
			s.must(s.write("A", "n1", "shut"))
			s.sleep(bound * 5 / 4)
			s.read("B", "n3")
			s.sleep(time.Second)
			s.link("n3", cluster.Joined)
		})
	}
}

// The leader's clock expires sessions.
func TestFastClock(t *testing.T) {
	for speed, want := range map[float64]string{1: "L2!lock_held", 4: ""} {
		testSteps(t, "eventual", want, func(s *script) {
			s.r.cluster.Set("n1", cluster.Faults{Clock: speed})
			s.must(s.post("A", "n1", check.Lock, "/v1/locks/a?ttl=8s", ""))
			s.post("B", "n1", check.Lock, "/v1/locks/a?wait=4s", "")
		})
	}
}
