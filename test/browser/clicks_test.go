package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// pointAt returns the middle of an enabled element.
func (p *page) pointAt(selector, text string) (x, y float64) {
	p.t.Helper()
	p.until(element(selector+":enabled", text))
	at := eval[[]float64](p, `(e => {
		e.scrollIntoView({block: 'nearest'})
		const r = e.getBoundingClientRect()
		return [r.x + r.width/2, r.y + r.height/2]
	})(`+element(selector, text)+`)`)
	return at[0], at[1]
}

// mouse clicks an element as the nth click of a series.
func (p *page) mouse(selector, text string, nth int64) {
	p.t.Helper()
	x, y := p.pointAt(selector, text)
	for _, kind := range []input.DispatchMouseEventType{"mousePressed", "mouseReleased"} {
		event := input.DispatchMouseEventParams{Type: kind, X: x, Y: y, Button: "left", ClickCount: nth}
		if _, err := chromedp.Call(p.ctx, input.DispatchMouseEvent, event); err != nil {
			p.t.Fatal(err)
		}
	}
}

// tap touches an element as in a browser that counts each tap as the first. The time and the place
// are those of the event, wherever the element is.
func (p *page) tap(selector, text string, ms, x int) {
	p.t.Helper()
	p.until(element(selector+":enabled", text))
	eval[bool](p, fmt.Sprintf(`(e => {
		e.dispatchEvent(new PointerEvent('pointerdown', {bubbles: true, pointerType: 'touch'}))
		const click = new MouseEvent('click', {bubbles: true, cancelable: true, detail: 1, clientX: %d})
		e.dispatchEvent(Object.defineProperty(click, 'timeStamp', {value: %d}))
		return true
	})(%s)`, x, ms, element(selector, text)))
}

// ignores checks that an input sends no change. Each of the buttons here would send one at once.
func (p *page) ignores(what string, action func()) {
	p.t.Helper()
	p.hold(`"method":"P`)
	action()
	if eval[bool](p, "!!release") {
		p.t.Fatalf("%s has sent a change", what)
	}
	eval[bool](p, "!!(WebSocket.prototype.send = unheld)")
}

func TestSecondClick(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	m.set("/url", "first")
	m.createMany(0, 160, `"path":"/queues/mail/failed/99-%010d","data":"hello"`)

	// The first click gives the same button another meaning.
	p := m.open("tree//url")
	p.click("#edit", "")
	p.fill(".editor", "mine")
	m.set("/url", "theirs")
	p.mouse("button", "Save if still version 0", 1)
	p.ignores("a double click", func() { p.mouse("button", "Replace version 1", 2) })
	p.mouse("button", "Replace version 1", 1)
	p.gone(".editor", "")
	m.wantData("/url", "mine")

	// A second click takes back a tick.
	p.click("button", "Upload…")
	p.mouse("[name=prune]", "", 1)
	p.see("[name=prune]:checked", "")
	p.mouse("[name=prune]", "", 2)
	p.gone("[name=prune]:checked", "")

	// Quick clicks turn pages.
	p.visit("queues/mail")
	for nth := range int64(3) {
		p.mouse(".below button", "Next", nth+1)
		p.see(".below .pager", fmt.Sprintf("%d–", 51+50*nth))
	}

	// The first tap opens a dialog below the finger. A later tap counts, and so does one elsewhere.
	p.resize(400, 800)
	p.tap("button", "Push…", 1000, 100)
	p.ignores("a double tap", func() { p.tap("dialog .tools button", "Push", 1200, 110) })
	p.tap("dialog .tools button", "Cancel", 1300, 200)
	p.gone("dialog", "")
	p.tap("button", "Push…", 2000, 200)
	p.see("dialog", "")

	// Enter is still down when the dialog opens.
	eval[bool](p, "!document.querySelector('dialog .main').focus()")
	p.ignores("a held key", func() {
		key := input.DispatchKeyEventParams{Type: "keyDown", Key: "Enter", Text: "\r", AutoRepeat: new(true)}
		if _, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, key); err != nil {
			t.Fatal(err)
		}
	})
	p.enter(0)
	p.see("[aria-label=Waiting] li", "(empty)")
}
