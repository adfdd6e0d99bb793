package browser

import (
	"testing"
)

// recordRequests collects what the page sends in its variable sent.
func (p *page) recordRequests() {
	p.t.Helper()
	eval[bool](p, `(send => {
		window.sent = []
		WebSocket.prototype.send = function (message) { sent.push(String(message)); send.call(this, message) }
		return true
	})(WebSocket.prototype.send)`)
}

func TestRefusalEndsWithPermission(t *testing.T) {
	t.Parallel()
	rule := func(path, scheme, id string) func(*member) {
		return func(m *member) {
			m.do("PUT", "/rules"+path, `{"acl":[{"scheme":"`+scheme+`","id":"`+id+`","perms":"r"}]}`)
		}
	}
	for _, c := range []struct {
		name, account, screen, want string
		permit                      func(*member)
	}{
		{"rule", "shop", "tree//billing", "the rate", rule("/billing", "user", "shop")},
		{"prefix", "shop", "queues/billing-mail", "the invoice", rule("/queues/billing-?prefix", "user", "shop")},
		{"ACL", "shop", "tree//locks/shop-closed", "the notes", func(m *member) {
			m.do("PUT", "/nodes/locks/shop-closed?acl", `{"acl":[{"scheme":"user","id":"shop","perms":"r"}]}`)
		}},
		{"without a token", "", "tree//billing", "the rate", rule("/billing", "world", "anyone")},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := startLate(t, 0)
			tokens := m.addTeam()
			m.set("/billing", "the rate")
			m.do("POST", "/queues/billing-mail/items", "the invoice")
			m.do("PUT", "/nodes/locks/shop-closed?parents&acl=user:ops:cdrwa", "the notes")
			p := m.open("")
			if c.account != "" {
				p.signIn(tokens[c.account])
			}
			p.visit(c.screen)
			p.see("main .finding.is-bad", "")

			// Each refusal is a line of the audit log, so the page must not keep trying.
			p.recordRequests()
			p.until("sent.filter(s => s.includes('/pulse')).length > 4")
			if again := eval[[]string](p, `sent.filter(s => /\/v1\/nodes|views\/queue\?/.test(s))`); len(again) > 0 {
				t.Errorf("the page has repeated refused requests: %q", again)
			}

			c.permit(m)
			p.until("[...document.querySelectorAll('main, textarea')].some(e => (e.value ?? e.textContent).includes(" + quote(c.want) + "))")
			p.gone("main .finding.is-bad", "")
		})
	}
}
