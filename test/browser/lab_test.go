package browser

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/coord-kv/coord/internal/lab"
)

var labUpdate = flag.Bool("update-diagrams", false, "write the diagrams of docs/reference/consistency.md")

// labServe starts a lab, below a path as in the console. It calls before, which may be nil, for
// each request.
func labServe(t *testing.T, before func(*http.Request)) *httptest.Server {
	l := lab.New()
	if *screenshots == "" && !*updatePictures {
		l.Pace = 0
	}
	server := httptest.NewServer(http.StripPrefix("/ui/lab", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before != nil {
			before(r)
		}
		l.ServeHTTP(w, r)
	})))
	t.Cleanup(func() { l.Close(); server.Close() })
	return server
}

// labOpen opens a new lab.
func labOpen(t *testing.T) (*page, *httptest.Server) {
	server := labServe(t, nil)
	return open(t, server.URL+"/ui/lab/"), server
}

// labStart starts a scenario from outside of the page.
func labStart(t *testing.T, server *httptest.Server, scenario, variant string) {
	t.Helper()
	body := fmt.Sprintf(`{"scenario":%q,"variant":%q,"seed":1}`, scenario, variant)
	resp, err := http.Post(server.URL+"/ui/lab/run", "application/json", strings.NewReader(body))
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("POST /run %s: %v, %v", body, resp, err)
	}
	resp.Body.Close()
}

// labFree opens a new lab with the free run.
func labFree(t *testing.T, before func(*http.Request)) (*page, *httptest.Server) {
	server := labServe(t, before)
	labStart(t, server, "free", "")
	p := open(t, server.URL+"/ui/lab/")
	labEnd(p, "Change a link")
	return p, server
}

// labSend begins an operation. Only a write uses the value.
func labSend(p *page, client, operation, member, value string) {
	p.t.Helper()
	labSelect(p, "Client", client)
	labSelect(p, "Operation", operation)
	labSelect(p, "Member", member)
	if operation == "write" {
		p.fill("[aria-label=Value]", value)
	}
	p.click("button", "Send")
}

// labLook checks the page, and takes its pictures, on a phone and on a laptop.
func labLook(p *page, name string) {
	p.t.Helper()
	for _, width := range []int64{400, 1280} {
		p.resize(width, 1500)
		p.accessible()
		p.screenshot(fmt.Sprint(name, "-", width))
	}
}

// labEnd waits until a scenario has ended with this text.
func labEnd(p *page, text string) {
	p.t.Helper()
	p.see("[data-ended=true] .caption", text)
}

func labSelect(p *page, label, value string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`(e => (e.value = %q, e.dispatchEvent(new Event('change'))))(document.querySelector('select[aria-label="%s"]'))`, value, label))
}

func labFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// Without a click, a visitor sees a stale read, the header that prevents it, and its cost.
func TestLabFirstVisit(t *testing.T) {
	p, _ := labOpen(t)
	labEnd(p, "were stale")
	for _, text := range []string{"Not given W1 → R2", "Coord-Consistency: linearizable", "costs a round trip"} {
		p.see("[data-model=linearizable]", text)
	}
	p.see("[data-model=linearizable] .value", "shut")
	p.see("[data-model=eventual] .value", "open")
	p.see("[data-model=monotonic-reads]", "Kept")
	p.see(".op.marked", "R2")
	p.see(".text pre", "coord lab cut n3")
	p.screenshot("lab")
	p.accessible()

	p.click(".verdicts button", "Read your writes")
	p.see(".op.marked", "R3")
	p.see(".detail", "Coord-Min-Zxid: 2")
	p.theme("dark")
	p.resize(400, 1900)
	p.accessible()
	p.screenshot("lab-400")
	p.resize(1440, 900)

	// The keyboard selects a read, and goes back to the time before the write.
	p.click(".op", "R3")
	p.press(kb.Tab + kb.Enter)
	p.see(".group", "R4")
	p.press(kb.Tab)
	for step := 6; step > 1; step-- {
		p.press(kb.Enter)
		p.see(".caption", fmt.Sprint(step, "/7"))
	}
	p.gone(".op", "W1")
	p.see("[data-model=linearizable]", "Kept")

	p.click(".title button", "Linearizable")
	labEnd(p, "No read was stale")
	p.gone(".verdict", "Not given")
	p.screenshot("lab-linearizable")
}

// Package lab tests every variant in virtual time. Here, the scenarios that wait for a timeout run only for screenshots.
func TestLabScenarios(t *testing.T) {
	p, _ := labOpen(t)
	p.see("h1", "Stale read")
	for _, s := range []struct {
		name, end, model, verdict string
		slow                      bool
	}{
		{"Two writers", "The count is 6", "no-lost-update", "W1 → W2", false},
		{"Paused", "overwritten", "only-holder", "L2 → W2", true},
		{"Own write", "The write has arrived", "read-your-writes", "W1 → R1", true},
		{"Causal", "The payment has arrived", "causal", "W1 → R1", false},
		{"Time goes", "The goal is back", "monotonic-reads", "R1 → R2", true},
		{"Only eventually", "the whole promise", "eventual", "Kept", false},
		{"Majority", "availability", "linearizable", "Kept", false},
		{"Barrier", "received twice", "queue", "Kept", true},
	} {
		if s.slow && *screenshots == "" {
			continue
		}
		p.click(".rail button", s.name)
		labEnd(p, s.end)
		p.see("[data-model="+s.model+"] .verdict", s.verdict)
		p.screenshot("lab-scenario-" + s.model)
	}
}

// A user causes a stale read with a value made of markup, saves the run, and opens the file when the lab is gone.
func TestLabByHandAndSaved(t *testing.T) {
	const value = `</script><img src=x onerror=alert(1)>'"שלום`
	p, server := labOpen(t)
	p.see("h1", "Stale read")
	p.click(".rail button", "Free run")
	labEnd(p, "Change a link")
	p.screenshot("lab-empty")
	p.click(`[aria-label="Link of n3"] button`, "Cut off")
	p.see(".outage", "cut off")
	p.fill("[aria-label=Value]", value)
	p.click("button", "Send")
	p.see(".op.v1", "</script>")
	labSelect(p, "Operation", "read")
	labSelect(p, "Member", "n3")
	p.click("button", "Send")
	p.see("[data-model=read-your-writes]", "W1 → R1")
	labSelect(p, "Operation", "tell")
	p.click("button", "Send")
	p.see(".diagram text", "tells B")
	labSelect(p, "Clock of n3", "0.5")
	p.see(".outage", "clock × 0.5")
	p.click(`[aria-label="Process of n3"] button`, "Killed")
	p.see("[data-model=linearizable] td.bad", "")

	resp, err := http.Get(eval[string](p, element("a", "Save HTML")+".href"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	data, _ := io.ReadAll(resp.Body)
	file := filepath.Join(t.TempDir(), "run.html")
	if err := os.WriteFile(file, data, 0o644); err != nil {
		t.Fatal(err)
	}
	server.Config.Close()
	p.see("[role=alert]", "The lab doesn’t answer")
	p.screenshot("lab-by-hand")

	saved := open(t, "file://"+file)
	saved.click(".verdicts button", "Read your writes")
	saved.see(".breach", "missed its own write")
	saved.see(".detail", "<img src=x onerror=alert(1)>")
	saved.until("document.images.length === 0")
	saved.screenshot("lab-saved")
}

// C reads zxid 3 and then zxid 2. The rows that another order of the writes keeps say so.
func TestLabOtherOrder(t *testing.T) {
	const remark = "Only if the writes count in another order, such as W2 (zxid 3) before W1 (zxid 2)."

	p, _ := labFree(t, nil)

	// The script of the run has a comment for each response.
	send := func(client, operation, member, value, answered string) {
		t.Helper()
		labSend(p, client, operation, member, value)
		p.see(".text pre", "# "+answered+": "+value)
	}

	send("A", "write", "n3", "a", "W1")
	p.click(`[aria-label="Link of n3"] button`, "Cut off")
	p.see(".outage", "cut off")
	send("B", "write", "n1", "b", "W2")
	send("C", "read", "n1", "b", "R1")
	p.gone(".remark", "")

	send("C", "read", "n3", "a", "R2")
	for _, model := range []string{"sequential", "causal", "session", "monotonic-reads"} {
		p.see("[data-model="+model+"] .verdict", "Kept")
		p.see("[data-model="+model+"] .remark", remark)
	}
	for _, model := range []string{"linearizable", "read-your-writes", "bounded", "eventual"} {
		p.gone("[data-model="+model+"] .remark", "")
	}

	p.click(".verdicts button", "Monotonic reads")
	for _, width := range []int64{400, 1280} {
		for _, theme := range []string{"light", "dark"} {
			p.theme(theme)
			p.resize(width, 1500)
			p.accessible()
			p.screenshot(fmt.Sprint("lab-other-order-", width, "-", theme))
		}
	}

	// No order explains b, a and b again, so the violation replaces the remark.
	send("C", "read", "n1", "b", "R3")
	p.see("[data-model=monotonic-reads] .verdict", "Not given R1 → R2 with R3")
	p.click(".verdicts button", "Monotonic reads")
	p.see(".detail", `No order of the writes explains this together with R3 (C read "b").`)
	for _, read := range []string{"R1", "R2", "R3"} {
		p.see(".op.marked", read)
	}
	p.gone(".remark", "")
	p.theme("light")
	labLook(p, "lab-three-reads")
}

// The diagrams in the docs are what the page's code draws for recorded runs.
func TestLabDiagrams(t *testing.T) {
	p, _ := labOpen(t)
	light := regexp.MustCompile(`light-dark\((#\w+), #\w+\)`)
	style := labFile(t, "../../internal/lab/ui/diagram.css")
	for _, token := range regexp.MustCompile(`(--[\w-]+):\s+([^;]+);`).FindAllStringSubmatch(labFile(t, "../../api/console/web/shared/base.css"), -1) {
		style = strings.ReplaceAll(style, "var("+token[1]+")", token[2])
	}
	style = light.ReplaceAllString(style, "$1")
	for model, scenario := range map[string]string{
		"linearizable": "stale-read", "sequential": "time-goes-back", "causal": "causal-chain", "session": "stale-read",
		"read-your-writes": "load-balancer", "monotonic-reads": "time-goes-back", "bounded": "stale-read", "eventual": "only-eventually",
	} {
		svg := eval[string](p, fmt.Sprintf(`(async () => {
			const { h, render } = await import('./shared/preact.js'), { Picture } = await import('./diagram.js')
			const box = document.createElement('div')
			render(h(Picture, { run: %s, model: %q }), box)
			return new XMLSerializer().serializeToString(box.firstChild)
		})()`, labFile(t, "../../internal/lab/testdata/"+scenario+".json"), model))
		if marked := strings.Count(svg, ` marked"`); (marked == 2) == (model == "eventual") {
			t.Errorf("the diagram of %s marks %d operations", model, marked)
		}
		svg = strings.Replace(svg, "</title>", "</title>\n<style>\n"+style+"</style>\n", 1) + "\n"
		file := "../../docs/images/" + model + ".svg"
		if *labUpdate {
			os.WriteFile(file, []byte(svg), 0o644)
		}
		if labFile(t, file) != svg {
			t.Errorf("%s is out of date; run .ci/browser -run TestLabDiagrams -update-diagrams", file)
		}
	}
}
