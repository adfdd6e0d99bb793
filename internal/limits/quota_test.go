package limits

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestQuotaState(t *testing.T) {
	count, size := op.Quota{SoftCount: 50, HardCount: 100}, op.Quota{HardBytes: 100_000}
	for _, test := range []struct {
		quota        op.Quota
		nodes, bytes int64
		want         QuotaState
	}{
		{op.Quota{}, 1, 0, QuotaOK},
		{count, 50, 1000, QuotaOK},
		{count, 89, 0, AboveSoft},
		{count, 99, 0, NearlyFull},
		{count, 100, 0, Full},
		{count, 101, 0, AboveHard},
		{size, 1, 60_000, QuotaOK},
		{size, 100, 99_000, NearlyFull},
		{size, 15, 98_000, Full},
		{size, 1_000_000, 99_995, Full},
		{size, 2, 100_001, AboveHard},
		{op.Quota{HardBytes: 10}, 1, 0, QuotaOK},
		{op.Quota{HardBytes: 10}, 3, 9, Full},
		{op.Quota{HardBytes: 256}, 2, 200, QuotaOK},
	} {
		if got := StateOf(test.quota, test.nodes, test.bytes); got != test.want {
			t.Errorf("%+v: got %q, want %q", test, got, test.want)
		}
	}
}
