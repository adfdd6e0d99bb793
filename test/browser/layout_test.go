package browser

import (
	"fmt"
	"testing"
	"time"
)

// within waits until an element ends above a height of the window.
func (p *page) within(selector, text string, height int) {
	p.t.Helper()
	p.until(fmt.Sprintf("(r => r?.top >= 0 && r.bottom <= %d)(%s?.getBoundingClientRect())", height, element(selector, text)))
}

// TestFirstScreen: six warnings leave room for the members, and the top of a phone's screen names
// the cluster and the account.
func TestFirstScreen(t *testing.T) {
	t.Parallel()
	m := startLate(t, 3*time.Hour)
	tokens := m.addTeam()
	m.failItem("shop-mail", "a")
	m.failItem("shop-thumbnails", "a")
	m.runJob("shop-invoices", "exit code 1")
	m.set("/once/shop-report/last", "oops")
	m.set("/services/checkout", "")
	m.queueUp("locks", "shop-import", "a", "b")

	p := m.open("")
	p.signIn(tokens["ops"])
	p.resize(1280, 720)
	p.until("document.querySelectorAll('.brief').length === 6")
	p.within("[aria-label=Members] tbody tr", "n1", 480)
	p.gone("code", "coord locks break")
	p.advice("Lock shop-import has 1 waiting", "coord locks break --token")
	p.inspectBoth("warnings")

	p.resize(400, 800)
	p.within("nav", "", 120)
	p.within(".user", "ops", 120)
	p.within(".home", m.shortID(), 120)
	p.visit("accounts")
	p.until("document.querySelector('nav [aria-current]').getBoundingClientRect().right <= 400")
	p.fill("#search", "shop-m")
	p.see("[role=option]", "shop-mail")
	p.inspect("search-400")
}

// TestFailedItems: they begin on the first screen, also below a long list, and have pages.
func TestFailedItems(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.createMany(0, 40, `"path":"/queues/q%02d/items"`)
	m.createMany(1, 100, `"path":"/queues/mail/failed/99-%010d","data":"{\"order\":1}"`)
	m.failItem("thumbnails", "resize broken.png")

	p := m.open("queues/mail")
	p.resize(1280, 800)
	p.within(".pane:not(.details) [aria-label=Failed] tbody tr", "99-0000000001", 800)
	p.inspectBoth("failed")
	p.click(".below button", "Next")
	p.see(".below .pager", "51–100 of 100")
	p.gone(".below", "99-0000000050")
	p.see(".below tr:first-child", "99-0000000051")

	// A page that has become empty gives way to the last one.
	for n := 51; n <= 100; n++ {
		m.do("DELETE", fmt.Sprintf("/queues/mail/failed/99-%010d", n), "")
	}
	p.see(".below tr:first-child", "99-0000000001")

	p.resize(400, 800)
	p.visit("queues/thumbnails")
	p.within(".below tr", "couldn't resize broken.png", 800)
	p.within(".home", m.shortID(), 120)
	p.inspect("failed-phone")

	// An item that fails doesn't take the user away from the waiting ones.
	m.createMany(0, 50, `"path":"/queues/q00/items/99-%010d"`)
	p.visit("queues/q00")
	p.click("[aria-label=Waiting] li:last-child button", "Cancel…")
	p.confirm("Cancel")
	m.set("/queues/q00/failed/99-0000000099", "")
	p.see(".below", "99-0000000099")
	p.within("[aria-label=Waiting] li:last-child button", "Cancel…", 800)
}
