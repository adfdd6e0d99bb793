package fsm

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

func TestRetryUse(t *testing.T) {
	const address, client = "10.0.0.1", "ip:10.0.0.1"
	for name, test := range map[string]struct {
		load       func(*keyFixture)
		keys, rate limits.ClientUse
	}{
		"only the last minute counts for the rate": {
			load: func(f *keyFixture) {
				f.write(0, address, 100)
				f.Apply(&op.Batch{Age: 61_000})
				f.write(0, address, 30)
				f.write(0, "10.0.0.2", 20)
			},
			keys: limits.ClientUse{Client: client, Used: 130, Limit: 100_000},
			rate: limits.ClientUse{Client: client, Used: 30, Limit: 1666},
		},
		"a live session has no rate": {
			load: func(f *keyFixture) { f.write(f.open(), address, 100) },
			keys: limits.ClientUse{Client: client, Session: 1, Used: 100, Limit: 100_000},
		},
		"an ended session doesn't count": {
			load: func(f *keyFixture) {
				f.write(f.open(), address, 100)
				f.close(1)
			},
		},
		"among very many owners": {
			load: func(f *keyFixture) {
				f.write(f.open(), address, 100)
				for i := range maxKeyOwners {
					f.write(0, fmt.Sprintf("10.1.%d.%d", i/256, i%256), 1)
				}
			},
			keys: limits.ClientUse{Client: client, Session: 1, Used: 100, Limit: 100_000},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newKeyFixture(t, MaxLevel)
			test.load(f)

			got := f.View().RetryUse()
			if got.Keys != test.keys || got.Rate != test.rate || got.Bytes.Client != test.keys.Client {
				t.Errorf("RetryUse() = %+v, want the keys %+v, the bytes of that client, and the rate %+v",
					got, test.keys, test.rate)
			}
		})
	}
}
