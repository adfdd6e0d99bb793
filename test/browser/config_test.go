package browser

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

const longURL = "jdbc:postgresql://orders-primary.eu-central-1.internal.example.com:5432/orders?sslmode=verify-full&pool="

// commit changes values of the application shop.
func (m *member) commit(values map[string]string) {
	m.t.Helper()
	body, _ := json.Marshal(map[string]any{"values": values, "author": "bob"})
	m.do("PUT", "/config/shop?merge", string(body))
}

func (m *member) wantConfig(version int, comment string, values map[string]string) {
	m.t.Helper()
	var got struct {
		Version int
		Comment string
		Values  map[string]string
	}
	json.Unmarshal([]byte(m.do("GET", "/config/shop", "")), &got)
	if got.Version != version || got.Comment != comment || len(got.Values) != len(values) {
		m.t.Fatalf("shop has version %d (%q) with %d keys, want %d (%q) with %d",
			got.Version, got.Comment, len(got.Values), version, comment, len(values))
	}
	for key, want := range values {
		if value, ok := got.Values[key]; !ok || value != want {
			m.t.Errorf("%s is %.100q, want %.100q", key, value, want)
		}
	}
}

// row returns the selector of a key's row.
func row(key string) string { return "[data-key=" + quote(key) + "]" }

func (p *page) edit(key, text string) {
	p.t.Helper()
	p.click(row(key)+" button", "Edit")
	p.fill(row(key)+" textarea", text)
}

func (p *page) add(key, text string) {
	p.t.Helper()
	p.fill("[name=key]", key)
	p.enter(kb.ModifierNone)
	p.fill(row(key)+" textarea:focus", text)
}

// marks waits until exactly these parts are marked in an element.
func (p *page) marks(selector string, parts ...string) {
	p.t.Helper()
	p.until(fmt.Sprintf("[...document.querySelectorAll(%s)].map(e => e.textContent).join() === %s",
		quote(selector+" mark"), quote(strings.Join(parts, ","))))
}

// routes returns a value with n lines.
func routes(n int) string {
	lines := make([]string, n)
	for i := range lines {
		lines[i] = fmt.Sprintf("route /api/r%d to backend-%d", i+1, i%7)
	}
	return strings.Join(lines, "\n")
}

func TestConfigEdit(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	values := map[string]string{
		"db.url": longURL + "10", "routes": routes(200), "banner": "<b>Sale</b>", "100%": "", "hosts[0]": "a",
		"crlf": "a\r\nb", "mixed": "a\r\nb\n\x00 ", "list": `[ "a" ,"b"] `,
	}
	for i := len(values); i < 300; i++ {
		values[fmt.Sprintf("service.worker-%03d.timeout", i)] = fmt.Sprint(i, "s")
	}
	m.commit(values)
	m.set("/config/shop/logo", "\xff\x00")

	p := m.open("config")
	p.click("a.row", "shop")
	p.see(row("banner"), "<b>Sale</b>")
	p.screenshot("config-values")
	p.click("button", "Show all 200 lines")
	p.see(row("routes"), "r200")

	// An editor that is only opened changes nothing.
	for _, key := range []string{"mixed", "list", "crlf"} {
		p.click(row(key)+" button", "Edit")
		p.see(row(key)+" textarea:focus", "")
		p.gone(".save", "")
	}
	p.press(kb.Enter + "c " + kb.Escape)
	p.see(row("crlf")+" button:focus", "Edit")
	p.edit("hosts[0]", "b")
	p.enter(kb.ModifierNone)
	p.see(row("hosts[0]")+" button:focus", "Edit")
	p.edit("db.url", longURL+"50")
	p.add("__proto__", "<img src=x>")
	p.add("constructor", "-")
	p.click(row("100%")+" button", "Delete")
	p.click(row("banner")+" button", "Delete")
	p.click(row("banner")+" button:focus", "Undo")
	p.click(row("routes")+" button", "Edit")
	p.see(row("routes")+" textarea:focus", "")
	p.press("0")
	p.screenshot("config-edit")

	// The draft outlasts other screens and a filter.
	p.click("h1 a", "Configuration")
	p.click("a.row", "shopunsaved")
	p.see("textarea:focus", "")
	p.fill("[type=search]", "299S")
	p.see(".note", "8 of 302 keys")
	p.enter(kb.ModifierCtrl)
	p.see("dialog", "Save 7 changes to shop?")
	p.see("dialog ins", "<img src=x>")
	p.fill("[name=comment]:focus", "for the sale")
	p.inspect("config-review")
	p.confirm("Save")
	p.gone(".save", "")

	delete(values, "100%")
	values["crlf"], values["hosts[0]"] = "a\r\nb\r\nc ", "b"
	values["__proto__"], values["constructor"] = "<img src=x>", "-"
	values["db.url"] = longURL + "50"
	values["routes"] = "0" + values["routes"]
	m.wantConfig(2, "for the sale", values)
	m.wantData("/config/shop/logo", "\xff\x00")

	p.add("spare", "1")
	p.click("button", "Discard…")
	p.click("button", "Discard all?")
	p.gone(row("spare"), "")
}

// holdSave confirms the review, and keeps its commit from the socket until the page calls release().
func (p *page) holdSave() {
	p.t.Helper()
	p.hold(`"method":"PUT"`)
	p.click("button", "Review and save…")
	p.click("dialog button", "Save")
	p.until("release")
}

func TestConfigConflict(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.commit(map[string]string{"limit": "10", "motd": "hello", "currency": "EUR"})
	p := m.open("config/shop")

	// Changes arrive while the user types.
	p.edit("motd", "welcome")
	p.edit("limit", "2")
	m.commit(map[string]string{"limit": "15", "motd": "hi", "banner": "Sale"})
	p.marks(row("limit")+" .theirs", "10", "15")
	p.press("0")
	p.click("button", "Resolve 2 values")
	p.see(row("limit")+":focus-within", "")
	p.inspect("config-conflict")
	p.resize(400, 900)
	p.theme("dark")
	p.inspect("config-conflict-400")
	p.click(row("limit")+" button", "Keep mine")
	p.click(row("motd")+" button", "Take theirs")

	// A write without a version comes between the page's last check and its commit.
	p.holdSave()
	m.set("/config/shop/limit", "17")
	p.until("release()")
	p.see("dialog .finding", "Not saved: limit has changed meanwhile")
	m.wantData("/config/shop/limit", "17")
	p.fill("[name=comment]", "mine")
	p.confirm("Cancel")
	p.marks(".theirs", "15", "17")
	p.click("button", "Keep mine")

	// Another key is no conflict.
	p.holdSave()
	m.commit(map[string]string{"currency": "USD"})
	p.until("release()")
	p.gone("dialog, .save", "")
	m.wantConfig(4, "mine", map[string]string{"limit": "20", "motd": "hi", "currency": "USD", "banner": "Sale"})
}

// TestConfigOutage: the connection ends before a first commit arrives, and then before its answer.
func TestConfigOutage(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	p := m.open("config/shop")
	p.add("limit", "10")
	p.holdSave()
	p.until("!socket.close()")
	p.see("dialog .finding", "outcome_unknown")
	p.fill("[name=comment]", "first")
	p.confirm("Cancel")

	p.holdSave()
	p.until(`socket.onmessage = m => new TextDecoder().decode(m.data).includes('"first"') && socket.close(), release()`)
	p.see("dialog .finding", "outcome_unknown")
	p.gone(".save", "")
	p.confirm("Save") // makes no second version
	m.wantConfig(1, "first", map[string]string{"limit": "10"})
}

func TestConfigHistory(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	first := map[string]string{"db.url": longURL + "10", "routes": routes(5000), "motd": "open"}
	m.commit(first)
	changed := strings.NewReplacer("r7 ", "cart ", "r4990 ", "search ").Replace(first["routes"])
	m.commit(map[string]string{"db.url": longURL + "50", "routes": changed, "motd": "open \r"})

	p := m.open("config/shop/history")
	p.marks(".versions", "10", "50", " [CR]", "r7", "cart", "r4990", "search")
	p.see("ins[data-line='4990']", "search")
	p.see(".diff", "4,978 equal lines")
	p.inspect("config-history")

	// A rollback doesn't undo a change that came after its dialog.
	p.click("button", "Roll back…")
	p.marks("dialog ins", "10", "r7", "r4990")
	m.commit(map[string]string{"routes": strings.ToUpper(changed)})
	p.click("dialog button", "Roll back")
	p.see("dialog .finding", "Not rolled back")
	p.see("dialog", "--if-version 3")
	p.confirm("Cancel")

	p.see(".tabs", "Version 3")
	p.see(".versions button", "Show more changes")
	p.gone(".versions [data-line='400']", "")
	p.click(".versions button", "Show more changes")
	p.see(".versions [data-line='400']", "")

	p.click("li:nth-child(3) button", "Roll back…")
	p.fill("dialog input", "too much")
	p.confirm("Roll back")
	p.see("li", "Restores version 1. too much")
	m.wantConfig(4, "too much", first)

	// For all pairs of short lists, the common items are the same in both, and as many as possible.
	wrong := eval[[]string](p, `import('./words.js').then(({common}) => {
		const most = (a, b) => !a || !b ? 0 : a[0] === b[0] ? 1 + most(a.slice(1), b.slice(1))
			: Math.max(most(a.slice(1), b), most(a, b.slice(1)))
		const all = Array.from({length: 120}, (_, n) => n.toString(3).slice(1))
		return all.flatMap(a => all.flatMap(b => {
			const [x, y] = common([...a], [...b]).map((same, side) => [...[a, b][side]].filter((_, i) => same[i]).join(''))
			return x === y && x.length === most(a, b) ? [] : a + ' and ' + b
		}))
	})`)
	if len(wrong) > 0 {
		t.Errorf("common finds no longest subsequence of %s", wrong[0])
	}
}

// TestConfigDirectWrite: the history shows a direct write, and offers the newest version's rollback.
func TestConfigDirectWrite(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	good := map[string]string{"limit": "20"}
	m.commit(good)
	m.set("/config/shop/limit", "0")

	p := m.open("config/shop/history")
	p.see(".versions li", "Written directly to the nodes")
	p.inspect("config-direct")
	p.click("button", "Roll back…")
	p.fill("dialog input", "a typo")
	p.confirm("Roll back")
	p.see("li", "Restores version 1. a typo")
	m.wantConfig(2, "a typo", good)

	m.set("/config/shop/host", "new")
	m.commit(map[string]string{"limit": "30"})
	p.visit("config/shop/history")
	p.see(".versions li", "Written directly before this version, not by its author: host")
}

func testConfigReader(m *member) {
	m.commit(map[string]string{"limit": "10"})
	m.commit(map[string]string{"limit": "50"})
	m.do("PUT", "/accounts/ops", "")
	m.token = field(m.do("PUT", "/accounts/ops/tokens/a", ""), "token")
	m.do("PUT", "/rules/", `{"acl":[{"scheme":"user","id":"ops","perms":"cdrwa"},{"scheme":"world","id":"anyone","perms":"r"}]}`)

	p := m.open("config/shop")
	p.see(row("limit"), "50")
	p.see("a", "You may only read")
	p.gone(".values button, main form", "")
	p.click("a", "History")
	p.marks(".versions", "10", "50")
	p.gone("button", "Roll back")

	m.do("PUT", "/rules/config/shop", `{"acl":[{"scheme":"world","id":"anyone","perms":"crw"}]}`)
	p.click("a", "Values")
	p.see("button", "Edit")
	p.gone("button", "Delete")
	p.edit("limit", "60")
	p.click("button", "Review and save…")
	p.see("dialog", "--if-version 2")
	p.confirm("Save")
	m.wantData("/config/shop/limit", "60")

	m.do("PUT", "/rules/config/shop/.history", `{"acl":[{"scheme":"world","id":"anyone","perms":"crw"}]}`)
	m.do("PUT", "/rules/config/shop", `{"acl":[{"scheme":"world","id":"anyone","perms":"rw"}]}`)
	p.gone("button", "Add")
	p.see("button", "Edit")

	// A team may create only the applications with its prefix.
	m.do("PUT", "/rules/config/team-?prefix", `{"acl":[{"scheme":"world","id":"anyone","perms":"cdrw"}]}`)
	m.do("PUT", "/rules/config/secret", `{"acl":[{"scheme":"user","id":"ops","perms":"cdrwa"}]}`)
	p.visit("config")
	p.click("button", "New application…")
	for _, name := range []string{"mail", "secret"} {
		p.nameApplication(name)
		p.see("dialog a[href$='/config/"+name+"']", "")
	}
	p.nameApplication("team-mail")
	p.add("limit", "1")
	p.click("button", "Review and save…")
	p.confirm("Save")
	m.wantData("/config/team-mail/limit", "1")
}

// TestConfigOfManyKeys: what is left out at first can be shown, and an existing key isn't added.
func TestConfigOfManyKeys(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	filler := strings.Repeat("x", 2000)
	values := map[string]string{"long": filler + "middle" + filler}
	for i := range 450 {
		values[fmt.Sprint("key", i)] = "1"
	}
	m.commit(values)

	p := m.open("config/shop")
	p.click("button", "Show more keys")
	p.click(row("long")+" button", "Delete")
	p.click(".diff button", "… show 2,006 characters …")
	p.see(".diff", "middle")

	p.fill("[name=key]", "key7")
	p.enter(kb.ModifierNone)
	p.see(".toast", "key7 exists already")
	p.gone("textarea", "")
}

// TestConfigAndSignIn: a draft outlasts a sign-in, and nothing of it is left after a sign-out.
func TestConfigAndSignIn(t *testing.T) {
	t.Parallel()
	p := startMember(t).open("config/shop")
	p.add("password", "secret")
	p.visit("access")
	p.fill("[name=secret]", "ann:pw")
	p.enter(kb.ModifierNone)
	p.see(".user", "ann")

	p.visit("config/shop")
	p.click("button", "Review and save…")
	p.see("dialog", "secret")
	p.confirm("Cancel")

	p.visit("access")
	p.click("button", "Sign out")
	p.see("[name=secret]", "")
	p.until("!document.querySelector('dialog')")
	p.visit("config/shop")
	p.see("main", "This application has no values")
}

func TestConfigLongKey(t *testing.T) {
	t.Parallel()
	const key = "spring.datasource.hikari.connectionTimeout.replicas.READ_ONLY_TRANSACTIONS.two  spaces"
	m := startMember(t)
	m.commit(map[string]string{key: "1"})
	p := m.open("config/shop")
	p.edit(key, "2")
	p.see(".key .tag", "changed")

	for _, width := range []int64{1440, 1010, 730, 400} {
		p.resize(width, 900)
		broken := eval[[]string](p, `[...document.querySelector('.key bdi').childNodes].flatMap(node =>
			[...node.textContent.matchAll(/[a-z]+/gi)].flatMap(({0: word, index}) => {
				const range = new Range()
				range.setStart(node, index)
				range.setEnd(node, index + word.length)
				return range.getClientRects().length > 1 ? word : []
			}))`)
		if len(broken) > 0 {
			t.Errorf("at %d pixels, a line ends inside %q", width, broken)
		}
	}

	selected := eval[string](p, `getSelection().selectAllChildren(document.querySelector('.key')), String(getSelection())`)
	if selected != key {
		t.Errorf("the selected key is %q, want %q", selected, key)
	}
}

func TestConfigLongValue(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.commit(map[string]string{"lines": routes(200), "line": strings.Repeat(longURL, 100)})
	p := m.open("config/shop")

	for _, key := range []string{"lines", "line"} {
		p.click(row(key)+" button", "Edit")
		area := element(row(key)+" textarea:focus", "")
		p.until("(e => e.scrollHeight > e.clientHeight && e.scrollTop === 0 && e.selectionEnd === 0)(" + area + ")")
		p.until("(e => e.offsetWidth > 0.95 * e.closest('li').offsetWidth)(" + area + ")")
	}
}

// TestConfigConflictAuthor: a conflict names who has changed its key, and not the latest author.
func TestConfigConflictAuthor(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.commit(map[string]string{"limit": "10", "motd": "hello", "currency": "EUR"})
	p := m.open("config/shop")
	for _, key := range []string{"limit", "motd", "currency"} {
		p.edit(key, "mine")
	}

	p.click("h1 a", "Configuration")
	p.gone(".values", "")
	m.set("/config/shop/currency", "USD")
	m.do("PUT", "/config/shop?merge", `{"values":{"limit":"15","motd":null},"author":"deploy","comment":"Sale"}`)
	m.commit(map[string]string{"banner": "new"})
	p.visit("config/shop")
	p.see(row("limit"), "deploy has changed this value in version 2: Sale")
	p.see(row("motd"), "deploy has deleted this value in version 2")

	m.commit(map[string]string{"limit": "16"})
	p.see(row("limit"), "bob has changed this value in version 4")
	p.see(row("currency"), "Somebody else has changed this value")
}

func (p *page) nameApplication(name string) {
	p.t.Helper()
	p.fill("dialog input", name)
	p.click("dialog button", "Continue")
}

func TestConfigNewApplication(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.do("PUT", "/config/mail", `{"values":{"limit":"1"}}`)
	p := m.open("config")
	p.click("button", "New application…")
	for _, refused := range [][2]string{
		{"a/b", "no slash"}, {"mail", "mail exists already"}, {".a", "begin with a dot"},
		{strings.Repeat("x", 300), "300 bytes"}, {" ", "Enter a name"},
	} {
		p.nameApplication(refused[0])
		p.see("dialog .finding", refused[1])
	}
	p.inspect("config-new")

	p.nameApplication(" shop ")
	p.add("limit", "10")
	p.click("h1 a", "Configuration")
	p.see("a.row", "mail")
	p.screenshot("config-unlisted")
	p.click(".tools a", "shop")
	p.click("button", "Review and save…")
	p.confirm("Save")
	m.wantConfig(1, "", map[string]string{"limit": "10"})
}
