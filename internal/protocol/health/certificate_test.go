package health

import (
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

func TestCertificateExpiry(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		expires       time.Time
		before, after Verdict
		want          string
	}{
		{time.UnixMilli(0), Healthy, Healthy, ""},
		{now.AddDate(0, 0, 31), Healthy, Healthy, ""},
		{now.AddDate(0, 0, 30), Healthy, Healthy, "the TLS certificate of n1 expires on 2030-01-31 00:00 UTC"},
		{now, Healthy, Degraded, "the TLS certificate of n1 expired on 2030-01-01 00:00 UTC: new connections fail"},
		{now, NoQuorum, NoQuorum, "the TLS certificate of n1 expired on 2030-01-01 00:00 UTC: new connections fail"},
	} {
		r := &Report{Status: test.before, Members: []Member{{Name: "n1", CertificateExpires: op.Time(test.expires.UnixMilli())}}}
		r.checkCertificates(now)
		if r.Status != test.after || strings.Join(r.Meaning, "") != test.want {
			t.Errorf("%v: %v, %q", test.expires, r.Status, r.Meaning)
		}
	}
}
