package config

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/limits/budget"
)

func withFlags(t *testing.T, all ...string) *Config {
	c, flags := New(), pflag.NewFlagSet("", pflag.ContinueOnError)
	c.Register(flags)
	for _, flag := range all {
		if err := flags.Parse([]string{"--" + flag}); err != nil {
			t.Fatal(err)
		}
	}
	_ = c.Load(flags, func(string) (string, bool) { return "", false }) // data-dir is missing
	return c
}

func TestDefaultsKeepTheParts(t *testing.T) {
	c := withFlags(t, "history-memory=16MiB", "max-body-memory=64MiB", "max-answer-memory=64MiB", "max-connections=16384", "max-watches=10000")
	for _, memory := range []int64{128 << 20, 1 << 30, 8 << 30, budget.Unknown} {
		if got, want := c.Budget(memory), budget.Of(memory); got != want {
			t.Errorf("with the defaults as options, the budget is %+v, want %+v", got, want)
		}
	}
}

// A limit for clients that is set applies instead of the budget, also if its value is the default.
func TestSetLimitsLeaveTheBudget(t *testing.T) {
	for _, test := range []struct {
		flag string
		want []string
	}{
		{"name=n1", nil},
		{"max-connections=16384", []string{"max-connections"}},
		{"max-connections=20000", []string{"max-connections"}},
		{"max-watches=10000", []string{"max-watches"}},
		{"max-subscriptions=5000", []string{"max-subscriptions"}},
	} {
		if got := withFlags(t, test.flag).BeyondBudget(); !slices.Equal(got, test.want) {
			t.Errorf("with --%s, %v apply instead of the budget, want %v", test.flag, got, test.want)
		}
	}
}

// emptyMember is a member without data.
type emptyMember struct{ api.Backend }

func (emptyMember) StateMemory() int64 { return 0 }

// TestLoggedBudgetApplies: the budget that a member logs has the limits of its pools.
func TestLoggedBudgetApplies(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, limit := range []int64{256 << 20, 1 << 30, 8 << 30} {
		debug.SetMemoryLimit(limit)
		for _, flag := range []string{"name=n1", "max-body-memory=256MiB", "max-body-memory=2MiB", "max-answer-memory=100MiB", "max-data=1GiB"} {
			c := withFlags(t, flag)
			b, f := c.Budget(memory.Available()), api.NewGuard(api.Config{Backend: emptyMember{}, Limits: c.Limits}).Frontend()
			logged, applied := [...]int64{b.Bodies, b.Answers, b.Clients}, [...]int64{f.Bodies.Total, f.Answers.Total, f.Memory.Total}
			if logged != applied {
				t.Errorf("--%s with %d bytes: bodies, responses and clients are logged as %v, but %v apply", flag, limit, logged, applied)
			}
		}
	}
}

func TestWarnOfMemory(t *testing.T) {
	for flag, warns := range map[string]bool{
		"name=n1": false, "max-data=143MiB": false, "max-data=144MiB": true, "history-memory=128MiB": false, "history-memory=129MiB": true,
		"segment-size=1GiB": true, "max-subscriptions=500000": false, "max-subscriptions=700000": true, "max-body-memory=64GiB": true,
		"max-body-memory=64MiB": false, "max-answer-memory=8MiB": false, "max-answer-memory=9MiB": true,
	} {
		c := withFlags(t, flag)
		got := ""
		c.warnOfMemory(func(format string, args ...any) { got += fmt.Sprintf(format, args...) }, 256<<20)
		if option, _, _ := strings.Cut(flag, "="); strings.HasPrefix(got, option) != warns || (got != "") != warns {
			t.Errorf("--%s with 256 MiB of memory: the warning is %q; want one of that option: %v", flag, got, warns)
		}
	}
}
