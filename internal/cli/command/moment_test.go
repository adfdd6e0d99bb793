package command

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParseMoment(t *testing.T) {
	now := time.Date(2026, 3, 10, 15, 0, 0, 0, time.FixedZone("", 2*3600))
	for text, want := range map[string]string{
		"4711": "4711", "0x1F": "31", "010": "10",
		"14:02": "2026-03-10T12:02:00.000Z", " 9:02:03 ": "2026-03-10T07:02:03.000Z", "23:50": "2026-03-09T21:50:00.000Z", "12:30Z": "2026-03-10T12:30:00.000Z",
		"10m ago": "2026-03-10T12:50:00.000Z", "1h": "2026-03-10T12:00:00.000Z", "2 D Ago": "2026-03-08T13:00:00.000Z",
		"2026-03-01 14:02": "2026-03-01T12:02:00.000Z", "2026-03-01": "2026-02-28T22:00:00.000Z", "2026-03-01T14:02:03.456-01:00": "2026-03-01T15:02:03.456Z",
		"10 minutes ago": "2026-03-10T12:50:00.000Z", "1 hour 30 min ago": "2026-03-10T11:30:00.000Z", "1 day ago": "2026-03-09T13:00:00.000Z",
		"yesterday 14:02": "2026-03-09T12:02:00.000Z", "Today 2:02 PM": "2026-03-10T12:02:00.000Z", "9am": "2026-03-10T07:00:00.000Z",
		"12:30 UTC": "2026-03-10T12:30:00.000Z", "14:02 UTC": "2026-03-09T14:02:00.000Z", "1:00+13": "2026-03-10T12:00:00.000Z",
		"2026-03-01 14:02:03 +0530": "2026-03-01T08:32:03.000Z", "2026-03-01 14:02:03,456 +01:00": "2026-03-01T13:02:03.456Z",
		"yesterday": "2026-03-09T13:00:00.000Z", "1 week ago": "2026-03-03T13:00:00.000Z", "1d2h": "2026-03-09T11:00:00.000Z",
		"an hour ago": "2026-03-10T12:00:00.000Z", "500ms": "2026-03-10T12:59:59.500Z", "today": "2026-03-09T22:00:00.000Z",
		// date in several locales and with its flags, zkCli.sh stat, the console, and Go's logs.
		"Sun Mar  1 14:02:03 UTC 2026": "2026-03-01T14:02:03.000Z", "Sun  1 Mar 14:02:03 CET 2026": "2026-03-01T13:02:03.000Z",
		"Sun 01 Mar 2026 02:02:03 PM EST": "2026-03-01T19:02:03.000Z", "Sun Mar  1 02:02:03 PM -03 2026": "2026-03-01T17:02:03.000Z",
		"Sun, 01 Mar 2026 14:02:03 +0100": "2026-03-01T13:02:03.000Z", "2026-03-01 14:02:03.123456789+01:00": "2026-03-01T13:02:03.123Z",
		"2026-03-01T14:02:03,123456789+00:00": "2026-03-01T14:02:03.123Z", "@1772373723": "2026-03-01T14:02:03.000Z",
		"1772373723.25": "2026-03-01T14:02:03.250Z", "Sun Mar 01 14:02:03 GMT+05:30 2026": "2026-03-01T08:32:03.000Z",
		"1 Mar 2026, 14:02:03": "2026-03-01T12:02:03.000Z", "26 Sept 2025, 21:48:03": "2025-09-26T19:48:03.000Z",
		"2026-03-01 14:02:03 +0100 CET": "2026-03-01T13:02:03.000Z", "2026/03/01 14:02:03": "2026-03-01T12:02:03.000Z",
		"friday 14:02": "", "Mar 1 14:02": "", "01/03/2026 14:02": "",
		"14:02 IST": "", "14.02": "", "3 months ago": "", "14:02 +99": "",
		"": "", "noon": "", "-5m": "", "25:00": "",
	} {
		if got, err := parseMoment(text, now); got != want || (err != nil) != (want == "") {
			t.Errorf("parseMoment(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}

// TestChangeOfClocks: a time that came twice, or not at all, is refused unless its zone tells which one is meant.
func TestChangeOfClocks(t *testing.T) {
	london, err := time.LoadLocation("Europe/London")
	if err != nil {
		t.Fatal(err)
	}
	autumn := time.Date(2026, 10, 25, 1, 20, 0, 0, time.UTC) // 20 minutes after the clocks went back from 2:00 to 1:00
	spring := time.Date(2026, 3, 29, 9, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		now        time.Time
		text, want string
	}{
		{autumn, "1:50", "2026-10-25T00:50:00.000Z"}, // the second one is still to come
		{autumn, "1:10", `write "2026-10-25 01:10:00 +01:00" or "2026-10-25 01:10:00 +00:00"`},
		{autumn, "25 Oct 2026, 01:50:00", "came twice"},
		{autumn, "Sun Oct 25 01:10:00 BST 2026", "2026-10-25T00:10:00.000Z"},
		{autumn, "1:10 GMT", "2026-10-25T01:10:00.000Z"},
		{autumn, "23:00", "2026-10-24T22:00:00.000Z"},
		{spring, "1:30", "skipped that time"},
		{spring, "1:30 IST", "write its offset"},
	} {
		got, err := parseMoment(test.text, test.now.In(london))
		if got != test.want && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("parseMoment(%q) at %s = %q, %v; want %s", test.text, test.now, got, err, test.want)
		}
	}
}
