package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// The parts of a time, in lower case. Programs print them in many orders, so parseTime takes out one after the other.
var (
	clockPart   = lazy.Regexp(`(?:^| |(\d)t)(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[ap]m)?|\d\d? ?[ap]m)`)
	offsetPart  = lazy.Regexp(`(?:^| )(?:gmt|utc)?([+-])(\d\d?):?(\d\d)?(?: |$)`)
	weekdayPart = lazy.Regexp(`^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*$`)
	monthPart   = lazy.Regexp(`^(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*$`)
	zonePart    = lazy.Regexp(`^[a-z]{1,5}$`)

	clockLayouts = []string{"15:04", "15:04:05", "3pm", "3:04pm", "3:04:05pm"}
	dateLayouts  = []string{time.DateOnly, "2006/01/02", "Jan 2 2006", "2 Jan 2006"}
)

// zoneHours has the names of zones that mean one offset everywhere. CST, IST, BST and others count only as names of the user's own zone.
var zoneHours = map[string]int{
	"z": 0, "utc": 0, "gmt": 0, "wet": 0, "west": 1, "cet": 1, "cest": 2, "eet": 2, "eest": 3, "msk": 3, "hkt": 8, "jst": 9, "kst": 9,
	"aest": 10, "aedt": 11, "nzst": 12, "nzdt": 13, "edt": -4, "est": -5, "mdt": -6, "mst": -7, "pdt": -7,
}

// wallTime is a time as a clock shows it.
type wallTime struct {
	clock    time.Time      // the time of day, on the zero date
	date     string         // may be "", "today" or "yesterday"
	zoneName string         // may be empty
	zone     *time.Location // of an offset; may be nil
}

// parseTime reads a time in lower case. Without a zone, it is in that of now. Without a date, it is the latest such time.
func parseTime(s string, now time.Time) (time.Time, error) {
	w, ok := splitTime(s)
	if !ok {
		return now, errNoMoment
	}
	hours, known := zoneHours[w.zoneName]
	switch {
	case w.zone != nil:
		now, w.zoneName = now.In(w.zone), ""
	case known:
		now, w.zoneName = now.In(time.FixedZone("", hours*3600)), ""
	}
	day := now
	switch w.date {
	case "", "today":
	case "yesterday":
		day = now.AddDate(0, 0, -1)
	default:
		day, ok = parseAny(dateLayouts, w.date)
		if !ok {
			return now, errNoMoment
		}
	}
	found := w.on(day, now.Location())
	if w.date == "" {
		found = slices.DeleteFunc(found, now.Before)
		if len(found) == 0 && w.readingOn(day).After(reading(now)) {
			found = w.on(now.AddDate(0, 0, -1), now.Location())
		}
	}
	const example = "2006-01-02 15:04:05 -07:00"
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return now, fmt.Errorf("the clocks went back, so that time came twice; write %q or %q", found[0].Format(example), found[1].Format(example))
	case w.zoneName != "":
		return now, fmt.Errorf("%s is unknown, or the name of several zones; write its offset instead, such as +05:30", strings.ToUpper(w.zoneName))
	}
	return now, fmt.Errorf("the clocks went forward, and skipped that time; add the offset of the zone, such as %s", now.Format("-07:00"))
}

// splitTime takes a time apart. A date alone means its midnight.
func splitTime(s string) (w wallTime, ok bool) {
	m := clockPart().FindStringSubmatchIndex(s)
	if m != nil {
		w.clock, ok = parseAny(clockLayouts, strings.ReplaceAll(s[m[4]:m[5]], " ", ""))
		if !ok {
			return w, false
		}
		s = s[:max(m[0], m[3])] + " " + s[m[1]:]
	}
	if o := offsetPart().FindStringSubmatch(s); o != nil {
		t, err := time.Parse("-0700", fmt.Sprintf("%s%02s%02s", o[1], o[2], o[3]))
		if err != nil {
			return w, false
		}
		_, offset := t.Zone()
		w.zone, s = time.FixedZone("", offset), strings.Replace(s, o[0], " ", 1)
	}
	var date []string
	weekday := false
	for _, word := range strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(" ,()", r) }) {
		switch {
		case weekdayPart().MatchString(word):
			weekday = true
		case word == "at":
		case monthPart().MatchString(word):
			date = append(date, word[:3]) // browsers write "Sept"
		case zonePart().MatchString(word) && word != "today" && w.zoneName == "":
			w.zoneName = word
		default:
			date = append(date, word)
		}
	}
	w.date = strings.Join(date, " ")
	_, absolute := parseAny(dateLayouts, w.date)
	return w, absolute || (!weekday && (m != nil || w.date == "today"))
}

func parseAny(layouts []string, s string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// reading returns what the clock of t's zone shows, as a time in UTC.
func reading(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

func (w *wallTime) readingOn(day time.Time) time.Time {
	c := w.clock
	return time.Date(day.Year(), day.Month(), day.Day(), c.Hour(), c.Minute(), c.Second(), c.Nanosecond(), time.UTC)
}

// on returns the times of a day at which the clocks of a zone show w, in order. A change of the clocks makes that none or two, and
// time.Date would pick one.
func (w *wallTime) on(day time.Time, zone *time.Location) (found []time.Time) {
	shown := w.readingOn(day)
	for _, near := range []time.Time{shown.AddDate(0, 0, -1), shown.AddDate(0, 0, 1)} {
		_, offset := near.In(zone).Zone()
		t := shown.Add(-time.Duration(offset) * time.Second).In(zone)
		name, _ := t.Zone()
		if reading(t).Equal(shown) && (w.zoneName == "" || strings.EqualFold(name, w.zoneName)) && !slices.ContainsFunc(found, t.Equal) {
			found = append(found, t)
		}
	}
	return found
}
