package admincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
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
	m := plannedMember{memory.OfMachine(), cfg.MaxData}
	if file != "" {
		m.applyUnit(ctx, file)
	}
	s := m.shortage(size)

	// In a container, this process has the member's limit. But an operator may also limit the
	// command alone, to protect a ZooKeeper beside it.
	if own := memory.Lowest(); own.Bytes < m.memory.Bytes && (s == nil || !s.full) {
		m.memory = own
		m.memory.Source += ", if the member has the limit of this command"
		if guess := m.shortage(size); guess != nil {
			s, guess.guessed = guess, true
		}
	}
	return s
}

// plannedMember has what limits the data of a member.
type plannedMember struct {
	memory  memory.Limit
	maxData int64 // 0 for the default
}

func (m *plannedMember) shortage(size int64) *shortage {
	b := budget.For(m.memory.Bytes, budget.Options{Data: m.maxData})
	most := b.MaxData()
	cause := fmt.Sprintf("with its memory of %s (%s)", phrase.Mebibytes(m.memory.Bytes), m.memory.Source)
	next := "give each member " + phrase.Mebibytes(budget.MemoryFor(size)) + " of memory"
	switch {
	case m.maxData > b.CollectorLimit(): // beyond which the member's measurement refuses writes
		most = b.CollectorLimit()
	case m.maxData != 0:
		cause, next = "by its option max-data", "raise or remove that option, and "+next
	}

	why := fmt.Sprintf("the data takes %s, and a member here holds %s %s", phrase.Mebibytes(size), phrase.Mebibytes(most), cause)
	switch fullness := condition.OfMemory(size, most); {
	case fullness == condition.MemoryFull:
		return &shortage{full: true, why: why + ", so it would refuse writes", next: next}
	case fullness != nil:
		return &shortage{why: why + ", which leaves little room", next: next}
	case m.memory.Err != nil:
		return &shortage{why: "couldn't read the member's memory limit: " + m.memory.Err.Error(), next: next}
	}
	return nil
}

// applyUnit adds the settings of systemd's unit coord and of its slices, which don't apply to this
// process. It leaves out a unit that runs with another configuration file.
func (m *plannedMember) applyUnit(ctx context.Context, file string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	file, _ = filepath.Abs(file)

	for unit := "coord.service"; unit != "" && unit != "-.slice"; {
		values := unitSettings(ctx, unit)
		start := values["ExecStart"]
		if strings.Contains(start, "--config") && !strings.Contains(start, file) {
			break
		}

		maxData := values[config.EnvName("max-data")]
		if flag := maxDataFlag().FindStringSubmatch(start); flag != nil {
			maxData = flag[1]
		}
		if n, err := units.Size(maxData); err == nil {
			m.maxData = n
		}

		for _, name := range []string{"MemoryMax", "MemoryHigh", "MemoryLimit", "GOMEMLIMIT"} {
			if n, err := units.Bytes(values[name]); err == nil && n > 0 && n < m.memory.Bytes { // or "infinity"
				m.memory.Bytes, m.memory.Source = n, name+" of "+unit
			}
		}
		unit = values["Slice"]
	}

	if ctx.Err() != nil {
		m.memory.Err = errors.New("systemctl show doesn't respond")
	}
}

var (
	maxDataFlag = lazy.Regexp(` --max-data[= ](\S+)`)
	variable    = lazy.Regexp(`(?m)^\s*(GOMEMLIMIT|COORD_\w+) *= *["']?([\w. ]*)`)
)

// unitSettings returns some properties and variables of a unit. Without systemd, it returns none.
func unitSettings(ctx context.Context, unit string) map[string]string {
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "--property",
		"ExecStart,Environment,EnvironmentFiles,MemoryMax,MemoryHigh,MemoryLimit,Slice", strings.TrimSuffix(unit, ".service")).Output()

	values := map[string]string{}
	var files []string
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
		if name == "EnvironmentFiles" {
			pattern, _, _ := strings.Cut(value, " (ignore_errors=")
			matches, _ := filepath.Glob(pattern)
			files = append(files, matches...)
		}
	}

	// The last assignment wins, and files override Environment.
	lines := strings.ReplaceAll(values["Environment"], " ", "\n")
	for _, name := range files {
		text, _ := os.ReadFile(name) // it may be only for root, as whom move.sh runs
		lines += "\n" + string(text)
	}
	for _, v := range variable().FindAllStringSubmatch(lines, -1) {
		values[v[1]] = v[2]
	}
	return values
}
