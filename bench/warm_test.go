package main

import (
	"errors"
	"io"
	"math"
	"testing"
	"time"
)

func TestWarmUp(t *testing.T) {
	for _, c := range []struct {
		name    string
		rate    func(window float64) float64 // the first window is 1
		windows int
	}{
		{"flat", func(float64) float64 { return 1000 }, 1 + minSteady},
		{"noise", func(n float64) float64 { return 1000 + 40*math.Mod(n+1, 2) }, 1 + minSteady},
		{"falling", func(n float64) float64 { return 1000 - 50*n }, 1 + minSteady},
		{"short rise", func(n float64) float64 { return 1000 * min(n, 3) }, 3 + minSteady},
		{"long rise", func(n float64) float64 { return 1000 * min(n, 15) }, 30},
		{"pause between two rises", func(n float64) float64 { return 1000 * (min(n, 10) + 10*min(math.Floor(n/19), 1)) }, 38},
		{"small gains without end", func(n float64) float64 { return 1000 * math.Pow(1.02, n) }, maxWindows},
	} {
		windows := 0
		last := new(bench).warmUp("zookeeper", func(time.Duration) result {
			windows++
			return result{ops: int(c.rate(float64(windows))), took: time.Second}
		})
		if err := last.err(); err != nil || windows != c.windows {
			t.Errorf("%s: %d windows, want %d: %v", c.name, windows, c.windows, err)
		}
	}
}

// A steady rate doesn't end the warm-up while Java compiles, or before it has begun to.
func TestWarmUpWaitsForTheCompiler(t *testing.T) {
	for name, c := range map[string]struct {
		cold    result
		windows int
	}{
		"compiling":      {result{compiling: time.Second}, 20 + minSteady},
		"few operations": {result{rare: true}, 21},
	} {
		windows := 0
		new(bench).warmUp("zookeeper", func(time.Duration) (r result) {
			windows++
			if windows <= 20 {
				r = c.cold
			}
			r.ops, r.took = 1000, time.Second
			return r
		})
		if windows != c.windows {
			t.Errorf("%s: %d windows, want %d", name, windows, c.windows)
		}
	}
}

func TestWarmUpReportsErrors(t *testing.T) {
	last := new(bench).warmUp("broken", func(time.Duration) result { return result{errors: 1, example: io.EOF} })
	if err := last.err(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the error of the load", err)
	}
}

func TestShortWarmUpWithoutJava(t *testing.T) {
	windows := 0
	new(bench).warmUp("etcd", func(time.Duration) result {
		windows++
		return result{ops: 1 << windows, took: time.Second}
	})
	if windows != goWindows {
		t.Errorf("%d windows", windows)
	}
}
