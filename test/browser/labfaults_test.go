package browser

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// A read that waits at a paused member gets no value when that member is killed.
func TestLabPausedThenKilled(t *testing.T) {
	p, _ := labFree(t, nil)
	p.click(`[aria-label="Process of n3"] button`, "Paused")
	labSend(p, "A", "write", "n1", "shut")
	p.see(".text pre", "# W1: shut")
	labSend(p, "A", "read", "n3", "")
	p.see(".op.waits", "R1")

	p.click(`[aria-label="Process of n3"] button`, "Killed")
	p.see(".op.failed", "R1 read unreachable")
	p.gone(".verdict", "Not given")
}

func TestLabWriteOverSlowLink(t *testing.T) {
	p, _ := labFree(t, nil)
	p.click(`[aria-label="Link of n3"] button`, "Slow")
	labSend(p, "A", "write", "n3", "shut")
	p.see(".op.v1", "W1 write shut")
	labLook(p, "lab-slow-write")
}

// Each error goes when its cause does, without a further request of the user.
func TestLabErrorsGo(t *testing.T) {
	var down atomic.Bool
	p, server := labFree(t, func(*http.Request) {
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
	})

	// The client's request ends, here because somebody uses the command.
	p.click(`[aria-label="Process of n3"] button`, "Paused")
	labSend(p, "A", "read", "n3", "")
	p.click("button", "Send")
	p.see("[role=alert]", "still waits for the response to R1")
	labLook(p, "lab-error")
	eval[bool](p, `fetch('members/n3', {method: 'PUT', body: '{"process":"running"}'}).then(r => r.ok)`)
	p.gone("[role=alert]", "")

	// The user corrects the value, or another run begins.
	for _, end := range []func(){
		func() { p.fill("[aria-label=Value]", "short") },
		func() { labStart(t, server, "free", "") },
	} {
		labSend(p, "B", "write", "n1", strings.Repeat("ä", 40))
		p.see("[role=alert]", "the value has 80 bytes")
		end()
		p.gone("[role=alert]", "")
	}

	// The lab answers again.
	down.Store(true)
	server.CloseClientConnections()
	p.click("button", "Send")
	p.see("[role=alert]", "The lab doesn’t answer")
	down.Store(false)
	p.gone("[role=alert]", "")
}

// A list keeps the user's choice while the lab works on it, so each arrow key moves on by one.
func TestLabArrowKeys(t *testing.T) {
	var busy sync.Mutex
	p, _ := labFree(t, func(r *http.Request) {
		if r.Method != http.MethodGet {
			busy.Lock()
			defer busy.Unlock()
		}
	})
	p.resize(400, 900)

	choose := func(label, key string, values ...string) {
		t.Helper()
		busy.Lock()
		defer busy.Unlock()

		list := element(`select[aria-label="`+label+`"]`, "")
		eval[bool](p, "!"+list+".focus()")
		for _, want := range values {
			p.press(key)
			eval[bool](p, "new Promise(done => requestAnimationFrame(() => setTimeout(done, 0, true)))")
			if got := eval[string](p, list+".value"); got != want {
				t.Fatalf("the list %q shows %s, want %s", label, got, want)
			}
		}
	}

	choose("Clock of n3", kb.ArrowUp, "0.5", "0.25")
	p.see(".outage", "clock × 0.25")

	choose("Scenario", kb.ArrowUp, "barrier-queue", "majority-lost", "only-eventually")
	p.see("h1", "Only eventually")
	p.see("main[aria-busy=false]", "")
	p.until(element("select[aria-label=Scenario]", "") + ".value === 'only-eventually'")

	// This scenario's violation of the bound shows an age above the bound.
	p.until(`parseFloat(document.querySelector('[data-model=bounded] .detail .bad').textContent.split(', and ')[1]) > 2`)
}
