//go:build linux

package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/test/workload"
)

// report has what remains of the rounds after they are judged.
type report struct {
	Seed       uint64
	Skipped    []string
	Unfinished bool // the run goes on, or was interrupted
	Doubts     []string
	Operations int
	Rounds     []*summary

	counts  map[string]int
	faults  map[string]int
	longest map[string]time.Duration
	length  time.Duration
}

type summary struct {
	Number, Operations int
	Setup              string
	Violations         []workload.Violation
	chart
	faults []string // in the order in which they happened
}

//go:embed report.html
var pageSource string

var reportPage = template.Must(template.New("").Funcs(template.FuncMap{"number": number}).Parse(pageSource))

func reportFile() string { return filepath.Join(*out, "report.html") }

// add workload.Judges a round, prints a line about it, and writes the page again.
func (p *report) add(r *workload.Record) error {
	began := time.Now()
	violations, counts := r.Judge()
	if p.counts == nil {
		p.counts = map[string]int{}
		p.faults = map[string]int{}
		p.longest = map[string]time.Duration{}
	}
	for name, d := range r.Longest {
		p.longest[name] = max(p.longest[name], d)
	}
	for name, n := range counts {
		p.counts[name] += n
	}
	var names []string
	for _, f := range r.Faults {
		names = append(names, f.Name)
		if f.Recovered > 0 {
			p.faults[f.Name]++
			p.longest["recovery"] = max(p.longest["recovery"], f.Recovered-f.Healed)
		}
		if f.Doubt != "" {
			p.Doubts = append(p.Doubts, fmt.Sprintf("%s in round %d, because %s", f.Name, r.Number, f.Doubt))
		}
	}
	p.Unfinished = r.More
	p.Seed = r.Seed
	p.Skipped = r.Skipped
	p.Operations = p.counts[workload.OperationsCount]
	p.length = r.Began + r.History.Recovery.End.At
	p.Rounds = append(p.Rounds, &summary{r.Number, counts[workload.OperationsCount], r.Setup, violations, newChart(r), names})
	fmt.Printf("round %d: %s: %s operations in %.0f s, judged in %.1f s\n", r.Number, strings.Join(names, ", "),
		number(counts[workload.OperationsCount]), r.History.Recovery.End.At.Seconds(), time.Since(began).Seconds())
	var page bytes.Buffer
	if err := reportPage.Execute(&page, p); err != nil {
		return err
	}
	return os.WriteFile(reportFile(), page.Bytes(), 0o644)
}

// Failed reports whether anything was violated.
func (p *report) Failed() bool {
	return slices.ContainsFunc(p.Rounds, func(s *summary) bool { return len(s.Violations) > 0 })
}

// Verdict returns the result in a few words.
func (p *report) Verdict() string {
	switch {
	case p.Failed():
		return "FAILED: a guarantee was violated"
	case p.Unfinished:
		return "INCOMPLETE: the run hasn't finished; no violation so far"
	case len(p.Skipped) > 0:
		return "INCOMPLETE: no violation, but faults were skipped"
	}
	return "PASSED: no violation"
}

// Figure is a row of a table.
type Figure struct{ Name, Value string }

// Figures returns the counts of the run.
func (p *report) Figures() []Figure {
	injected := 0
	for _, n := range p.faults {
		injected += n
	}
	all := []Figure{{"duration", p.length.Round(time.Second).String()}, {"rounds", number(len(p.Rounds))}, {"faults", number(injected)}}
	for _, name := range slices.Sorted(maps.Keys(p.longest)) {
		all = append(all, Figure{"longest " + name, fmt.Sprintf("%.1f s", p.longest[name].Seconds())})
	}
	return append(all, figuresOf(p.counts)...)
}

// Faults returns how often each fault has happened.
func (p *report) Faults() []Figure { return figuresOf(p.faults) }

// Checkers returns the names of the checkers.
func (*report) Checkers() string { return strings.Join(workload.Judges, ", ") }

func figuresOf(counts map[string]int) (all []Figure) {
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, Figure{name, number(counts[name])})
	}
	return all
}

// conclude prints the result, and returns the exit code.
func (p *report) conclude() int {
	fmt.Printf("\n| seed %d | |\n|---|--:|\n", p.Seed)
	for _, f := range p.Figures() {
		fmt.Printf("| %s | %s |\n", f.Name, f.Value)
	}
	fmt.Println()
	for _, why := range p.Skipped {
		fmt.Println("SKIPPED", why)
	}
	for _, why := range p.Doubts {
		fmt.Println("REPEATED", why)
	}
	for _, s := range p.Rounds {
		for _, v := range s.Violations {
			fmt.Printf("VIOLATION in round %d, %s: %s\n", s.Number, v.Checker, v.Text)
		}
		if len(s.Violations) > 0 { // again, because a CI may show only the last lines
			fmt.Printf("round %d of seed %d had these faults: %s\n", s.Number, p.Seed, strings.Join(s.faults, ", "))
		}
	}
	page, _ := filepath.Abs(reportFile())
	fmt.Printf("%s; the report is %s\n", p.Verdict(), page)
	switch {
	case p.Failed():
		return exitViolation
	case p.Unfinished || len(p.Skipped) > 0:
		return exitSkipped
	}
	return 0
}

// number writes n with commas.
func number(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// chart has the coordinates of a round's picture. report.html has the same sizes.
type chart struct {
	Bands           []band
	Rate            string // an SVG path, like the next two
	Median, Slowest string
	PeakRate        int
	Seconds         []tick
}

type band struct {
	Name, Title        string
	X, Fault, Recovery float64
	LabelY             int
}

type tick struct {
	X     float64
	Label string
}

const (
	chartWidth, chartHeight = 1000, 120
	bucketTime              = 250 * time.Millisecond
)

func newChart(r *workload.Record) (c chart) {
	length := r.History.Recovery.End.At + bucketTime
	x := func(t time.Duration) float64 { return math.Round(float64(t)/float64(length)*chartWidth*10) / 10 }
	for i, f := range r.Faults {
		healed, recovered := cmp.Or(f.Healed, length), cmp.Or(f.Recovered, length)
		title := fmt.Sprintf("%s of %s at %.1f s, for %.1f s; recovery took %.1f s",
			f.Name, f.Victims, f.From.Seconds(), (healed - f.From).Seconds(), (recovered - healed).Seconds())
		c.Bands = append(c.Bands, band{f.Name, title, x(f.From), max(1, x(healed-f.From)), x(recovered - healed), -4 - i%2*12})
	}
	for t, step := time.Duration(0), (length/time.Minute+1)*5*time.Second; t < length; t += step {
		c.Seconds = append(c.Seconds, tick{x(t), fmt.Sprintf("%.0f s", t.Seconds())})
	}
	buckets := make([][]time.Duration, length/bucketTime+1)
	for _, call := range r.History.Calls {
		if call.Decided() {
			i := call.End.At / bucketTime
			buckets[i] = append(buckets[i], call.End.At-call.Start.At)
			c.PeakRate = max(c.PeakRate, len(buckets[i])*int(time.Second/bucketTime))
		}
	}
	y := func(latency time.Duration) float64 { // five powers of ten from 0.1 ms
		return chartHeight * (1 - min(1, max(0, math.Log10(latency.Seconds())+4)/5))
	}
	c.Rate = fmt.Sprint("M0 ", chartHeight)
	pen := "M"
	for i, latencies := range buckets {
		at, n := x(time.Duration(i)*bucketTime), len(latencies)
		c.Rate += fmt.Sprintf("H%.1fV%.1f", min(at, chartWidth), chartHeight*(1-float64(n)/bucketTime.Seconds()/float64(max(1, c.PeakRate))))
		if n == 0 {
			pen = "M"
			continue
		}
		slices.Sort(latencies)
		at += x(bucketTime / 2)
		c.Median += fmt.Sprintf("%s%.1f %.1f", pen, at, y(latencies[n/2]))
		c.Slowest += fmt.Sprintf("%s%.1f %.1f", pen, at, y(latencies[n-1]))
		pen = "L"
	}
	c.Rate += fmt.Sprint("V", chartHeight)
	return c
}
