package browser

import (
	"fmt"
	"strings"
	"testing"
)

// inView waits until an element can be seen without scrolling.
func (p *page) inView(selector, text string) {
	p.t.Helper()
	p.until(`(e => {
		const r = e.getClientRects()[0]
		return e.contains(document.elementFromPoint(r.x + r.width/2, r.y + r.height/2))
	})(` + element(selector, text) + `)`)
}

// TestConflictShowsTheirLine: their line is marked and in view, although the same line exists
// elsewhere, and the user has changed many lines before it.
func TestConflictShowsTheirLine(t *testing.T) {
	t.Parallel()
	var filler strings.Builder
	for i := range 60 {
		fmt.Fprintf(&filler, "  limit%d: 1\n", i)
	}
	base := "cache:\n  enabled: false\n" + filler.String() + "search:\n  enabled: true\nbilling:\n  enabled: true\n"
	mine := strings.ReplaceAll(base, ": 1\n", ": 2\n")
	flip := strings.NewReplacer("billing:\n  enabled: true", "billing:\n  enabled: false").Replace

	m := startMember(t)
	m.set("/n", base)
	p := m.open("tree//n")
	p.resize(400, 800)
	p.click("#edit", "")
	p.fill(".editor", mine)
	m.set("/n", flip(base))
	p.click("button", "Save if still version 0")
	p.inView("[aria-label='Their changes'] ins[data-line='66'] mark", "false")
	p.see("[aria-label='Your save'] del[data-line='66'] mark", "false")
	p.inspectBoth("conflict-line")

	p.click("[aria-label='Their changes'] button", "63 equal lines")
	p.see("[aria-label='Their changes'] [data-line='1']", "cache:")

	p.fill(".editor", flip(mine))
	p.gone("[aria-label='Your save'] del", "enabled")
	p.announces("Saved", func() { p.click("button", "Replace version 1") })
	m.wantData("/n", flip(mine))
}

// TestComparisonIsBounded: a comparison that gives up leaves no difference unmarked.
func TestComparisonIsBounded(t *testing.T) {
	t.Parallel()
	p := startMember(t).open("tree")
	got := eval[string](p, `import('./words.js').then(({common}) => {
		const lines = step => ['head', ...Array.from({length: 500_000}, (_, i) => String(i * step % 7)), 'tail']
		const [a, b] = [lines(1), lines(3)]
		return common(a, b).map((same, side) => [a, b][side].filter((_, i) => same[i]).join()).join(' and ')
	})`)
	if want := "head,0,tail and head,0,tail"; got != want {
		t.Errorf("the common lines are %.200q, want %q", got, want)
	}
}

// TestEachChangeCanBeSeen: the dialogs of an upload and an undo lead to each change, and to its
// whole value.
func TestEachChangeCanBeSeen(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a long value, ", 10) + "and its end"
	var file strings.Builder
	for i := range 300 {
		fmt.Fprintf(&file, "n%03d: {data: v}\n", i)
	}
	file.WriteString("z: {data: '" + long + "'}\n")

	m := startMember(t)
	m.set("/shop", "")
	p := m.open("tree//shop")
	seeAll := func(count, name string) {
		t.Helper()
		p.inView("dialog .pager", "200 of "+count+" changes")
		p.click("dialog .pager button", "more")
		p.gone("dialog .pager", "")
		p.inView("dialog ins", "/shop/n200")
		p.see("dialog ins", "/shop/n299")
		p.click("dialog [aria-label='Show the whole value of /shop/z']", "")
		p.inView("dialog .numbered", long)
		p.inspectBoth(name)
	}

	opening("Upload…", "")(p)
	p.compare(quote(file.String()))
	p.see("dialog", "301 nodes to create")
	p.inspectBoth("many-changes")

	// Further changes are never those of another comparison.
	m.set("/shop/n000", "theirs")
	p.click("dialog .pager button", "Show more")
	p.click("dialog .pager [role=alert] button", "Compare again")
	p.see("dialog", "1 node to change")
	seeAll("301", "whole-value")
	p.confirm("Apply")

	m.do("DELETE", "/nodes/shop?recursive", "")
	p.click("[aria-label=Versions] button[aria-label*='bring back']", "")
	seeAll("302", "whole-value-undo")
	p.confirm("Restore")
	m.wantData("/shop/z", long)
}

// TestOlderVersions: the history leads to older versions, and shows the bytes of binary values.
func TestOlderVersions(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/n", "\xff\x01")
	m.set("/n", "\xff\x02")
	for i := range 21 {
		m.set("/n", fmt.Sprint(i))
	}

	p := m.open("tree//n")
	p.click("button", "Show versions")
	p.click("button", "Show older")
	p.see("[aria-label=Versions] ins mark", "02")
	p.see("[aria-label=Versions] li", "Created")
	p.gone("button", "Show older")

	m.set("/big", strings.Repeat("\xff", 40<<10))
	m.set("/big", strings.Repeat("\xff", 40<<10)+"\x03")
	p.visit("tree//big")
	p.see("h1", "big")
	p.click("button", "Show versions")
	p.see("[aria-label=Versions] li", "Not text: 40 KiB before, 40 KiB after")
	p.gone(".diff", "")
	p.inspectBoth("binary-versions")
	p.click("button", "Compare as hex")
	p.see("[aria-label=Versions] ins", "03")
}

// TestHistoryNamesDeletedNode: the undo of a deletion may need a higher path than the deleted one.
func TestHistoryNamesDeletedNode(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/shop/orders/tmp", "1")
	m.do("DELETE", "/nodes/shop/orders/tmp", "")
	m.do("DELETE", "/nodes/shop/orders", "", m.session("other")...)
	m.commit(map[string]string{"limit": "1"})
	m.commit(map[string]string{"a": "1", "b": "2"})
	m.do("POST", "/config/shop/rollback", `{"version":1}`)

	p := m.open("tree//shop")
	p.click("button", "Show versions")
	p.see("[aria-label=Deletions] li:nth-child(1)", "Deleted/shop/orders1 node")
	p.see("[aria-label=Deletions] li:nth-child(2)", "Deleted/shop/orders/tmp1 node")
	p.click("[aria-label=Deletions] li:nth-child(2) button", "Undo…")
	p.see("dialog h2", "Restore /shop/orders/tmp?")
	p.confirm("Restore")
	m.wantData("/shop/orders/tmp", "1")

	for _, path := range []string{"/config", "/config/shop"} {
		p.visit("tree/" + path)
		p.click("button", "Show versions")
		p.see("[aria-label=Deletions] li", "Deleted/config/shop/a and others2 nodes")
	}
	p.inspectBoth("deleted-keys")
}

// TestCompareAgain: a refused action changes nothing, shows the new difference in place, and then
// succeeds.
func TestCompareAgain(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/n/a", "old")
	m.set("/n/b", "old")
	m.do("DELETE", "/nodes/n?recursive", "")
	p := m.open("tree//n")
	refused := func(button, again, shown string) {
		t.Helper()
		before := m.tree("")
		p.click("dialog .tools button", button)
		p.see("dialog .finding", "stop its writers, or run the command above")
		if after := m.tree(""); after != before {
			t.Errorf("%s: the tree was\n%s\nand is\n%s", button, before, after)
		}
		p.inspectBoth("refused-" + button)
		p.click("dialog .tools button", again)
		p.gone("dialog .finding", "")
		p.see("dialog", shown)
	}

	opening("Undo…", "")(p)
	m.set("/n/a", "theirs")
	refused("Restore", "Compare again", "/n/a exists again")
	p.confirm("Restore")
	m.wantData("/n/a", "theirs")
	m.wantData("/n/b", "old")

	p.see("#edit", "")
	opening("Upload…", "")(p)
	p.compare(quote("c: {data: mine}"))
	p.see("dialog", "1 node to create")
	m.set("/n/c", "theirs")
	refused("Apply", "Compare again", `"theirs" -> "mine"`)
	p.confirm("Apply")
	m.wantData("/n/c", "mine")

	opening("Delete…", "n")(p)
	m.set("/n/d", "")
	m.set("/n", "theirs")
	refused("Delete", "Look again", "5 nodes")
	p.see("dialog ins", "theirs")
	p.inspectBoth("deletion-again")
	p.fill("[name=retyped]", "n")
	p.confirm("Delete")
	p.gone("[role=treeitem]", "n")
}

// TestUndoOfBusyQueue: neither new items nor the passing of a delay make an undo refuse.
func TestUndoOfBusyQueue(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.do("POST", "/queues/q/items?delay=1h", "lost")
	m.do("DELETE", "/nodes/queues/q?recursive", "")
	pushItem(m)

	p := m.open("tree//queues")
	p.click("button", "Show versions")
	opening("Undo…", "")(p)
	p.see("dialog ins", "due in")
	pushItem(m)
	eval[bool](p, "!!(window.opened = Date.now())")
	p.until("Date.now() > opened + 1000") // the delay is shown in seconds
	p.announces("Restored", func() { p.confirm("Restore") })
}

// TestUndoOfJob: the passing of a job's period doesn't make an undo refuse.
func TestUndoOfJob(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.runJob("backup", "ok")
	m.do("DELETE", "/nodes/once/backup?recursive", "")

	p := m.open("tree//once/backup")
	opening("Undo…", "")(p)
	p.see("dialog", "/once/backup/period")
	p.announces("Restored", func() { p.confirm("Restore") })
	p.visit("jobs/backup")
	p.see(".details", "Done")
}

// TestKeyThatIsNoValue: the screen names such a key, and a save leaves its node alone.
func TestKeyThatIsNoValue(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.commit(map[string]string{"limit": "1", "logo": "text"})
	m.set("/config/shop/logo", "\xff")

	p := m.open("config/shop")
	p.see(".finding a[href='#tree//config/shop/logo']", "logo")
	p.inspectBoth("no-value")
	p.fill("[name=key]", "logo")
	p.announces("logo exists already", func() { p.click("button", "Add") })

	p.edit("limit", "5")
	opening("Review and save…", "")(p)
	p.confirm("Save")
	m.wantData("/config/shop/logo", "\xff")
	p.visit("config/shop/history")
	p.see(".versions", "Version 2")
	p.see(".finding", "UTF-8")
}
