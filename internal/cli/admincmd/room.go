package admincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/protocol/budget"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/server/config"
)

// This file compares a state with the memory of a member that doesn't run yet.

// shortage says that a member would have little or no room beside its data.
type shortage struct {
	full      bool // it would refuse writes
	guessed   bool // from the limits of this process, which the member may not have
	why, next string
}

func (s *shortage) String() string { return s.why + "; " + s.next }

// findShortage returns nil if a member on this machine has room to spare beside data of that size.
// file is the member's configuration file, and may be empty.
func findShortage(ctx context.Context, cfg *config.Config, file string, size int64) *shortage {
	limit := memory.OfMachine()
	if file != "" {
		limit = lowerByUnit(ctx, limit, file)
	}
	s := shortageWith(cfg, limit, size)

	// In a container, this process has the member's limit. But an operator may also limit the
	// command alone, to protect a ZooKeeper beside it.
	if own := memory.Lowest(); own.Bytes < limit.Bytes && (s == nil || !s.full) {
		own.Source += ", if the member has the limit of this command"
		if guess := shortageWith(cfg, own, size); guess != nil {
			s, guess.guessed = guess, true
		}
	}
	return s
}

func shortageWith(cfg *config.Config, limit memory.Limit, size int64) *shortage {
	b := cfg.Budget(limit.Bytes)
	most := b.MaxData()
	cause := fmt.Sprintf("with its memory of %s (%s)", phrase.Mebibytes(limit.Bytes), limit.Source)
	next := "give each member " + phrase.Mebibytes(budget.MemoryFor(size)) + " of memory"
	switch {
	case cfg.MaxData > b.CollectorLimit(): // beyond which the member's measurement refuses writes
		most = b.CollectorLimit()
	case cfg.MaxData != 0:
		cause, next = "by its option max-data", "raise or remove that option, and "+next
	}

	why := fmt.Sprintf("the data takes %s, and a member here holds %s %s", phrase.Mebibytes(size), phrase.Mebibytes(most), cause)
	switch fullness := condition.OfMemory(size, most); {
	case fullness == condition.MemoryFull:
		return &shortage{full: true, why: why + ", so it would refuse writes", next: next}
	case fullness != nil:
		return &shortage{why: why + ", which leaves little room", next: next}
	case limit.Err != nil:
		return &shortage{why: "couldn't read the member's memory limit: " + limit.Err.Error(), next: next}
	}
	return nil
}

// lowerByUnit adds the limits of systemd's unit coord and of its slices, which don't apply to this
// process. It leaves out a unit that runs with another configuration file.
func lowerByUnit(ctx context.Context, limit memory.Limit, file string) memory.Limit {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	file, _ = filepath.Abs(file)

	for unit := "coord.service"; unit != "" && unit != "-.slice"; {
		values := unitProperties(ctx, unit)
		if start := values["ExecStart"]; strings.Contains(start, "--config") && !strings.Contains(start, file) {
			break
		}

		for _, name := range []string{"MemoryMax", "MemoryHigh", "MemoryLimit", "GOMEMLIMIT"} {
			if n, err := units.Bytes(values[name]); err == nil && n > 0 && n < limit.Bytes { // or "infinity"
				limit.Bytes, limit.Source = n, name+" of "+unit
			}
		}
		unit = values["Slice"]
	}

	if ctx.Err() != nil {
		limit.Err = errors.New("systemctl show doesn't respond")
	}
	return limit
}

// unitProperties returns some properties of a unit, and its variable GOMEMLIMIT. Without systemd,
// it returns none.
func unitProperties(ctx context.Context, unit string) map[string]string {
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "--property",
		"ExecStart,Environment,EnvironmentFiles,MemoryMax,MemoryHigh,MemoryLimit,Slice", strings.TrimSuffix(unit, ".service")).Output()

	values, files := map[string]string{}, ""
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
		if name == "EnvironmentFiles" {
			file, _, _ := strings.Cut(value, " (ignore_errors=")
			text, _ := os.ReadFile(file) // it may be optional, or only for root, as whom move.sh runs
			files += "\n" + string(text)
		}
	}

	// The last assignment wins, and files override Environment.
	for _, m := range goMemoryLimit.FindAllStringSubmatch(strings.ReplaceAll(values["Environment"], " ", "\n")+files, -1) {
		values["GOMEMLIMIT"] = m[1]
	}
	return values
}

var goMemoryLimit = regexp.MustCompile(`(?m)^\s*GOMEMLIMIT *= *["']?(\w*)`)
