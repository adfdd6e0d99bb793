package command

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
)

// MomentHelp says what a [MomentFlag] takes.
const MomentHelp = `a time such as 14:02 or "2026-03-01 14:02", "10m ago", or a zxid`

var errNoMoment = errors.New("expected " + MomentHelp)

// MomentFlag takes a moment as people write it, and stores it as the API takes it.
func MomentFlag(p *string) pflag.Value { return momentFlag{p} }

type momentFlag struct{ p *string }

func (f momentFlag) String() string { return *f.p }
func (f momentFlag) Type() string   { return "time" }
func (f momentFlag) Set(s string) (err error) {
	*f.p, err = parseMoment(s, time.Now())
	return err
}

// parseMoment reads a zxid, also in hexadecimal as ZooKeeper's shell prints it, an age, or a time.
func parseMoment(s string, now time.Time) (string, error) {
	s = strings.ToLower(strings.Join(strings.Fields(s), " "))
	digits, base := s, 10
	if hex, ok := strings.CutPrefix(s, "0x"); ok {
		digits, base = hex, 16
	}
	if z, err := strconv.ParseUint(digits, base, 63); err == nil {
		return Decimal(op.Zxid(z)), nil
	}
	if unixSeconds().MatchString(s) {
		seconds, _ := strconv.ParseFloat(strings.TrimPrefix(s, "@"), 64)
		return FormatMoment(time.UnixMilli(int64(math.Round(seconds * 1000)))), nil
	}
	if t, ok := parseAge(s, now); ok {
		return FormatMoment(t), nil
	}
	t, err := parseTime(s, now)
	if err != nil {
		return "", err
	}
	return FormatMoment(t), nil
}

// FormatMoment returns a time as the API takes it.
func FormatMoment(t time.Time) string { return string(op.Time(t.UnixMilli()).Append(nil)) }

// unixSeconds matches the forms of a Unix time that can't be a zxid.
var unixSeconds = lazy.Regexp(`^(@\d{1,11}(\.\d+)?|\d{10}\.\d+)$`)

// These match the "a" and the comma of "a day, 2 hours ago".
var (
	article   = lazy.Regexp(`\ban? `)
	afterUnit = lazy.Regexp(`(\pL),`)
)

// parseAge reads "10m", "1d2h ago" or "2 weeks ago". As for date(1), "yesterday" is this time of the day before.
func parseAge(s string, now time.Time) (time.Time, bool) {
	switch s {
	case "now":
		return now, true
	case "yesterday":
		return now.AddDate(0, 0, -1), true
	}

	s = afterUnit().ReplaceAllString(strings.TrimSuffix(s, "ago"), "$1 ")
	age, err := units.Duration(article().ReplaceAllString(s, "1"))
	return now.Add(-age), err == nil && !strings.ContainsAny(s, "+-") // a sign could mean either way
}
