package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/coord-kv/coord/coord/coordtest"
)

func (p *page) visit(fragment string) {
	p.t.Helper()
	eval[string](p, "location.hash = "+quote(fragment))
}

func (p *page) confirm(button string) {
	p.t.Helper()
	p.click("dialog .tools button", button)
	p.gone("dialog", "")
}

// announces performs an action and waits for its message. That is shown for only a few seconds, which a busy machine can miss.
func (p *page) announces(text string, action func()) {
	p.t.Helper()
	eval[bool](p, `(toast => {
		const all = window.announced = []
		new MutationObserver(() => all.push(toast.textContent)).observe(toast, {subtree: true, childList: true, characterData: true})
		return true
	})(document.querySelector('.toast'))`)
	action()
	p.until("announced.some(text => text.includes(" + quote(text) + "))")
}

// advice opens a warning, and waits for its command.
func (p *page) advice(warning, command string) {
	p.t.Helper()
	p.until("(e => e && !e.click())(" + element(".brief", warning) + "?.querySelector('[aria-expanded=false]'))")
	p.see(".brief.open code", command)
}

// hold keeps the next request with this text or a binary body from the socket, until the page calls
// release().
func (p *page) hold(text string) {
	p.t.Helper()
	eval[bool](p, `(send => {
		window.release = null
		window.unheld = send
		WebSocket.prototype.send = function (message) {
			if (typeof message === 'string' && !message.includes(`+quote(text)+`)) return send.call(this, message)
			WebSocket.prototype.send = send
			window.socket = this
			window.release = () => !this.send(message)
		}
		return true
	})(WebSocket.prototype.send)`)
}

// compare chooses a file for an upload. content is an expression.
func (p *page) compare(content string) {
	p.t.Helper()
	p.until(`(e => {
		const chosen = new DataTransfer()
		chosen.items.add(new File([` + content + `], 'shop.yaml'))
		e.files = chosen.files
		return e.dispatchEvent(new Event('input', {bubbles: true}))
	})(document.querySelector('[type=file]'))`)
	p.click("button", "Compare")
}

func (p *page) inspect(name string) {
	p.t.Helper()
	p.accessible()
	p.screenshot(name)
}

func TestScreens(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	p := open(t, m.url)
	p.see(".verdict", "Healthy")
	p.click("nav a", "Locks")
	p.see(".empty", "coord lock nightly")
	p.gone("nav a", "lab")
	p.inspect("empty")
	p.visit("events")
	p.see(".empty", "No event yet")
	m.fill()
	for _, s := range [][3]string{
		{"events", "tr:has(time)", "/config/shop/banner"},
		{"cluster", ".finding", "thumbnails has 2 failed items."},
		{"tree//shop/checkout/rollout", ".code", `"merchant": 9007199254740993`},
		{"locks", ".details li:nth-child(3)", "cron-1c"},
		{"elections", ".details .timeline .current", "scheduler-1"},
		{"sessions", ".details li", "Holds locknightly-backup"},
		{"services", ".details li:first-child", "disk full"},
		{"queues", "[aria-label=Failed]", "couldn't resize broken.png"},
		{"config", "td", "bob"},
		{"access", "td", "The cluster has no rules."},
	} {
		name, _, _ := strings.Cut(s[0], "/")
		p.resize(1440, 900)
		p.theme("light")
		p.visit(s[0])
		p.see(s[1], s[2])
		p.inspect(name)
		p.resize(400, 900)
		p.click("[aria-label*=theme]", "")
		p.see("[data-theme=dark] "+s[1], s[2])
		p.inspect(name + "-400")
	}
}

func TestLoadCountsLeases(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.session("web")
	m.do("POST", "/leases", `{"ttl":"1h"}`)
	m.open("cluster").see(".figures div", "Sessions and leases2peak 2")
}

func TestRecipeActions(t *testing.T) {
	t.Parallel()
	m := startMember(t).fill()
	p := m.open("locks")
	p.resize(400, 900)
	p.click("button", "Break…")
	p.fill("dialog input", "nightly")
	p.see("button:disabled", "Break the lock")
	p.fill("dialog input", "nightly-backup")
	p.inspect("break-400")
	p.confirm("Break the lock")
	p.see(".holder", "cron-9a")
	p.see("[aria-label='Earlier holders']", "broken by 127.0.0.1")

	m.do("DELETE", "/locks/nightly-backup?force", "")
	p.see(".holder", "admin-laptop")
	p.click(".holder a", "s-")
	p.click("button", "End…")
	p.fill("dialog input", strings.TrimPrefix(eval[string](p, "location.hash"), "#sessions/"))
	p.confirm("End the session")
	p.visit("locks/nightly-backup")
	p.see(".holder", "cron-1c")

	leader := m.session("first")
	m.do("POST", "/elections/cron?candidate=cron-1", "", leader...)
	m.queueUp("elections", "cron", "cron-2", "cron-3")
	p.visit("elections/cron")
	p.click("li:nth-child(2) button", "Make leader…")
	p.confirm("Transfer")
	m.do("DELETE", "/elections/cron", "", leader...)
	p.see(".holder", "cron-3")
	p.see(".timeline[aria-label$='cron-1, cron-3']", "")
	p.see("[aria-label='Earlier terms']", "transferred by 127.0.0.1")
	p.screenshot("terms")

	p.visit("queues/thumbnails")
	p.see("[aria-label=Waiting] li", "clean the cachedue in ")
	p.click("button", "Retry…")
	p.confirm("Retry")
	p.see("[aria-label=Waiting]", "broken.png")
	p.click("button", "Drop…")
	p.confirm("Drop")
	p.gone("li", "huge.png")
	p.click("li:has(.tag) button", "Cancel…")
	p.confirm("Delete the item")
	p.gone("li", "clean the cache")
	p.click("button", "Push…")
	p.fill("dialog textarea", "resize dog.png")
	p.confirm("Push")
	p.see("[aria-label=Waiting]", "dog.png")

	for range 50 {
		m.session("idle")
	}
	p.visit("sessions")
	p.click("button", "Next")
	p.see(".pager", "51–")
	p.fill("[type=search]", "SETTLER")
	p.see("tbody tr:only-child", "settler-04")

	ann, bob := m.session("ann"), m.session("bob")
	m.hold("/locks/a?owner=ann", ann)
	m.hold("/locks/b?owner=bob", bob)
	m.hold("/locks/b?owner=ann", ann)
	m.hold("/locks/a?owner=bob", bob)
	p.visit("cluster")
	p.advice("Deadlock: ann waits for b. bob waits for a.", "coord locks break --token")
	p.see("nav [href='#locks'] .bad", "2")

	// The node of a service goes with its last instance.
	p.gone("nav [href='#services'] .flag", "")
	m.do("DELETE", "/services/checkout/instances/checkout-1", "")
	p.see(".finding", "checkout lost its last instance")
	p.see(".verdict", "Needs attention: 2 locks, 1 service")
	p.inspect("attention-400")
	p.click("nav [href='#services'] .bad", "1")
	p.see("tr", "checkoutNo instance")
	p.visit("cluster")
	p.advice("checkout lost", "coord services ls")
	p.click(".open button", "Dismiss")
	p.gone("nav [href='#services'] .flag", "")
}

// A browser ignores a length without a unit, and nothing else would fail.
func TestStylesHaveUnits(t *testing.T) {
	t.Parallel()
	m := startMember(t).fill()
	m.open("tree//shop/checkout/rollout").until(element("[role=treeitem]", "rollout") + "?.style.paddingLeft === '50px'")
	m.open("sessions").until(element("th", "Session") + "?.style.width === '112px'")
}

func TestTree(t *testing.T) {
	t.Parallel()
	m := startMember(t).fill()
	p := m.open("tree//shop/checkout/rollout")
	p.click("button", "YAML")
	p.until("document.querySelector('.code').innerText === " +
		quote("percent: 20\nregions:\n  - eu-central-1\n  - \"no\"\nmerchant: 9007199254740993\nsteps:\n  - at: 5\n    tags: []"))
	p.click("button", "Hex")
	p.see(".code", "000000  7b 22 70")

	p.click("[role=treeitem]", "motd")
	p.see(".code", "open all night")
	eval[bool](p, `HTMLAnchorElement.prototype.click = () => {}; URL.createObjectURL = b => b.text().then(t => window.saved = t); true`)
	p.click("button", "Download")
	p.until("saved === 'open all night'")
	p.click("button", "Edit")
	p.fill(".editor", "hello\nmine is at 9")
	m.set("/shop/motd", "hello\ntheirs is at 10")
	p.click("[role=treeitem]", "rollout") // the draft and its version outlast this
	p.see(".code", "percent")
	p.click("[role=treeitem]", "motd")
	p.click("button", "Save if still version 0")
	p.until(`[...document.querySelectorAll('[aria-label="Your save"] mark')].map(e => e.textContent).join() === 'theirs,10,mine,9'`)
	p.inspect("conflict")
	m.wantData("/shop/motd", "hello\ntheirs is at 10")
	p.announces("Saved as version 2", func() { p.click("button", "Replace version 1") })
	m.wantData("/shop/motd", "hello\nmine is at 9")

	big := strings.Repeat(strings.Repeat("x", 255)+"\n", 4096)[1:]
	for name, c := range map[string]struct{ data, keys, want string }{
		"crlf": {"\ufeffa\r\nb", "c", "\ufeffa\r\nbc"}, "binary": {"\xff\x00", "7f", "\xff\x00\x7f"}, "mebibyte": {big, "!", big + "!"},
	} {
		m.set("/"+name, c.data)
		p.click("[role=treeitem]", name)
		p.see("h1", name)
		p.click("button", "Edit")
		p.see(".editor:focus", "")
		p.press(c.keys)
		p.click("button", "Save")
		p.gone(".editor", "")
		m.wantData("/"+name, c.want)
	}

	for stored, want := range map[string]string{`{"a":[1.0],"b":"x"}`: `{"a":[2.50],"b":"$&, y"}`, `{"a": [1.0], "b": "x"}` + "\n": `{"a": [2.50], "b": "$&, y"}` + "\n"} {
		path := fmt.Sprint("/json", len(stored))
		m.set(path, stored)
		p.visit("tree/" + path)
		p.see("h1", path)
		p.click("button", "Edit")
		p.until("document.querySelector('.editor').value === " + quote("{\n  \"a\": [\n    1.0\n  ],\n  \"b\": \"x\"\n}"))
		p.fill(".editor", "{\n  \"a\": [\n    2.50\n  ],\n  \"b\": \"$&, y\"\n}")
		p.click("button", "Save")
		p.gone(".editor", "")
		m.wantData(path, want)
	}

	m.createMany(0, 250, `"path":"/workers/w-%03d"`)
	p.click("[role=treeitem]", "workers")
	p.click("[role=treeitem]", "Next 100")
	p.see("[role=treeitem]", "w-100")
	p.gone("[role=treeitem]", "w-099")
	p.click("button", "New child…")
	p.fill("dialog input", "zoe")
	p.fill("dialog textarea", "new")
	p.confirm("Create")
	p.see("[aria-selected=true]", "zoe")
	m.wantData("/workers/zoe", "new")
	p.click("h1 a", "workers")
	p.see("h1 b", "workers")
	for n := 0; n < 12_000; n += 4000 { // too much for one request, also below the top
		m.createMany(n, 4000, `"path":"/workers/zoe/job-%05d"`)
	}
	m.do("POST", "/locks/%2Fworkers%2Fzoe?ttl=5m", "")
	p.click("button", "Delete…")
	p.see("dialog", "This deletes 12,253 nodes")
	p.see("dialog .warn", "1 ephemeral node of 1 live session")
	p.inspect("delete-subtree")
	p.fill("dialog input", "workers")
	p.announces("12,253 nodes deleted", func() { p.confirm("Delete") })
	p.gone("[role=treeitem]", "workers")

	p.fill("#search", "ROLL")
	p.click("[role=option]", "/shop/checkout/rollout")
	p.see("h1 b", "rollout")
}

// TestFiles: a subtree is downloaded, and uploaded at another path.
func TestFiles(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/shop/motd", "<b>open</b>")
	m.set("/shop/logo", "\xff\x00")
	m.set("/copy/old", "")
	p := m.open("tree//shop")
	eval[bool](p, `HTMLAnchorElement.prototype.click = () => {}; URL.createObjectURL = b => b.text().then(t => window.saved = t); true`)
	p.click("button", "YAML")
	p.until("saved.includes('motd')")
	p.click("[role=treeitem]", "copy")
	p.see("h1 b", "copy")
	p.click("button", "Upload…")
	p.click("[name=prune]", "")
	p.compare(quote("a: {}\nb: {colour: red}"))
	p.see("dialog .finding", "line 2")
	p.inspect("upload")
	p.compare("saved")
	p.see("dialog ins", "<b>open</b>")
	p.see("dialog del", "/copy/old")
	p.inspect("upload-difference")
	p.fill("dialog input", "copy")
	p.confirm("Apply")
	p.gone("[role=treeitem]", "old")
	m.wantData("/copy/logo", "\xff\x00")

	m.set("/copy/a", strings.Repeat("a", 600<<10))
	m.set("/copy/b", strings.Repeat("b", 600<<10))
	p.click("button", "YAML")
	p.see("[role=alert] .warn", "coord import")
	p.inspect("large-download")
}

// TestHistory: a wrong value is undone, and a subtree that was deleted node by node comes back.
func TestHistory(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/shop/motd", "Welcome\n<b>open</b>\nsince 1999")
	m.set("/shop/motd", "Welcome\nclosed\nsince 1999")
	m.set("/shop/prices/tea", "3")
	p := m.open("tree//shop/motd")
	p.click("button", "Show versions")
	p.see("[aria-label=Versions] del", "<b>open</b>")
	p.inspect("versions")
	p.click("button", "Undo…")
	p.confirm("Restore")
	m.wantData("/shop/motd", "Welcome\n<b>open</b>\nsince 1999")

	for _, path := range []string{"/shop/prices/tea", "/shop/prices", "/shop/motd", "/shop"} {
		m.do("DELETE", "/nodes"+path, "")
	}
	p.visit("tree//shop")
	p.see("[aria-label=Versions] li", "4 nodes")
	p.see("[aria-label=Versions] .note", "by ip:")
	p.gone("[aria-label=Deletions] li", "/shop")
	p.inspect("deleted")
	p.visit("tree//")
	p.click("button", "Show versions")
	p.see("[aria-label=Deletions] li", "4 nodes")
	p.inspect("deletions")
	p.visit("tree//shop")
	p.click("[aria-label=Versions] button", "Undo…")
	p.see("dialog ins", "/shop/prices/tea")
	p.inspect("undo")
	p.confirm("Restore")
	m.wantData("/shop/prices/tea", "3")

	// An earlier deletion may be a part of the mistake, and a later write stays.
	m.do("DELETE", "/nodes/shop/prices/tea", "")
	m.do("DELETE", "/nodes/shop?recursive", "")
	m.set("/shop/opened", "today")
	p.visit("tree//")
	p.click("button", "Show versions")
	p.see("[aria-label=Deletions] li", "It is unsure where this deletion begins")
	p.inspect("candidates")
	p.click("[aria-label=Deletions] button", "Undo…")
	p.see("dialog ins", "/shop/motd")
	p.gone("dialog ins", "/shop/prices/tea")
	p.confirm("Restore")
	m.wantData("/shop/motd", "Welcome\n<b>open</b>\nsince 1999")
	m.wantData("/shop/opened", "today")
}

// TestValuesMakeVersions: the tree changes the values of a configuration by commits, and other nodes below /config plainly.
func TestValuesMakeVersions(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.do("PUT", "/config/shop", `{"values":{"limit":"10","currency":"EUR"}}`)
	m.set("/config/topics/orders", "plain")
	p := m.open("tree//config/shop/limit")
	p.click("button", "Edit")
	p.fill(".editor", "20")
	p.fill("[name=comment]", "for the sale")
	m.do("PUT", "/config/shop?merge", `{"values":{"limit":"15"}}`)
	p.click("button", "Save as a new version")
	p.see("[aria-label='Their changes'] ins", "15")
	m.do("PUT", "/config/shop?merge", `{"values":{"currency":"USD"}}`) // another key is no conflict
	p.announces("Saved as version 4 of shop", func() { p.click("button", "Replace their value") })
	p.see(".code", "20")
	p.click("button", "Delete…")
	p.fill("dialog [name=retyped]", "limit")
	p.confirm("Delete")
	p.see("h1 b", "shop")
	p.click("button", "New child…")
	p.fill("dialog input", "currency")
	p.click("dialog button", "Create")
	p.see("dialog .finding", "node_exists")
	p.fill("dialog input", "motd")
	p.confirm("Create")
	p.click("a", "configuration of shop")
	p.click("a", "History")
	p.see("li:first-child", "Version 6")
	p.see("li:nth-child(3)", "for the sale")
	m.wantData("/config/shop/currency", "USD")

	p.visit("tree//config/topics/orders")
	p.click("button", "Edit")
	p.click("button", "Save if still version 0")
	p.gone(".editor", "")
	m.wantData("/config/topics", "")
}

func TestKeyboard(t *testing.T) {
	t.Parallel()
	m := startMember(t).fill()
	p := m.open("")
	activate := func(button string) {
		t.Helper()
		p.see("button:enabled", button)
		for n := 0; !eval[bool](p, "!!"+element("button:focus", button)); n++ {
			p.press(kb.Tab)
			if n > 50 {
				t.Fatalf("Tab doesn't reach %s", button)
			}
		}
		p.press(kb.Enter)
	}
	p.see(".verdict", "Needs attention: 1 queue")
	p.press("gt")
	p.see("[role=treeitem]", "shop")
	p.press(kb.End + kb.ArrowUp + kb.ArrowRight)
	p.see("[role=treeitem]", "motd")
	p.press(kb.ArrowRight + kb.ArrowLeft)
	p.see("h1 b", "shop")
	p.press(kb.ArrowDown + kb.ArrowDown)
	p.see(".code", "open all night")
	activate("Edit")
	p.press(" /gl")
	activate("Save")
	p.see("button:focus", "Edit")
	m.wantData("/shop/motd", "open all night /gl")

	p.press("/" + kb.Backspace + "IMPORT") // chromedp types the slash although the page has prevented that
	p.see("[role=option]", "import-3")
	p.inspect("search")
	p.press(kb.Enter)
	p.see(".holder", "import-2")
	activate("As command")
	p.see("dialog code", "/v1/locks/catalog-import")
	p.inspect("commands")
	p.press(kb.Escape)
	activate("Break…")
	p.press("catalog-import")
	activate("Break the lock")
	p.see(".holder", "import-3")
}

func TestMemberFails(t *testing.T) {
	t.Parallel()
	c := coordtest.Start(t, 3)
	own := (c.Leader() + 1) % 3
	m := (&member{t: t, url: c.Endpoints()[(own+2)%3]}).fill()
	p := open(t, c.Endpoints()[own]+"/ui/#events//app")
	p.see(".empty", "No event yet")
	m.set("/app", "before")
	p.see("td", "before")
	p.click("button", "Pause")
	m.set("/app/a", "paused")
	p.see(".note", "Paused at")
	p.gone("td", "paused")
	p.click("button", "Resume")
	p.see("td", "paused")

	members := open(t, c.Endpoints()[own])
	members.see("td", "Nothing stops")
	c.Kill(own)
	members.see("td", "Unknown: this data may be old")
	members.gone("td", "Nothing stops")
	p.see(".old", "reconnecting. Put the client address of n")
	p.see(".verdict", "Unknown")
	p.inspect("old")
	m.set("/app/b", "meanwhile")
	c.Restart(own)
	p.see("td", "meanwhile")
	p.see(".note", "3 events")
	p.gone(".old", "")
	p.fill("[type=search]", "app/A")
	p.see(".note", "1 event ")

	c.Kill((own + 1) % 3)
	p.visit("cluster")
	p.see(".verdict", "Degraded")
	p.advice("is unreachable", "coord members replace")
	p.see(".brief.open", "no stream to peer")
	p.until("[...document.querySelectorAll('.brief')].filter(e => /unreachable|no stream/.test(e.textContent)).length === 1")
	p.see("td", "Writes stop.")
	p.see("td", "Down for ")
	p.until(`[...document.querySelectorAll('[data-title="Free disk"]')].filter(e => e.textContent === 'In memory').length === 2`)
	p.until(`[...document.querySelectorAll('[data-title="Entries behind"]')].filter(e => e.textContent === '0').length === 2`)
	p.inspect("degraded")

	c.Kill((own + 2) % 3)
	p.see(".verdict", "No quorum")
	p.see(".old", "can’t reach a majority")
	p.see(".brief code", "coord restore --help")
	p.visit("locks")
	p.see("button:disabled", "Break…")
	p.screenshot("no-quorum")
	open(t, c.Endpoints()[own]).see("header", "Age unknown")
}

func TestWithCommand(t *testing.T) {
	t.Parallel()
	bin := buildCoord(t)
	t.Run("lines", func(t *testing.T) { testCommandLines(t, bin) })
	t.Run("machines", func(t *testing.T) {
		c := startMachines(t, bin)
		testOverTLS(c)
		testAdvisedCommands(c)
	})
	t.Run("access", func(t *testing.T) { testAccess(startDev(t, bin)) })
	t.Run("reader", func(t *testing.T) { testConfigReader(startDev(t, bin)) })
	t.Run("names", func(t *testing.T) { testOddNames(behindProxy(startDev(t, bin)), bin) })
}

// behindProxy serves a member below a path, and nothing outside of it.
func behindProxy(m *member) *member {
	target, _ := url.Parse(m.url)
	proxy := httptest.NewServer(http.StripPrefix("/tools/coord", httputil.NewSingleHostReverseProxy(target)))
	m.t.Cleanup(proxy.Close)
	return &member{t: m.t, url: proxy.URL + "/tools/coord"}
}

func testAccess(m *member) {
	m.set("/shop/motd", "welcome")
	m.set("/secret", "classified")
	tokens := map[string]string{}
	for _, name := range []string{"ops", "ann"} {
		m.do("PUT", "/accounts/"+name, "")
		tokens[name] = field(m.do("PUT", "/accounts/"+name+"/tokens/a", ""), "token")
	}
	m.do("PUT", "/rules/", `{"acl":[{"scheme":"user","id":"ops","perms":"cdrwa"}]}`)
	m.token = tokens["ops"]
	m.do("PUT", "/rules/shop", `{"acl":[{"scheme":"user","id":"ann","perms":"r"}]}`)
	m.do("PUT", "/rules/queues/ann-?prefix", `{"acl":[{"scheme":"user","id":"ann","perms":"cdrw"}]}`)
	m.do("POST", "/queues/ann-jobs/items", "a")
	m.do("POST", "/queues/bob-jobs/items", "b")
	m.do("PUT", "/rules/teams/blue/jobs", `{"acl":[{"scheme":"user","id":"ann","perms":"cdrwa"}]}`)

	p := m.open("tree//secret")
	signIn := func(token string) {
		p.fill("[type=password]", token)
		p.click("button", "Sign in")
	}
	p.click(".finding a", "Sign in")
	signIn("coord-" + strings.Repeat("x", 43))
	p.see("[role=alert]", "token is not valid")
	signIn("ops:guessed")
	p.see(".user", "ops (not verified)")
	p.see(".note", "Nothing was verified")
	p.click("button", "Sign out")
	signIn(tokens["ops"])
	p.see(".code", "classified") // signing in returns to the refused screen
	p.visit("access")
	p.see("h2", "The rule of / applies")
	p.click("button", "Sign out")
	signIn(" " + tokens["ann"] + " ")
	p.see(".user", "ann")
	p.visit("tree//secret")
	p.see(".finding", "denied")
	p.inspect("refused")
	p.click("a", "Why was I refused?")
	p.see("tr", "ReadRefusedThe nearest rule")
	p.inspect("rights")

	// The root is closed to ann, and leads to what she may use.
	p.visit("tree")
	p.see(".places", "/shopRead/teams/blue/jobsEverything")
	p.see("[role=treeitem]", "jobs")
	p.gone("[role=treeitem]", "permitted")
	p.click(".places a", "/queues/ann-…")
	p.see("[role=treeitem]", "ann-jobs")
	p.gone("[role=treeitem]", "bob-jobs")
	p.inspect("places")
	p.visit("events")
	p.see("p", "You may not watch this path")
	p.screenshot("places-events")
	p.click(".places a", "/shop")
	p.see(".empty", "No event yet")
	p.visit("tree")
	p.see("p", "You may not read this node")
	p.click(".places a", "/teams/blue/jobs")
	p.click("button", "Create…")
	p.confirm("Create")
	p.see(".empty", "This node has no data")
	p.click("[role=treeitem]", "shop")
	p.click("[role=treeitem]", "motd")
	p.see(".code", "welcome")
	p.see("a", "You may only read")
	p.gone("button", "Edit")
	p.visit("tree//teams/blue/jobs")
	p.click("button", "Edit")
	m.do("PUT", "/rules/teams/blue/jobs", `{"acl":[{"scheme":"user","id":"ann","perms":"r"}]}`)
	p.click("button", "Save")
	p.see(".finding", "denied")
	m.do("PUT", "/rules/public", `{"acl":[{"scheme":"world","id":"anyone","perms":"r"}]}`)
	m.do("DELETE", "/accounts/ann/tokens/a", "")
	p.see(".user", "Sign in")
	p.gone(".editor, .code", "")

	// The paths stay if the next user has the same ones.
	p.visit("access")
	p.see(".places div:only-child > dt", "/public")
	signIn("bob:guessed")
	p.see(".user", "bob")
	p.see(".places", "/public")
}

// testOddNames: names stay text on the page, and one argument in the commands, which a shell runs here.
// They work only if they have the path of a proxy.
func testOddNames(m *member, bin string) {
	const name = `-<img src=x onerror=alert(1)> it's "$(echo x)" ?#%41 שלום`
	m.set("/"+name, "<b>"+name)
	m.queueUp("locks", name, name, name+"2")
	m.queueUp("elections", name, name, name+"2")
	m.failItem(name, name)
	m.do("POST", "/queues/"+url.PathEscape(name)+"/items", name)
	m.do("POST", "/queues/"+url.PathEscape(name)+"/receive", "", m.session(name)...)
	m.do("POST", "/once/"+url.PathEscape(name)+"?every=1h&ttl=1h&owner="+url.QueryEscape(name), "")
	m.do("PUT", "/services/web/instances/a", `{"address":"::1","port":1,"ttl":"1h","status":"warning","reason":`+quote(name)+`}`)
	m.do("PUT", "/config/app", `{"values":{"k":"1"}}`)
	m.do("PUT", "/config/app", `{"values":{"k":`+quote(name)+`},"author":`+quote(name)+`}`)
	p := open(m.t, m.url+"/")
	var snippets []string
	for _, screen := range []string{"tree//" + url.PathEscape(name), "locks", "elections", "sessions", "services", "queues", "jobs", "config/app/history"} {
		p.visit(screen)
		id, _, _ := strings.Cut(screen, "/")
		p.see("nav [aria-current][href='#"+id+"']", "")
		p.see(".code, .details li, .holder, .versions ins", name)
		p.until("!document.querySelector('main img, .code b')")
		p.screenshot("odd-" + id)
		p.click("button", "As command")
		for _, language := range []string{"curl", "coord"} {
			p.click("dialog button", language)
			p.see("dialog code", language+" ")
			var all string
			for _, line := range eval[[]string](p, `[...document.querySelectorAll('dialog section')]
				.filter(s => /^(Show|List|Push|Roll)|coord create/.test(s.textContent)).map(s => s.querySelector('code').textContent)`) {
				cmd := exec.Command("sh", "-c", strings.Replace(line, "curl ", "curl -fsS ", 1))
				cmd.Dir, cmd.Env = bin, []string{"HOME=" + bin, "PATH=" + bin + string(filepath.ListSeparator) + os.Getenv("PATH")}
				out, err := cmd.CombinedOutput()
				all += string(out)
				if err != nil {
					m.t.Errorf("%s: %v: %s", line, err, out)
				}
			}
			if !strings.Contains(all, "onerror") {
				m.t.Errorf("%s, %s: the output lacks the name: %s", id, language, all)
			}
		}
		p.click("dialog button", "Go")
		p.see("dialog code", "ctx")
		snippets = append(snippets, eval[[]string](p, `[...document.querySelectorAll('dialog code')].map(e => e.textContent)`)...)
	}
	p.visit("tree//config/app/k")
	p.see(".belongs", "")
	p.click("button", "As command")
	p.see("dialog code", "config.Set")
	checkGo(m.t, append(snippets, eval[[]string](p, `[...document.querySelectorAll('dialog code')].map(e => e.textContent)`)...))

	lock := exec.Command(filepath.Join(bin, "coord"), "lock", "by-websocket", "-e", m.url, "--", "true")
	lock.Env = []string{"HOME=" + bin, "PATH=" + os.Getenv("PATH")}
	if out, err := lock.CombinedOutput(); err != nil {
		m.t.Errorf("%v: %s", err, out)
	}
}

// checkGo reports all compile errors of the snippets, except unused variables.
func checkGo(t *testing.T, snippets []string) {
	source := "package snippets\nimport \"context\"\n"
	for name := range strings.FieldsSeq("api/spec coord coord/config coord/discovery coord/election coord/lock coord/queue") {
		source += "import " + quote("github.com/coord-kv/coord/"+name) + "\n"
	}
	source += "var (ctx context.Context; client *coord.Client; node *coord.Node; data []byte; current config.Config; err error)\n"
	for _, s := range snippets {
		source += "func _() {" + s + "}\n"
	}
	file := filepath.Join(t.TempDir(), "snippets.go")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	out, _ := exec.Command("go", "build", "-C", "../..", "-gcflags=-e", file).CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "#") && !strings.Contains(line, "declared and not used") {
			t.Error(line)
		}
	}
}

func TestQuotaOfNode(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/shop/a", strings.Repeat("x", 995))
	m.do("PUT", "/nodes/shop?quota", `{"soft_count":150,"hard_count":200,"hard_bytes":1000}`)

	p := m.open("tree//shop")
	p.see(".facts", "full")
	p.see(".facts", "2 of 200")
	p.inspect("quota")
}

// TestQuotaOfPrefix: the first screen names the largest queue, whose page shows the quota.
func TestQuotaOfPrefix(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.do("POST", "/queues/shop-a/items", "x")
	m.do("POST", "/queues/shop-jobs/items", strings.Repeat("x", 5000))
	m.do("PUT", "/prefix-quotas/queues/shop-", `{"hard_count":200,"hard_bytes":5000}`)

	p := m.open("")
	p.see("main", "Queue shop-jobs is the largest with the prefix /queues/shop-")
	p.inspect("prefix-warning")

	for name, route := range map[string]string{"queue": "queues/shop-a", "node": "tree//queues/shop-a"} {
		p = m.open(route)
		p.see("main", "Quota of the prefix /queues/shop-")
		p.see("main", "8 of 200")
		p.inspect("prefix-" + name)
	}
}
