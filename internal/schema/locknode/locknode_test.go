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

func TestIgnores(t *testing.T) {
	const (
		curator = "_c_8a7f1c5e-2f0b-4f6e-9d55-0c8f5a7b1e11-"
		hex     = "8a7f1c5e2f0b4f6e9d550c8f5a7b1e11"
		number  = "0000000007"
	)
	others := [...]string{curator + "__WRIT__", curator + "__READ__", curator + "latch-", curator + "slot2-"}

	for stem, want := range map[string][len(others)]bool{
		curator + "lock-":      {true, true, true, true},
		curator + "__WRIT__":   {false, false, true, true},
		curator + "__READ__":   {false, false, true, true},
		curator + "latch-":     {true, true, false, true},
		hex + "__lock__":       {true, true, true, true},
		hex + "__rlock__":      {true, true, true, true},
		curator + "lease-":     {}, // Curator's semaphore counts all nodes
		"_c_" + hex + "-lock-": {}, // go-zookeeper
		"lock-":                {},
		"_c_lock-":             {},
		"x__lock__":            {},
	} {
		for i, other := range others {
			if got := Ignores(stem+number, other+number); got != want[i] {
				t.Errorf("Ignores(%q, %q) = %t, want %t", stem+number, other+number, got, want[i])
			}
		}
	}
}
