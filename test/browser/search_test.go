package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// hits waits until the search shows n hits with a text.
func (p *page) hits(text string, n int) {
	p.t.Helper()
	p.until(fmt.Sprintf("[...document.querySelectorAll('[role=option]')].filter(e => e.textContent.includes(%s)).length === %d", quote(text), n))
}

func TestSearchShowsMore(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.createMany(0, 13, `"path":"/app-%02d/timeout"`)
	m.createMany(0, 9, `"path":"/queues/mail-%d/items"`)
	m.createMany(0, 120, `"path":"/many/n-%03d"`)
	p := m.open("access")

	p.fill("#search", "timeout")
	p.see("[role=option]", "Show more")
	p.inspectBoth("search-more")
	p.press(kb.ArrowUp + kb.Enter)
	p.hits("timeout", 13)
	p.gone(".hits *", "more")

	for _, c := range []struct {
		text, hit string
		want      int
	}{{"mail", "Queue", 9}, {"/app-", "Node", 13}, {"/many/", "Node", 100}} {
		p.fill("#search", c.text)
		p.hits(c.hit, 8)
		p.click("[role=option]", "Show more")
		p.hits(c.hit, c.want)
	}
	p.see(".hits p", "There are more")
	p.inspectBoth("search-most")
}

// TestTeamWithManyPaths: the tree says that it has only some ways, and search completes the others.
func TestTeamWithManyPaths(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	tokens := m.addTeam()
	m.do("POST", "/queues/shop-mail/items", "a")
	for i := range 200 {
		m.do("PUT", fmt.Sprint("/rules/apps/a-", i), `{"acl":[{"scheme":"user","id":"shop","perms":"r"}]}`)
	}

	p := m.open("")
	p.signIn(tokens["shop"])
	p.visit("tree")
	p.see("[role=treeitem]", "Only 200 of your 204 paths")
	p.fill("#search", "/queues/sh")
	p.see("[role=option]", "/queues/shop-mail")
}
