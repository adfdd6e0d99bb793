package fsm

import "testing"

// TestDeprecatedNames: the deprecated names still describe lock nodes as the state machine reads them.
func TestDeprecatedNames(t *testing.T) {
	const number = "0000000007"
	if name := "x" + SlotName(3) + number; name != "x-slot3-"+number || Slots(name) != 3 || Slots("x-lock-"+number) != 0 {
		t.Errorf("name with SlotName(3) = %q, Slots(name) = %d, Slots(a lock's name) = %d; want %q, 3, 0",
			name, Slots(name), Slots("x-lock-"+number), "x-slot3-"+number)
	}
	if len(Dialects) == 0 {
		t.Error("there are no dialects")
	}
	for _, d := range Dialects {
		if class, scheme := Classify("x" + d.Exclusive + number); class != Exclusive || scheme == "" {
			t.Errorf("an exclusive node of %s is %v in scheme %q", d.Name, class, scheme)
		}
		if class, scheme := Classify("x" + d.Shared + number); d.Shared != "" && (class != Shared || scheme != d.Name) {
			t.Errorf("a shared node of %s is %v in scheme %q", d.Name, class, scheme)
		}
	}
}
