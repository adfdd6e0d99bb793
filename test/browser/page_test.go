// Package browser tests coord's web pages in Chromium. .ci/browser runs it.
package browser

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
)

var (
	screenshots = flag.String("screenshots", "", "folder for screenshots (default: take none)")
	patience    = flag.Duration("patience", time.Minute, "how long to wait for a condition")
)

// chromium is the browser of all tests.
var chromium context.Context

func TestMain(m *testing.M) {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.DisableGPU, chromedp.StartTimeout(2*time.Minute),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE 127.0.0.3, EXCLUDE localhost"))
	if os.Geteuid() == 0 { // Chromium refuses to start as root otherwise
		options = append(options, chromedp.NoSandbox)
	}
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	defer stop()
	chromium, _ = chromedp.NewContext(allocator)
	if err := chromedp.Do(chromium); err != nil {
		fmt.Println("couldn't start Chromium:", err)
		os.Exit(1)
	}
	m.Run()
}

// page is a window with its own cookies and storage. Its methods end the test if they fail.
type page struct {
	t   *testing.T
	ctx context.Context
}

// open shows a URL at 1440 by 900 pixels. The test fails if the page throws an exception, violates its content security
// policy, or loads something from another host.
func open(t *testing.T, address string) *page {
	t.Helper()
	ctx, cancel := chromedp.NewContext(chromium, chromedp.WithNewBrowserContext(), chromedp.WithNewWindow(true))
	p := &page{t, ctx}
	messages, requests := chromedp.Console(ctx), chromedp.Events(ctx, network.RequestWillBeSent)
	var listeners sync.WaitGroup
	listeners.Go(func() {
		for m, err := range messages {
			if err == nil && (m.IsException() || (m.Type == "error" && m.Source != "network")) {
				t.Errorf("%s:%d: %s", m.URL, m.Line+1, m.Text)
			}
		}
	})
	listeners.Go(func() {
		for r, err := range requests {
			if err == nil && host(r.Request.URL) != "" && host(r.Request.URL) != host(r.DocumentURL) {
				t.Errorf("%s has requested %s", r.DocumentURL, r.Request.URL)
			}
		}
	})
	t.Cleanup(func() { cancel(); listeners.Wait() })
	p.resize(1440, 900)
	p.do(chromedp.Navigate(address))
	return p
}

func host(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	return u.Host
}

func run[T any](p *page, a chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, 2*time.Minute)
	defer cancel()
	v, err := chromedp.Run(ctx, a)
	if err != nil {
		p.t.Fatal(err)
	}
	return v
}

func (p *page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	run(p, chromedp.Steps(steps...))
}

// eval returns the value of a JavaScript expression, or of the promise that it gives.
func eval[T any](p *page, expression string) T {
	p.t.Helper()
	return run(p, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// quote returns s as a JavaScript string.
func quote(s string) string {
	text, _ := json.Marshal(s)
	return string(text)
}

// until waits until a JavaScript expression is true, also across navigations.
func (p *page) until(condition string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, *patience)
	defer cancel()
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		if ok, _ := chromedp.Run(ctx, chromedp.Evaluate[bool]("!!("+condition+")")); ok {
			return
		}
	}
	p.screenshot("failed-" + filepath.Base(p.t.Name()))
	p.t.Fatalf("never true: %s\nThe page shows:\n%.2000s", condition, eval[string](p, "document.body.innerText"))
}

// element returns an expression for the first visible element that matches a selector and contains a text.
func element(selector, text string) string {
	return fmt.Sprintf("[...document.querySelectorAll(%s)].find(e => e.checkVisibility() && e.textContent.includes(%s))",
		quote(selector), quote(text))
}

// see waits for an element.
func (p *page) see(selector, text string) {
	p.t.Helper()
	p.until(element(selector, text))
}

// gone waits until there is no such element.
func (p *page) gone(selector, text string) {
	p.t.Helper()
	p.until("!" + element(selector, text))
}

// click waits until an element is enabled and not covered, and clicks it. Finding and clicking are one step, because a live
// page may move the element at any time.
func (p *page) click(selector, text string) {
	p.t.Helper()
	p.until(`(e => {
		if (!e || e.disabled) return false
		e.scrollIntoView({block: 'nearest', inline: 'nearest'})
		const r = e.getClientRects()[0]
		if (!e.contains(document.elementFromPoint(r.x + r.width/2, r.y + r.height/2))) return false
		e.focus()
		e.dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true}))
		return true
	})(` + element(selector, text) + `)`)
}

// fill replaces the text of an input field.
func (p *page) fill(selector, text string) {
	p.t.Helper()
	p.until("(e => (e.focus(), e.select(), document.activeElement === e))(" + element(selector, "") + ")")
	if _, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: text}); err != nil {
		p.t.Fatal(err)
	}
}

// press presses keys. Package kb has those that aren't characters.
func (p *page) press(keys string) {
	p.t.Helper()
	p.do(chromedp.KeyEvent(keys))
}

// enter presses Enter. Unlike press, it types nothing if the page prevents that.
func (p *page) enter(modifiers chromedp.Modifier) {
	p.t.Helper()
	key := input.DispatchKeyEventParams{Type: "keyDown", Key: "Enter", Text: "\r", Modifiers: int64(modifiers)}
	if _, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, key); err != nil {
		p.t.Fatal(err)
	}
}

func (p *page) resize(width, height int64) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, height))
}

// theme selects the theme "light" or "dark".
func (p *page) theme(name string) {
	p.t.Helper()
	eval[string](p, "document.documentElement.dataset.theme = "+quote(name))
}

// accessible reports the serious and critical findings of axe-core, and a page that is wider than its window.
func (p *page) accessible() {
	p.t.Helper()
	if !eval[bool](p, "'axe' in window") {
		axe, err := os.ReadFile("node_modules/axe-core/axe.min.js")
		if err != nil {
			p.t.Fatalf("%v; run npm ci", err)
		}
		eval[bool](p, string(axe)+";true")
	}
	eval[bool](p, "!document.getAnimations().forEach(a => a.cancel())") // a row's tint fades from the colours of its theme
	for _, finding := range eval[[]string](p, `axe.run({resultTypes: ['violations'], preload: false}).then(r => r.violations
		.filter(v => v.impact === 'serious' || v.impact === 'critical')
		.map(v => [location.hash, v.id, v.nodes[0].html, v.nodes[0].failureSummary].join(': ')))`) {
		p.t.Error(finding)
	}
	if eval[bool](p, "document.documentElement.scrollWidth > innerWidth") {
		p.t.Errorf("%s is wider than its window", eval[string](p, "location.href"))
	}
}

// screenshot writes NAME.png if -screenshots is set.
func (p *page) screenshot(name string) {
	p.t.Helper()
	if *screenshots == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*screenshots, name+".png"), run(p, chromedp.CaptureScreenshot()), 0o644); err != nil {
		p.t.Fatal(err)
	}
}
