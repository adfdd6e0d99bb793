package recipecmd

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/treefile"
)

// valueChange shows the change of a value for diff, history and watch. nil means no value.
type valueChange struct{ from, to *string }

const (
	excerptBytes   = 60
	excerptContext = 18 // bytes before the difference
)

// excerpt returns where the cells of both values begin, and whether they have the whole difference.
func (c valueChange) excerpt() (start int, whole bool) {
	from, to := c.texts()
	shorter, longer := min(len(from), len(to)), max(len(from), len(to))
	if longer <= excerptBytes {
		return 0, true
	}

	prefix, suffix := 0, 0
	for prefix < shorter && from[prefix] == to[prefix] {
		prefix++
	}
	for prefix+suffix < shorter && from[len(from)-1-suffix] == to[len(to)-1-suffix] {
		suffix++
	}

	end := longer - suffix + utf8.UTFMax // the last byte that differs may be inside a character
	if end > excerptBytes {
		start = max(0, prefix-excerptContext)
	}
	for start > 0 && !utf8.RuneStart(from[start]) {
		start--
	}
	return start, end-start <= excerptBytes && !strings.Contains(from+to, "\n")
}

func (c valueChange) texts() (from, to string) {
	if c.from != nil {
		from = *c.from
	}
	if c.to != nil {
		to = *c.to
	}
	return from, to
}

// cells returns both values for a table. Long ones begin shortly before their first difference.
func (c valueChange) cells() (from, to string) {
	start, _ := c.excerpt()
	return cellFrom(c.from, start), cellFrom(c.to, start)
}

func cellFrom(value *string, start int) string {
	if value == nil {
		return "-"
	}

	text := *value
	end := min(len(text), start+excerptBytes)
	cell := strconv.Quote(strings.ToValidUTF8(text[start:end], ""))
	if start > 0 {
		cell = "…" + cell
	}
	if end < len(text) {
		cell += fmt.Sprintf("… (%d bytes)", len(text))
	}
	return cell
}

// printLines prints the difference. more is the command that prints all of it; without
// one, nothing is cut.
func (c valueChange) printLines(a *command.Invocation, more string) {
	from, to := c.texts()
	lines, cut := treefile.TextDifference(from, to, more == "")
	for _, line := range lines {
		a.Out.Line("  %s", line)
	}
	if cut {
		a.Out.Line("  for all of it: %s", a.AdviseLine(more))
	}
}

// diffCommand returns the command that shows the whole change of a key. There is none for a key that
// coord config diff would take for a version, or for a change that has made no version.
func diffCommand(app, key string, from, to int64) string {
	if _, err := strconv.ParseInt(key, 10, 64); err == nil || from < 1 || from >= to {
		return ""
	}
	return command.Proposal("config diff", app, key, fmt.Sprint(from), fmt.Sprint(to))
}
