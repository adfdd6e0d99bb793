package command

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Decimal formats a zxid.
func Decimal(z op.Zxid) string { return strconv.FormatUint(uint64(z), 10) }

// Span formats a duration. It returns "" if the duration is unknown.
func Span(d *spec.Duration) string {
	if d == nil {
		return ""
	}
	return d.String()
}

// Stamp formats a time in UTC, with milliseconds.
func Stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// LimitCell formats a limit for a table.
func LimitCell(n int64) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// Plain escapes s for a table, because names from other clients may contain any character.
func Plain(s string) string {
	switch {
	case s == "":
		return "-"
	case !printable([]byte(s)) || strings.ContainsAny(s, "\n\t"):
		return Cell([]byte(s))
	}
	return s
}

// Dash returns s, or "-" for an empty cell of a table.
func Dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
