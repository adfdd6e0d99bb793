package memory

import (
	"errors"
	"math"
	"runtime/debug"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestAvailable(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	if n := Available(); n < 16<<20 {
		t.Errorf("this machine has %d bytes", n)
	}
	debug.SetMemoryLimit(300 << 20)
	if n := Available(); n != 300<<20 {
		t.Errorf("%d bytes, not what GOMEMLIMIT says", n)
	}
}

func TestLeast(t *testing.T) {
	none := func() (uint64, error) { return 0, errors.New("no limit") }
	for _, test := range []struct {
		limits []memlimit.Provider
		want   int64
	}{
		{[]memlimit.Provider{none, none}, math.MaxInt64},
		{[]memlimit.Provider{none, memlimit.Limit(8)}, 8},
		{[]memlimit.Provider{memlimit.Limit(4), memlimit.Limit(8)}, 4},
		{[]memlimit.Provider{memlimit.Limit(math.MaxUint64), memlimit.Limit(8)}, 8},
	} {
		if got := least(test.limits...); got != test.want {
			t.Errorf("%d, want %d", got, test.want)
		}
	}
}
