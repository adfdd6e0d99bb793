package budget

import "testing"

func TestPartsAddUp(t *testing.T) {
	var before Budget
	for memory := int64(96 * mib); memory < 1<<40; memory += memory / 50 {
		b := Of(memory)
		if sum := b.Data + b.OldStates + b.History + b.Bodies + b.Answers + b.Clients + b.Own + b.Garbage + b.System; sum != memory {
			t.Fatalf("the parts add up to %d: %+v", sum, b)
		}
		if b.Data < before.Data || b.Clients < before.Clients {
			t.Errorf("more memory gives less room: %+v after %+v", b, before)
		}
		if p := b.PressureAt(b.Data + b.History + b.Own); p != Roomy {
			t.Errorf("without clients, a full member has the pressure %d: %+v", p, b)
		}
		if p := b.PressureAt(b.Ceiling() - b.Garbage); p != Tight {
			t.Errorf("with all parts full, the pressure is %d, want Tight: %+v", p, b)
		}
		before = b
	}
}

// An upgrade must not lower the default of max-data, which was a quarter of the memory, or an eighth below 512 MiB.
func TestMaxData(t *testing.T) {
	for memory, want := range map[int64]int64{64 * mib: 8, 256 * mib: 56, 460 * mib: 147, 512 * mib: 170, 8192 * mib: 2730, Unknown: 0} {
		if got := Of(memory).MaxData() / mib; got != want {
			t.Errorf("with %d MiB, max-data is %d MiB, want %d", memory/mib, got, want)
		}
	}
}
