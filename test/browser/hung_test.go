package browser

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	cluster "github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/op"
)

// withBackend receives the member that coordtest has started.
type withBackend struct {
	*testing.T
	backend *cluster.Member
}

func (w *withBackend) Administer(m *cluster.Member) coord.Option {
	w.backend = m
	return coord.WithToken("")
}

// startLate starts a member whose front end's clock is ahead, so that everything looks that old.
// Everybody may create the first accounts.
func startLate(t *testing.T, ahead time.Duration) *member {
	w := &withBackend{T: t}
	coordtest.Start(w, 1)
	return serve(t, api.Config{Backend: w.backend, Now: func() time.Time { return time.Now().Add(ahead) }})
}

// serve starts another front end for a member.
func serve(t *testing.T, c api.Config) *member {
	c.Name, c.Version = "n1", "test"
	c.Development = true
	s, err := api.New(c)
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	served := make(chan error)
	go func() { served <- s.Serve(t.Context(), ln) }()
	t.Cleanup(func() { <-served })
	return &member{t: t, url: "http://" + ln.Addr().String()}
}

// addTeam closes the cluster. The account shop may write to its recipes, and guest may read them.
func (m *member) addTeam() (tokens map[string]string) {
	tokens = map[string]string{}
	for _, name := range []string{"ops", "shop", "guest"} {
		m.do("PUT", "/accounts/"+name, "")
		tokens[name] = field(m.do("PUT", "/accounts/"+name+"/tokens/a", ""), "token")
	}
	m.do("PUT", "/rules/", `{"acl":[{"scheme":"user","id":"ops","perms":"cdrwa"}]}`)

	m.token = tokens["ops"]
	for _, dir := range []string{"queues", "once", "locks", "elections"} {
		m.do("PUT", "/rules/"+dir+"/shop-?prefix",
			`{"acl":[{"scheme":"user","id":"shop","perms":"cdrw"},{"scheme":"user","id":"guest","perms":"r"}]}`)
	}
	return tokens
}

// signIn follows the first screen's link, and returns to that screen.
func (p *page) signIn(token string) {
	p.t.Helper()
	p.click(".finding a", "Sign in")
	p.fill("[type=password]", token)
	p.click("button", "Sign in")
	p.see("h2", "Members")
}

// inspectBoth inspects the screen at both widths. For screenshots, it does so in both themes.
func (p *page) inspectBoth(name string) {
	p.t.Helper()
	themes := map[bool][]string{false: {"light"}, true: {"dark", "light"}}[*screenshots != ""]
	for _, theme := range themes {
		p.theme(theme)
		p.resize(400, 800)
		p.inspect(name + "-400-" + theme)
		p.resize(1280, 800)
		p.inspect(name + "-" + theme)
	}
	p.resize(1440, 900)
}

func (m *member) runJob(name, status string) {
	session := m.session("web-1:411")
	m.do("POST", "/once/"+name+"?every=24h&owner=web-1:411", "", session...)
	m.do("POST", "/once/"+name+"/end?status="+strings.ReplaceAll(status, " ", "+"), "", session...)
}

// TestHungWork: a team finds and ends a hung item and a hung job, beginning at the first screen.
func TestHungWork(t *testing.T) {
	t.Parallel()
	m := startLate(t, 3*time.Hour+12*time.Minute)
	tokens := m.addTeam()
	m.do("POST", "/once/other-backup?every=1ms&ttl=1h", "")
	m.token = tokens["shop"]

	m.failItem("shop-mail", `{"order":1}`)
	hung := field(m.do("POST", "/queues/shop-mail/items", `{"order":2,"to":"ann@example.com"}`), "id")
	worker := m.session("web-2:20343")
	delivery := field(m.do("POST", "/queues/shop-mail/receive", "", worker...), "token")
	m.do("POST", "/queues/shop-mail/items", `{"order":3}`)
	m.do("POST", "/once/shop-backup?every=1ms&owner=web-2:30739", "", m.session("web-2:30739")...)
	m.runJob("shop-invoices", "exit code 1")
	m.runJob("shop-audit", "<b>3 errors</b>")
	m.set("/once/shop-report/last", "oops")

	p := m.open("")
	p.signIn(tokens["shop"])
	p.see(".verdict", "Needs attention: 3 jobs, 1 queue")
	for entry, command := range map[string]string{
		"shop-backup is overdue":                            "coord rm --if-match",
		"shop-invoices failed 3 h 1":                        "coord get /once/shop-invoices/last",
		"shop-report can’t start":                           "coord rm /once/shop-report/last",
		"shop-mail has an item that was taken 3 h":          "coord queues fail --token " + delivery + " shop-mail " + hung,
		"shop-mail has 1 failed item":                       "coord queues failed shop-mail",
		"shop-mail has 1 waiting item; the oldest was push": "coord queues show shop-mail",
	} {
		p.advice(entry, command)
	}
	p.gone("main", "other-backup")
	p.gone("main", "shop-audit")
	p.inspectBoth("hung")

	p.click(".brief a", "shop-mail")
	p.see("[aria-label=Taken] li", "Taken byweb-2:20343for3 h")
	p.see("button", "Fail…")
	p.inspectBoth("hung-queue")
	p.click("button", "Fail…")
	p.inspectBoth("hung-fail")
	p.confirm("Fail the item")
	p.see("[aria-label=Failed]", "ann@example.com")
	p.gone("[aria-label=Taken]", "")

	p.visit("cluster")
	p.click(".brief a", "shop-backup")
	p.see(".holder", "web-2:30739")
	p.see("tr:last-child", "<b>3 errors</b>")
	p.see("tr", "shop-reportDamaged")
	p.see("button", "Stop…")
	p.inspectBoth("jobs")

	p.click("button", "Stop…")
	p.see("dialog", "A stopped run leaves no record")
	p.inspectBoth("jobs-stop")
	p.fill("dialog input", "shop-backup")
	p.confirm("Stop the run")
	p.see("tr", "shop-backupDue")

	p.fill("[type=search]", "INVO")
	p.see("tbody tr:only-child", "exit code 1")
	p.fill("#search", "shop-rep")
	p.click("[role=option]", "Job")
	p.see(".details", "Delete that record")
	p.inspectBoth("jobs-damaged")

	m.queueUp("locks", "shop-import", "a", "b")
	p.visit("cluster")
	p.see(".finding", "It has been held for 3 h")
	p.inspectBoth("hung-lock")
}

// TestJobResults: at each width, a row has its last run, its whole result, and the machine of a
// failure.
func TestJobResults(t *testing.T) {
	t.Parallel()
	m := startLate(t, 3*time.Hour+12*time.Minute)
	long := "couldn't upload /var/backups/" + strings.Repeat("0123456789", 8) + ".tar: " + strings.Repeat("the disk is full, ", 8) + "giving up"
	session := m.session("db-2:77")
	m.do("POST", "/once/backup?every=24h&owner=db-2.fra.example.com:77", "", session...)
	m.do("POST", "/once/backup/fail?status="+strings.ReplaceAll(long, " ", "+"), "", session...)
	m.do("POST", "/once/backup?every=24h&owner=db-3.fra.example.com:9120", "", session...)
	m.runJob("shop-send-invoices", "exit code 1")
	m.runJob("sitemap", "exit code 0")

	p := m.open("jobs")
	for _, width := range []int64{400, 730, 1000, 1170, 1280, 1440} {
		p.resize(width, 900)
		p.see("tr", "backupRunningbegan 3 h")
		p.see("td", long+"failed on db-2.fra.example.com:77")
		p.see("tr", "shop-send-invoicesFailed3 h")
		p.see("td", "exit code 1failed on web-1:411")
		p.see("tr", "sitemapDone3 h")
		p.until(`[...document.querySelectorAll('[data-title="Last run"], [data-title=Result], [data-title=Result] *')]
			.every(e => e.checkVisibility() && e.scrollWidth <= e.clientWidth)`)
		p.screenshot(fmt.Sprint("job-results-", width))
	}
	p.inspectBoth("job-results")
}

// TestRetryAll: it reaches the items that aren't shown, and stops at a full queue.
func TestRetryAll(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.do("PUT", "/queues/mail?max_items=30", "")
	m.createMany(0, 230, `"path":"/queues/mail/failed/99-%010d","data":"hello"`)

	p := m.open("queues/mail")
	p.click("button", "Retry all…")
	p.click("dialog button", "Retry all")
	p.see("dialog .finding", "30 items retried; the others remain failed. The queue is full")
	p.inspectBoth("retry-all")
	p.confirm("Cancel")

	m.do("PUT", "/queues/mail?max_items=1000", "")
	m.createMany(230, 10, `"path":"/queues/mail/failed/99-%010d","data":"hello"`)
	p.see(".below .pager", "1–50 of 210")
	p.click("button", "Retry all…")
	p.announces("210 items retried", func() { p.confirm("Retry all") })
	p.gone("[aria-label=Failed]", "")

	items := m.do("GET", "/nodes/queues/mail/items?children&stat&data", "")
	writes := slices.Compact(regexp.MustCompile(`"czxid":"?\d+`).FindAllString(items, -1))
	if n := strings.Count(items, `"data":"hello"`); n != 240 || len(writes) == 0 || len(writes) > 24 {
		t.Errorf("the queue has %d items with their data, from %d writes; want 240 from a few", n, len(writes))
	}
}

func TestItemData(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	large := "<b>large</b>" + strings.Repeat("0123456789\n", 50_000) + "end"
	m.failItem("mail", `{"text":"`+strings.Repeat("long ", 40)+`","to":"ann"}`)
	m.do("POST", "/queues/mail/items", large)
	m.do("POST", "/queues/mail/items", "\xff\x00")

	p := m.open("queues/mail")
	p.click("[aria-label=Failed] button", "long")
	p.see("dialog .code", `"to": "ann"`)
	p.inspectBoth("item")
	p.confirm("Close")

	p.click("li button", "not text")
	p.see("dialog .code", "000000  ff 00")
	p.confirm("Close")

	p.click("li button", "<b>large</b>")
	p.see("dialog .code", "<b>large</b>")
	eval[bool](p, `HTMLAnchorElement.prototype.click = () => {}; URL.createObjectURL = b => b.text().then(t => window.saved = t); true`)
	p.click("dialog button", "Download")
	p.until(fmt.Sprint("saved.endsWith('end') && saved.length === ", len(large)))
}

// offered is an expression for the actions of a screen.
const offered = `[...document.querySelectorAll('main .btn')].map(e => e.textContent).filter(t => t.endsWith('…')).join(' ')`

// TestActionsNeedRights: an account that may only read is offered no action.
func TestActionsNeedRights(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	tokens := m.addTeam()
	m.failItem("shop-mail", "failed")
	m.do("POST", "/queues/shop-mail/items", "taken")
	m.do("POST", "/queues/shop-mail/receive?ttl=1h", "")
	m.do("POST", "/queues/shop-mail/items", "waiting")
	m.do("POST", "/once/shop-backup?every=1h&ttl=1h", "")
	m.queueUp("locks", "shop-import", "a", "b")
	m.queueUp("elections", "shop-cron", "a", "b")
	m.do("PUT", "/nodes/queues/shop-closed?acl=user:shop:r&acl=user:guest:r", "")
	m.set("/queues/shop-closed/items", "")
	m.set("/queues/shop-closed/failed", "")
	for _, name := range []string{"shop", "guest"} {
		(&member{t: t, url: m.url, token: tokens[name]}).session(name)
	}

	actions := map[string]string{
		"queues/shop-mail":       "Retry all… Retry… Drop… Push… Fail… Cancel…",
		"jobs/shop-backup":       "Stop…",
		"locks/shop-import":      "Break…",
		"elections/shop-cron":    "Make leader…",
		"tree//queues/shop-mail": "New child… Delete… Upload…",
		"tree//queues/shop-new":  "Create… Upload…",
	}
	for _, name := range []string{"shop", "guest"} {
		p := m.open("")
		p.signIn(tokens[name])
		for screen, want := range actions {
			p.visit(screen)
			p.see(".details h2, h1 b", op.Base("/"+screen))
			if name == "guest" {
				p.see("a", "You may only read")
				p.gone("#edit", "")
				p.screenshot("read-only-" + strings.Split(screen, "/")[0])
				want = ""
			}
			p.until(offered + " === " + quote(want))
		}

		p.visit("queues/shop-closed")
		p.see(".details a", "You may only read")
		p.visit("sessions")
		p.see(".details", "Only an administrator may end it")
		p.gone("button", "End…")
		p.inspectBoth("read-only-session")
	}
}

// TestActionsWithSomeRights: a screen offers each action that the member may accept.
func TestActionsWithSomeRights(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	tokens := m.addTeam()
	for _, name := range []string{"items", "failed", "acl"} {
		m.failItem(name, "failed")
		m.do("POST", "/queues/"+name+"/items", "waiting")
	}
	m.do("POST", "/once/backup?every=1h&ttl=1h", "")
	m.queueUp("locks", "rd", "a")
	m.queueUp("locks", "rdw", "a")
	m.createMany(0, 1, `"path":"/locks/rcd/lock-%010d"`) // like a ZooKeeper client's, it has no record
	m.queueUp("elections", "rd", "a", "b")
	m.queueUp("elections", "rdw", "a", "b")
	m.do("PUT", "/nodes/app?acl=user:shop:r", "")
	m.set("/app/a", "1")

	acl := func(perms string) string { return `{"acl":[{"scheme":"user","id":"shop","perms":"` + perms + `"}]}` }
	m.do("PUT", "/nodes/queues/acl?acl", acl("r"))
	m.do("PUT", "/nodes/queues/acl/items?acl", acl("cdrw"))
	for path, perms := range map[string]string{
		"queues/items": "r", "queues/items/items": "cdrw", "queues/failed": "r", "queues/failed/failed": "cdrw", "queues/acl": "cdrw",
		"once/backup": "r", "once/backup/run": "rd", "app": "rw", "new": "r", "new/below": "cdrw",
		"locks/rd": "rd", "locks/rdw": "rdw", "locks/rcd": "rcd", "elections/rd": "rd", "elections/rdw": "rdw",
	} {
		m.do("PUT", "/rules/"+path, acl(perms))
	}

	p := m.open("")
	p.signIn(tokens["shop"])
	for screen, want := range map[string]string{
		"queues/items": "Push… Cancel…", "queues/failed": "Drop…", "queues/acl": "Push… Cancel…", "jobs/backup": "Stop…",
		"locks/rd": "", "locks/rdw": "Break…", "locks/rcd": "Break…", "elections/rd": "", "elections/rdw": "Make leader…",
		"tree//app": "Upload…", "tree//new": "Upload…",
	} {
		p.visit(screen)
		p.see(".details h2, h1 b", op.Base("/"+screen))
		if want == "" {
			p.see("a", "You may only read")
		}
		p.until(offered + " === " + quote(want))
	}

	m.token = tokens["shop"]
	m.do("POST", "/queues/items/items", "")
	m.do("POST", "/queues/acl/items", "")
	m.do("DELETE", "/nodes/once/backup/run", "")
	m.do("DELETE", "/locks/rdw?force", "")
	m.do("DELETE", "/locks/rcd?force", "")
	m.do("POST", "/elections/rdw/transfer?to=b", "")
}

// TestCommandsWrapAtSpaces: only a word that is longer than a line is broken, and a copy is exact.
func TestCommandsWrapAtSpaces(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.failItem("shop-mail-of-the-day", "a")
	p := m.open("")
	p.advice("shop-mail-of-the-day", "--endpoints")

	for width := int64(400); width <= 1440; width += 40 {
		p.resize(width, 900)
		p.until(`(code => {
			const texts = document.createTreeWalker(code, NodeFilter.SHOW_TEXT), range = new Range()
			for (let text; (text = texts.nextNode());) for (const word of text.data.matchAll(/\S+/g)) {
				range.setStart(text, word.index)
				range.setEnd(text, word.index + word[0].length)
				if (range.getClientRects().length > 1) return false
			}
			getSelection().selectAllChildren(code)
			return getSelection().toString() === code.textContent
		})(document.querySelector('.brief code'))`)
	}

	m.failItem(strings.Repeat("long", 40), "a")
	p.advice("longlong", "longlong")
	p.until(`[...document.querySelectorAll('.brief code')].every(e => e.scrollWidth <= e.clientWidth)`)
	p.inspectBoth("wrapped")
}

// TestLimitsAreNamed: a screen says what it leaves out.
func TestLimitsAreNamed(t *testing.T) {
	t.Parallel()
	m := startLate(t, 6*time.Minute)
	m.createMany(0, 2600, `"path":"/once/job-%05d"`)

	p := m.open("")
	p.see(".finding", "Not all jobs were checked")
	p.see(".verdict", "Not all jobs were checked")
	p.inspectBoth("unchecked")

	p.visit("elections")
	p.see(".note", "outside /elections aren’t listed")
	p.visit("locks")
	p.see(".note", "outside /locks aren’t listed")
	p.inspectBoth("no-locks")

	m.queueUp("locks", "nightly", "a", "b")
	p.see(".finding", "Lock nightly has 1 waiting")
	p.see("nav [href='#locks'] .warn", "1")
}
