package api

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// TestAnswerBudget: unread responses stay within the memory budget. Beyond it, large responses are refused and small ones are sent.
// Reading a response frees its memory.
func TestAnswerBudget(t *testing.T) {
	inBubble(t, Limits{AnswerBytes: 2 * frontend.LargeAnswer}, func(b *bubble) {
		b.write(set("/app/large", strings.Repeat("x", frontend.LargeAnswer)), set("/app/small", "x"))
		slow := b.ask("/v1/nodes/app?depth=0").head()
		for _, target := range []string{"/v1/nodes/app?depth=9", "/v1/nodes/app?children&data", "/v1/watch/app?since=0", "/v1/nodes/app/large"} {
			if got := b.ask(target).body(); !strings.HasPrefix(got, "429 ") || !strings.Contains(got, `"code":"overloaded"`) {
				t.Errorf("%s: %.200s", target, got)
			}
		}
		c := b.ask("/v1/watch/app?since=0", "Accept: text/event-stream").head()
		c.expect("retry: 1000", "end")
		c.conn.Close()
		for _, target := range []string{"/v1/nodes/app/small", "/v1/nodes/app/large?raw", "/v1/nodes/app?children", "/v1/nodes/app?depth=0&after=/app/large"} {
			if got := b.ask(target).body(); !strings.HasPrefix(got, "200 ") {
				t.Errorf("%s: %.200s", target, got)
			}
		}
		if all, err := io.ReadAll(slow.in); err != nil || !strings.HasSuffix(string(all), "}\n") {
			t.Errorf("the slow one got %d bytes, %v", len(all), err)
		}
		slow.conn.Close()
		synctest.Wait()
		if held := b.s.frontend.Answers.Usage().Used; held != 0 {
			t.Errorf("%d bytes are held for nobody", held)
		}
		if got := b.ask("/v1/nodes/app?depth=0").body(); !strings.HasPrefix(got, "200 ") {
			t.Errorf("with room again: %.200s", got)
		}
	})
}

// TestAnswerBudgetOfSockets: on a WebSocket connection, a response that exceeds the budget becomes an error, and the connection
// stays open. Sent answers free their memory.
func TestAnswerBudgetOfSockets(t *testing.T) {
	f := newFixture(t)
	for i := range 2 {
		f.must("PUT", fmt.Sprintf("/v1/nodes/app/n%d?parents", i), strings.Repeat("x", frontend.LargeAnswer))
	}
	c, _ := f.dialJSON(`{"id":1,"op":"hello"}`)
	ask := func(id int, op string) string {
		s := c.ask(fmt.Sprintf(`{"id":%d,%s,"consistency":"eventual"}`, id, op))
		if s.ID != id {
			t.Fatalf("answer %d to %d", s.ID, id)
		}
		if s.Error != nil {
			return s.Error.Code
		}
		return "ok"
	}
	const large, small = `"op":"subtree","path":"/app"`, `"op":"get","path":"/app"`
	empty := fillUp(f.s.frontend.Answers)
	for i, want := range map[int]string{2: "overloaded", 3: "ok"} {
		if got := ask(i, map[int]string{2: large, 3: small}[i]); got != want {
			t.Errorf("without room, %d: %s", i, got)
		}
	}
	empty()
	if got := ask(4, large); got != "ok" {
		t.Errorf("with room: %s", got)
	}
	eventually(t, "all room given back", func() bool { return f.s.frontend.Answers.Usage().Used == 0 })
}

// TestAnswerBudgetOfWatches: an event that exceeds the budget ends the watch, but not the connection. The watch can resume
// without a gap.
func TestAnswerBudgetOfWatches(t *testing.T) {
	f := newFixture(t)
	b := f.dialBin()
	b.plain()
	write := func(name string) {
		t.Helper()
		f.must("PUT", "/v1/nodes/app/"+name+"?parents", strings.Repeat("x", frontend.LargeAnswer))
	}
	ended := func(what string) *frame.Ended {
		t.Helper()
		e := next[*frame.Ended](b)
		if e.Err.Code != op.Overloaded {
			t.Errorf("%s: it ended with %v", what, e.Err)
		}
		return e
	}
	request := frame.Watch{ID: 1, Path: "/app", Scope: watch.Subtree, Data: true}
	begin := func(start frame.Start, since op.Zxid) {
		request.ID++
		request.Start, request.Since = start, since
		b.send(&request)
		next[*frame.Watching](b)
	}
	fill := func() (empty func()) {
		eventually(t, "all room given back", func() bool { return f.s.frontend.Answers.Usage().Used == 0 })
		return fillUp(f.s.frontend.Answers)
	}
	begin(frame.FromNow, 0)
	empty := fill()
	write("a")
	e := ended("events")
	empty()
	begin(frame.FromSince, e.Pos)
	for seen := false; !seen; {
		for _, ev := range next[*frame.Events](b).Events {
			seen = ev.Path == "/app/a" && ev.HasData && len(ev.Data) == frontend.LargeAnswer
		}
	}
	empty = fill()
	begin(frame.FromInitial, 0)
	ended("state")
	empty()
	begin(frame.FromInitial, 0)
	if n := next[*frame.Initial](b).Nodes; len(n) != 2 || len(n[1].Data) != frontend.LargeAnswer {
		t.Errorf("with room, the state has %d nodes", len(n))
	}
	fill()()
}
