package nodecmd

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

const momentHelp = `a time such as 14:02 or "2026-03-01 14:02", "10m ago", or a zxid`

// momentFlag takes a moment as people write it, and stores it as the API takes it.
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
		return command.Decimal(op.Zxid(z)), nil
	}
	t, ok := parseAge(s, now)
	if !ok {
		t, ok = parseTime(s, now)
	}
	if !ok {
		return "", errors.New("expected " + momentHelp)
	}
	return string(op.Time(t.UnixMilli()).Append(nil)), nil
}

var longUnit = regexp.MustCompile(`(day|hour|hr|minute|min|second|sec)s?`)

// parseAge reads "10m", "1h30m ago" or "2 days ago".
func parseAge(s string, now time.Time) (time.Time, bool) {
	s = longUnit.ReplaceAllStringFunc(strings.TrimSuffix(s, "ago"), func(unit string) string { return unit[:1] })
	age, unit := strings.ReplaceAll(s, " ", ""), time.Duration(1)
	if days, ok := strings.CutSuffix(age, "d"); ok {
		age, unit = days+"h", 24
	}
	d, err := time.ParseDuration(age)
	return now.Add(-d * unit), err == nil && d >= 0 && d < math.MaxInt64/unit
}

// timeParts matches a date, a time of day and a zone. Of the names of zones it takes only UTC and GMT: others are ambiguous.
var timeParts = regexp.MustCompile(`^(?:(\d{4}-\d\d-\d\d|today|yesterday)[ t])?([\d:.,]+ ?(?:am|pm)?) ?(z|utc|gmt|[+-]\d\d(?::?\d\d)?)?$`)

// parseTime reads a time in lower case. Without a zone, it is in that of now. Without a date, it is the latest such time.
func parseTime(s string, now time.Time) (time.Time, bool) {
	m := timeParts.FindStringSubmatch(s)
	if m == nil {
		t, err := time.ParseInLocation(time.DateOnly, s, now.Location())
		return t, err == nil
	}
	clock, zone := strings.ReplaceAll(m[2], " ", ""), strings.ReplaceAll(m[3], ":", "")
	switch zone {
	case "":
	case "z", "utc", "gmt":
		now = now.UTC()
	default:
		t, err := time.Parse("-0700", (zone + "00")[:5])
		if err != nil {
			return t, false
		}
		_, offset := t.Zone()
		now = now.In(time.FixedZone("", offset))
	}
	on := func(date string) (time.Time, bool) {
		for _, layout := range []string{"15:04", "15:04:05", "3pm", "3:04pm", "3:04:05pm"} {
			if t, err := time.ParseInLocation(time.DateOnly+" "+layout, date+" "+clock, now.Location()); err == nil {
				return t, true
			}
		}
		return time.Time{}, false
	}
	today, yesterday := now.Format(time.DateOnly), now.AddDate(0, 0, -1).Format(time.DateOnly)
	switch m[1] {
	case "":
		if t, ok := on(today); !t.After(now) {
			return t, ok
		}
		return on(yesterday)
	case "today":
		return on(today)
	case "yesterday":
		return on(yesterday)
	}
	return on(m[1])
}
