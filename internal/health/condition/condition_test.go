package condition

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		l, began := NewList(slog.New(slog.NewTextHandler(&log, nil))), time.Now()
		expect := func(what, list string, logged ...string) {
			t.Helper()
			got := ""
			for _, c := range l.Current() {
				got += fmt.Sprintf("[%s %s %s %s]", c.Name, c.Subject, c.Cause, c.Since.Sub(began))
			}
			if got != list || strings.Count(log.String(), "\n") != len(logged) {
				t.Fatalf("%s: the list has %s, want %s; the log has %q, want %q", what, got, list, &log, logged)
			}
			for _, text := range logged {
				if !strings.Contains(log.String(), text) {
					t.Errorf("%s: %q isn't in the log: %s", what, text, &log)
				}
			}
			log.Reset()
		}
		l.Set(OlderCopy, "n3", errors.New("a"))
		expect("the start", "[older-copy n3 a 0s]", "coord members replace n3")
		time.Sleep(time.Second)
		l.Raise(OlderCopy, "n3", "b")
		expect("another cause soon", "[older-copy n3 b 0s]")
		time.Sleep(logInterval)
		l.Raise(OlderCopy, "n3", "b")
		expect("another cause later", "[older-copy n3 b 0s]", "cause=b")
		time.Sleep(logInterval)
		l.Raise(OlderCopy, "n3", "b")
		expect("the same cause", "[older-copy n3 b 0s]")
		l.Set(OlderCopy, "n3", nil)
		expect("the end", "", "lasted=2m1s")

		began = time.Now()
		slot := Slot{List: l}
		slot.Raise(Adding, "n4", "a")
		slot.Raise(Removing, "n4", "a")
		expect("a slot, within the quiet time", "[member-change n4 a 0s]")
		time.Sleep(Removing.Quiet)
		slot.Raise(Removing, "n4", "a")
		slot.Clear()
		expect("after the quiet time", "", "the removal", "has ended")

		l.Raise(PeerPort, "", "a")
		time.Sleep(PeerPort.Lasts + time.Second)
		expect("not raised again", "", "level=ERROR")
	})
}

func TestKinds(t *testing.T) {
	for _, k := range kinds {
		if Find(k.ID) != k {
			t.Errorf("two kinds have the id %s: give %q an ID", k.ID, k.Problem)
		}
		if strings.Contains(k.Repair, ": coord ") {
			t.Errorf("the repair of %s has a command: move it to Command", k.ID)
		}
	}
}

func TestOfCertificates(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	valid := func(lifetime, left time.Duration) Validity { return Validity{now.Add(left - lifetime), now.Add(left)} }
	const year = 365 * day
	for _, c := range []struct {
		chain []Validity
		want  *Kind
	}{
		{[]Validity{valid(year, 31*day)}, nil},
		{[]Validity{valid(year, 30*day)}, CertificateExpiring},
		{[]Validity{valid(year, 3*day)}, CertificateExpiring},
		{[]Validity{valid(year, 2*day)}, CertificateUrgent},
		{[]Validity{valid(year, 0)}, CertificateExpired},
		{[]Validity{valid(90*day, 29*day)}, nil}, // cert-manager is renewing it
		{[]Validity{valid(day, 7*time.Hour)}, nil},
		{[]Validity{valid(day, 4*time.Hour)}, CertificateExpiring},
		{[]Validity{valid(day, time.Hour)}, CertificateUrgent},
		{[]Validity{valid(day, day), valid(10*year, 20*day)}, CertificateExpiring},
		{[]Validity{valid(day, time.Hour), valid(10*year, 20*day)}, CertificateUrgent},
		{[]Validity{{Until: now.Add(20 * day)}}, CertificateExpiring},
	} {
		if got, _ := OfCertificates(now, c.chain...); got != c.want {
			t.Errorf("OfCertificates(%v, %v) = %+v, want %+v", now, c.chain, got, c.want)
		}
	}
}
