package lab

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
)

// script has the verbs of a scenario. Each waits for a condition, so that the result doesn't depend on the machine's speed.
// A verb that fails or is interrupted ends the script's goroutine.
type script struct {
	r     *run
	ctx   context.Context
	pace  time.Duration // between two steps, for the reader
	begun bool
	end   Event
}

// play runs steps in the background.
func (r *run) play(steps func(*script), pace time.Duration) {
	ctx, cancel := context.WithCancel(r.ctx)
	s, done := &script{r: r, ctx: ctx, pace: pace, end: Event{Type: "end"}}, make(chan struct{})
	r.stop = func() {
		cancel()
		<-done
	}
	go func() {
		defer func() {
			r.cluster.Free()
			r.add(s.end)
			close(done)
		}()
		steps(s)
		s.settle()
	}()
}

func (s *script) check(err error) {
	switch {
	case s.ctx.Err() != nil:
		s.end.Text = "The scenario has stopped here. The cluster is yours."
	case err != nil:
		s.end.Error = "the scenario couldn't continue: " + err.Error()
	default:
		return
	}
	runtime.Goexit()
}

func (s *script) sleep(d time.Duration) {
	wakeup.Sleep(s.ctx, d)
	s.check(nil)
}

// outlastBound makes the next step begin so long after the bound that a rounded age shows it too.
func (s *script) outlastBound() { s.sleep(bound + 500*time.Millisecond - s.pace) }

// step begins a step. It has one text, or a text for each variant.
func (s *script) step(texts ...string) {
	if s.begun {
		s.sleep(s.pace)
	}
	s.begun = true
	text := texts[0]
	for i, v := range s.r.scenario.Variants {
		if v == s.r.variant && i < len(texts) {
			text = texts[i]
		}
	}
	s.r.add(Event{Type: "step", Text: text})
}

// link changes the link of a member. A slow link holds its log entries until the next settle.
func (s *script) link(member, link string) {
	s.r.cluster.Hold(link == cluster.Slow)
	s.check(s.r.cluster.Set(member, cluster.Faults{Link: link}))
}

func (s *script) process(member, process string) {
	s.check(s.r.cluster.Set(member, cluster.Faults{Process: process}))
}

// client marks a client as paused, killed or running. The script sends nothing for a client that doesn't run.
func (s *script) client(who, process string) {
	s.r.add(Event{Type: "client", Client: who, Process: process})
}

// settle waits until all requests are answered and all members have the same state.
func (s *script) settle() {
	s.r.cluster.Hold(false)
	s.r.drain(s.ctx)
	s.check(s.r.cluster.Settle(s.ctx))
}

// wait returns the response to a call.
func (s *script) wait(k *call) answer {
	select {
	case <-k.done:
	case <-s.ctx.Done():
	}
	s.check(nil)
	return k.answer
}

// must returns the response to a call that has to succeed.
func (s *script) must(k *call) answer {
	a := s.wait(k)
	if a.Code != "" {
		s.check(fmt.Errorf("a request failed with %s", a.Code))
	}
	return a
}

// read begins a read, and waits for the levels that the member can answer alone.
func (s *script) read(who, member string) *call {
	level, _ := model(s.r.variant.Level)
	k, err := s.r.read(who, member, level)
	s.check(err)
	k.local.Wait()
	return k
}

// readAll reads, and waits for the responses at all levels.
func (s *script) readAll(who, member string) answer {
	k := s.read(who, member)
	s.r.drain(s.ctx)
	return s.must(k)
}

func (s *script) write(who, member, value string, headers ...string) *call {
	return s.do(who, check.Write, value, s.r.onNode(member, "PUT", value, headers...))
}

func (s *script) post(who, member string, kind check.Kind, path, body string) *call {
	return s.do(who, kind, body, request{member: member, method: "POST", path: path, body: body})
}

func (s *script) do(who string, kind check.Kind, value string, q request) *call {
	k, err := s.r.do(who, kind, value, q)
	s.check(err)
	return k
}

// guard returns the header in the variant that protects writes with it.
func (s *script) guard(format string, value any) []string {
	if !s.r.variant.guarded {
		return nil
	}
	return []string{fmt.Sprintf(format, value)}
}
