package api

import (
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/test/testenv"
)

// TestWaitKeepsNoState: a view keeps all data that is replaced later, and no budget counts that.
func TestWaitKeepsNoState(t *testing.T) {
	testenv.Long(t)
	const hello = `{"id":1,"op":"hello","session":{"ttl":"1m"}}`
	for name, test := range map[string]struct {
		before, request string
		messages        []string
	}{
		"empty queue":   {request: "POST /v1/queues/x/receive?wait=5m"},
		"watch":         {request: "GET /v1/watch/x?wait=5m"},
		"event stream":  {request: "GET /v1/watch/x?initial\nAccept: text/event-stream"},
		"configuration": {request: "GET /v1/config/x?since=1&wait=5m"},
		"service":       {request: "GET /v1/services/x?since=1&wait=5m"},
		"held lock":     {request: "POST /v1/locks/x?hold"},
		"busy lock":     {before: "POST /v1/locks/x?ttl=1m", request: "POST /v1/locks/x?wait=5m"},
		"leader":        {request: "POST /v1/elections/x?hold"},
		"candidate":     {before: "POST /v1/elections/x?ttl=1m", request: "POST /v1/elections/x?wait=5m"},
		"barrier":       {before: "PUT /v1/barriers/x", request: "GET /v1/barriers/x?wait=5m"},
		"latch":         {before: "PUT /v1/latches/x?count=2", request: "GET /v1/latches/x?wait=5m"},
		"group member":  {request: "PUT /v1/groups/x/members/a?hold"},
		"WebSocket": {before: "POST /v1/locks/x?ttl=1m", messages: []string{
			hello,
			`{"id":2,"op":"get","path":"/other"}`,
			`{"id":3,"op":"watch","path":"/x","initial":true}`,
			`{"id":4,"op":"await","path":"/x","since":"1","read":{"op":"get","path":"/x"}}`,
			`{"id":5,"op":"lock","name":"y"}`,
			`{"id":6,"op":"lock","name":"x","wait":"5m"}`,
			`{"id":7,"op":"campaign","name":"x"}`,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, Limits{}, func(b *bubble) {
				var views []weak.Pointer[fsm.View]
				b.m.tell(func() { b.m.onShow = func(v *fsm.View) { views = append(views, weak.Make(v)) } })
				b.write(set("/other", "old"))
				if test.before != "" {
					b.send(test.before + "\n\n").body()
				}

				if test.request != "" {
					defer b.keepOpen(test.request).Close()
				} else {
					defer b.keepSocketOpen(test.messages).Close()
				}

				b.m.tell(func() { b.m.onShow = nil })
				b.write(set("/other", "new"))
				synctest.Wait()
				runtime.GC()
				for _, p := range views {
					if v := p.Value(); v != nil {
						b.Errorf("the view of zxid %d is still in memory", v.Zxid())
					}
				}
			})
		})
	}
}

// keepOpen sends a request whose response must not end yet.
func (b *bubble) keepOpen(request string) io.Closer {
	c := b.send(request + "\nConnection: close\n\n")
	ended := make(chan string, 1)
	go func() {
		var all strings.Builder
		io.Copy(&all, c.in)
		ended <- all.String()
	}()

	synctest.Wait()
	if len(ended) > 0 {
		b.Fatalf("%s got %s; want it to wait", request, <-ended)
	}
	return c.conn
}

// keepSocketOpen sends messages, none of which may fail.
func (b *bubble) keepSocketOpen(messages []string) io.Closer {
	c := &jsonConn{b.T, b.wsDial(wsJSON).ws}
	go func() {
		for s, err := c.read(); err == nil; s, err = c.read() {
			if s.Error != nil {
				b.Errorf("request %d failed: %+v", s.ID, s.Error)
			}
		}
	}()

	c.send(messages...)
	synctest.Wait()
	return c.ws
}
