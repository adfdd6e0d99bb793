package locknode

import "testing"

func TestSchemeOf(t *testing.T) {
	type answer struct {
		scheme string
		shared bool
	}
	for name, want := range map[string]answer{
		"_c_8a7f1c5e-2f0b-4f6e-9d55-0c8f5a7b1e11-lock-0000000007":    {"curator-mutex", false},
		"_c_8a7f1c5e-2f0b-4f6e-9d55-0c8f5a7b1e11-__READ__0000000007": {"curator-rw", true},
		"_c_8a7f1c5e-2f0b-4f6e-9d55-0c8f5a7b1e11-__WRIT__0000000007": {"curator-rw", false},
		"_c_8a7f1c5e-2f0b-4f6e-9d55-0c8f5a7b1e11-latch-0000000007":   {"curator-latch", false},
		"8a7f1c5e2f0b4f6e9d550c8f5a7b1e11__lock__0000000007":         {"kazoo-lock", false},
		"8a7f1c5e2f0b4f6e9d550c8f5a7b1e11__rlock__2147483648":        {"kazoo-rw", true},
		"lock-0000000007":     {"curator-mutex", false},
		"__READ__7":           {},
		"guid-n_0000000007":   {},
		"0000000007":          {},
		"short":               {},
		"":                    {},
		"__READ__-0000000007": {},
	} {
		if scheme, shared := SchemeOf(name); scheme != want.scheme || shared != want.shared {
			t.Errorf("%s: %q, %v, not %+v", name, scheme, shared, want)
		}
	}
}

// TestSlots: Slots reads a semaphore's size only from names that contain SlotMark.
func TestSlots(t *testing.T) {
	for name, want := range map[string]int{
		"x" + SlotMark(3) + "0000000001": 3, SlotMark(1_000_000) + "0000000001": 1_000_000, "x-slot3-": 0, "x-slot03-0000000001": 0,
		"x-slot-1-0000000001": 0, "x-slot30000000001": 0, "x-slot0-0000000001": 0, "": 0, "-slot2-x-lock-0000000001": 0,
	} {
		if got := Slots(name); got != want {
			t.Errorf("%s: %d, not %d", name, got, want)
		}
	}
}
