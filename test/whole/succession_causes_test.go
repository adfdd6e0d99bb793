package whole

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/coord-kv/coord/test/holders"
	"github.com/coord-kv/coord/test/sick"
)

// cause brings about a column of TestHolders.
type cause struct {
	strike func(*succession)
	rows   []string // to which it applies; nil for all
}

var causes = map[string]cause{
	"program finishes":              {strike: func(*succession) {}},
	"program is cancelled":          {strike: each(func(h *worker) { h.cancel() })},
	"program shuts its client down": {each(func(h *worker) { go h.shutDown() }), []string{goRow, keeperRow, shardRow}},
	"program is killed":             {strike: each((*worker).kill)},
	"program is cut off":            {strike: each((*worker).cutOff)},
	"program reconnects":            {each((*worker).disconnect), []string{goRow, keeperRow, shardRow, renewalRow, socketRow}},

	"member stops":              {strike: atMember(terminate, time.Second)},
	"member crashes":            {strike: atMember(crash(false), time.Second)},
	"member freezes":            {strike: atMember(pause, 20*time.Second)},
	"member is cut off briefly": {strike: atMember(isolate, 6*time.Second)},
	"member is cut off":         {strike: atMember(isolate, watchTime)},
	"majority is lost":          {strike: func(s *succession) { s.inflict(s.Name, isolate, holders.TTL, s.members...) }},

	"token expires":      {strike: expireToken},
	"token is removed":   {strike: removeToken},
	"account is removed": {strike: func(s *succession) { s.administer("DELETE", "/v1/accounts/app", "") }},
	"permission is lost": {strike: forbid},

	"transfer":                              {strike: transferAll},
	"transfer during an upload":             {strike: inTurn(congest(true), transferAll)},
	"transfer during a download":            {strike: inTurn(congest(false), transferAll)},
	"transfer while the permission is lost": {strike: inTurn(forbid, transferAll)},
	"transfer after the permission is back": {strike: inTurn(forbid, allow, transferAll)},
	"transfer and the token is removed":     {strike: inTurn(transferAll, removeToken)},
	"transfer and the member stops":         {strike: inTurn(transferAll, atMember(terminate, time.Second))},
	"transfer while the program is cut off": {strike: inTurn(each((*worker).cutOff), transferAll)},

	"cleanup": {strike: deleteHistory},
	"undo":    {strike: inTurn(deleteHistory, undoAll)},
	"import":  {}, // only the command imports, so test/e2e has this column

	"grant is broken":                   {strike: each((*worker).deleteNode)},
	"grant is broken during a download": {strike: inTurn(congest(false), each((*worker).deleteNode))},
	"item is failed and retried":        {strike: each((*worker).failAndRetry)},
	"session is killed":                 {strike: each(func(h *worker) { h.administer("DELETE", "/v1/sessions/"+h.session, "") })},
	"program releases early":            {each((*worker).releaseEarly), []string{renewalRow, holdRow, socketRow}},
	"program is paused":                 {each((*worker).pause), []string{goRow, keeperRow, shardRow, renewalRow, socketRow}},
	"proxy closes a hold":               {each((*worker).disconnect), []string{holdRow}},
}

func each(f func(*worker)) func(*succession) {
	return func(s *succession) {
		for _, h := range s.workers {
			f(h)
		}
	}
}

// inTurn takes steps so quickly that a holder which the first one stops still works at the last.
func inTurn(steps ...func(*succession)) func(*succession) {
	return func(s *succession) {
		for _, step := range steps {
			step(s)
			s.wait(300 * time.Millisecond)
		}
	}
}

func atMember(f fault, lasts time.Duration) func(*succession) {
	return func(s *succession) { s.inflict(s.Name, f, lasts, s.member) }
}

// isolate cuts a member off from the others, but not from its clients.
func isolate(m *machine) func() { return cut(true, m.w.others(m)...)(m) }

func forbid(s *succession)        { s.permit(false) }
func allow(s *succession)         { s.permit(true) }
func removeToken(s *succession)   { s.administer("DELETE", "/v1/accounts/app/tokens/first", "") }
func deleteHistory(s *succession) { s.administer("DELETE", "/v1/nodes/history?recursive", "") }

func expireToken(s *succession) {
	s.administer("PUT", "/v1/accounts/app/tokens/first?ttl=2s", fmt.Sprintf(`{"token":%q}`, s.token))
}

var transferAll = each(func(h *worker) { h.administer("POST", h.thing.url+"/transfer?to=next", "") })

func undoAll(s *succession) {
	s.administer("PUT", "/v1/nodes/shop/setting", "wrong")
	s.administer("POST", "/v1/undo/shop?to="+s.beginning, "")
	answer, ok := s.spare.Request("POST", "/v1/undo/?to="+s.beginning, "")
	if !ok && !strings.Contains(string(answer), "whose later changes would be lost") { // a refusal spares the grants too
		s.must("undo everything", fmt.Errorf("%s", answer))
	}
}

// congest gives each holder a slow link, and fills that in one direction. A request then takes
// several seconds.
func congest(upward bool) func(*succession) {
	return func(s *succession) {
		s.administer("PUT", "/v1/nodes/bulk", bulkValue)
		for _, h := range s.workers {
			transfer := h.download
			if upward {
				transfer = h.upload
			}

			s.net.change(func() { h.process.link.Slowdown = sick.Slowdown{LinkRate: 20_000} })
			for range h.callers {
				go func() {
					for h.isWorking() && sleep(h.ctx, 10*time.Millisecond) {
						transfer("/bulk")
					}
				}()
			}
		}
		s.wait(3 * time.Second)
	}
}

// bulkValue is so small that no other response overtakes it.
var bulkValue = strings.Repeat("x", 1900)

func (h *worker) isWorking() (works bool) {
	h.record(func() { works = h.cell.Stopped.IsZero() })
	return works
}

func (h *worker) disconnect() {
	h.net.change(func() { h.net.closeAll(func(c *conn) bool { return c.program == h.process }) })
}

func (h *worker) kill() {
	h.mark(&h.cell.Stopped)
	h.net.change(func() { h.process.ended = true })
	h.disconnect()
}

// cutOff lasts until a member's system gives up the holder's connections.
func (h *worker) cutOff() {
	h.net.change(func() { h.process.unplugged++ })
	h.after(30*time.Second, func() {
		h.disconnect()
		h.net.change(func() { h.process.unplugged-- })
	})
}

func (h *worker) pause() {
	h.net.change(func() { h.process.paused++ })
	h.after(holders.TTL+5*time.Second, func() { h.net.change(func() { h.process.paused-- }) })
}

func (h *worker) releaseEarly() {
	h.cancel()
	h.release()
}

// deleteNode deletes the holder's node, which all ways to break a grant come down to.
func (h *worker) failAndRetry() {
	h.administer("POST", h.thing.url+"/items/99-0000000000/set-aside", "")
	h.administer("POST", h.thing.url+"/failed/99-0000000000/return", "")
}

func (h *worker) deleteNode() {
	var session struct{ Nodes []string }
	h.must("read a session", json.Unmarshal(h.administer("GET", "/v1/sessions/"+h.session, ""), &session))
	h.administer("DELETE", "/v1/nodes"+session.Nodes[0], "")
}
