package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
)

const libraryRatesID = "speed of libraries"

// libraryLoad is what a script does in one window.
type libraryLoad struct {
	name, what string
	usualRate  float64 // sizes a window, so that it takes about -time
}

var (
	lockCycles   = libraryLoad{"locks", "lock cycles", 500}
	libraryLoads = []libraryLoad{{"sets", "writes", 1000}, lockCycles, {"jobs", "jobs", 400}}
)

// libraryRates has the measurements of the libraries that take only seconds.
func (b *bench) libraryRates() error {
	return b.eachLibrary(func(r libraryRun) error { return errors.Join(r.rates(), r.handovers()) })
}

func (r libraryRun) rates() error {
	versions := []language{r.language}
	if old, ok := r.language.in(r.oldClients); ok {
		versions = append(versions, old)
	} else if r.oldClients != "" {
		fmt.Printf("%s has no library for %s to compare with\n", r.oldClients, r.language.name)
	}

	var scripts []*script
	for _, l := range versions {
		p, err := l.start(r.cluster, "windows", libraryCallers)
		if err != nil {
			return err
		}
		defer p.stop()
		scripts = append(scripts, p)
	}

	for _, load := range libraryLoads {
		rates, err := r.windows(load, scripts)
		if err != nil {
			return fmt.Errorf("%s: %w", load.what, err)
		}

		what := fmt.Sprintf("%s, %d at a time", load.what, libraryCallers)
		r.add(what, perSecond, slices.Sorted(slices.Values(rates[0]))[r.repeats/2])
		if len(rates) > 1 {
			printRatio(r.language.name+", "+load.what, rates[0], "the old library", rates[1])
		}
	}
	return nil
}

// windows returns the rates of each script. The scripts take turns, also in being first.
func (r libraryRun) windows(load libraryLoad, scripts []*script) ([][]float64, error) {
	rates := make([][]float64, len(scripts))
	for round := range 1 + r.repeats {
		for turn := range scripts {
			i := (round + turn) % len(scripts)
			rate, err := r.window(load, scripts[i], fmt.Sprintf("window-%d-%d", round, i))
			if err != nil {
				return nil, err
			}

			if round > 0 { // the first one warms up
				rates[i] = append(rates[i], rate)
			}
		}
	}
	return rates, nil
}

func (r libraryRun) window(load libraryLoad, p *script, name string) (rate float64, err error) {
	each := int(math.Ceil(load.usualRate * r.took.Seconds() / float64(p.callers)))
	if load.name == "jobs" {
		if err := r.fillQueue(name, each); err != nil {
			return 0, err
		}
	}

	if _, err := fmt.Fprintln(p.in, load.name, name, each); err != nil {
		return 0, err
	}
	text, err := p.line()
	seconds, unreadable := strconv.ParseFloat(text, 64)
	return float64(each*p.callers) / seconds, cmp.Or(err, unreadable)
}

// fillQueue pushes this many items for each worker.
func (r libraryRun) fillQueue(name string, each int) error {
	var pushers sync.WaitGroup
	errs := make([]error, libraryCallers)
	for i := range errs {
		pushers.Go(func() {
			c := r.cluster.service().httpClient(0)
			defer c.close()

			for n := 0; n < each && errs[i] == nil; n++ {
				errs[i] = c.post("/v1/queues/"+name+"/items", `{"data":"job"}`, &struct{}{})
			}
		})
	}
	pushers.Wait()
	return cmp.Or(errs...)
}

// printRatio compares window by window, which cancels the changes of the machine's speed.
func printRatio(what string, own []float64, whose string, other []float64) {
	var changes []float64
	for i := range own {
		changes = append(changes, math.Log(own[i]/other[i]))
	}

	mean, stdErr := meanOf(changes)
	fmt.Printf("%s: %.3f times the rate of %s (standard error %.3f)\n", what, math.Exp(mean), whose, stdErr)
}
