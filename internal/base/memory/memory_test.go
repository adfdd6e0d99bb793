package memory

import (
	"errors"
	"io/fs"
	"math"
	"runtime/debug"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestLowest(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	enforced := Enforced().Bytes
	if enforced < 16<<20 {
		t.Errorf("this machine has %d bytes", enforced)
	}
	for chosen, want := range map[int64]int64{math.MaxInt64: enforced, 4 * enforced: enforced, enforced / 2: enforced / 2} {
		debug.SetMemoryLimit(chosen)
		undo := SetCeiling(enforced * 3 / 4)
		if got := Available(); got != want {
			t.Errorf("with GOMEMLIMIT=%d and a ceiling, Available() = %d, want %d", chosen, got, want)
		}
		if got, want := debug.SetMemoryLimit(-1), min(chosen, enforced*3/4); got != want {
			t.Errorf("with GOMEMLIMIT=%d, the runtime's limit is %d, want %d", chosen, got, want)
		}
		undo()
		if got := debug.SetMemoryLimit(-1); got != chosen {
			t.Errorf("after undo, the runtime's limit is %d, want %d", got, chosen)
		}
	}
}

func TestLeast(t *testing.T) {
	unreadable := errors.New("no usable mount")
	failing := func(err error) source { return source{"container", func() (uint64, error) { return 0, err }} }
	machine := source{"machine", memlimit.Limit(8)}
	for _, test := range []struct {
		sources []source
		want    Limit
	}{
		{[]source{failing(memlimit.ErrNoLimit)}, Limit{math.MaxInt64, "unknown", nil}},
		{[]source{machine, failing(memlimit.ErrNoCgroup)}, Limit{8, "machine", nil}},
		{[]source{machine, failing(unreadable)}, Limit{8, "machine", unreadable}},
		{[]source{machine, {"container", memlimit.Limit(4)}}, Limit{4, "container", nil}},
		{[]source{machine, {"container", memlimit.Limit(math.MaxUint64)}}, Limit{8, "machine", nil}},
	} {
		got := least(test.sources...)
		if got.Bytes != test.want.Bytes || got.Source != test.want.Source || !errors.Is(got.Err, test.want.Err) {
			t.Errorf("least = %+v, want %+v", got, test.want)
		}
	}
}

func TestLowestHigh(t *testing.T) {
	for _, test := range []struct {
		groups, root, slice, unit string
		want                      uint64
	}{
		{"0::/a.slice/b.service\n", "", "max\n", "512\n", 512},
		{"4:cpu:/\n0::/a.slice/b.service\n", "", "256\n", "512\n", 256},
		{"0::/a.slice/b.service\n", "", "max\n", "max\n", 0},
		{"0::/\n", "128\n", "", "", 128},
		{"10:memory:/a.slice\n", "128\n", "256\n", "", 0},
		{"", "", "", "", 0},
	} {
		files := map[string]string{
			"/proc/self/cgroup": test.groups, "/sys/fs/cgroup/memory.high": test.root, "/sys/fs/cgroup/a.slice/memory.high": test.slice,
			"/sys/fs/cgroup/a.slice/b.service/memory.high": test.unit,
		}
		got, err := lowestHigh(func(name string) ([]byte, error) {
			if files[name] == "" {
				return nil, fs.ErrNotExist
			}
			return []byte(files[name]), nil
		})
		if got != test.want || err != nil {
			t.Errorf("%+v: got %d, %v", test, got, err)
		}
	}
}
