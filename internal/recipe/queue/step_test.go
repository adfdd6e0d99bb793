package queue

import "testing"

// TestNextStep has a row for each outcome, and a column for each situation of a receipt.
func TestNextStep(t *testing.T) {
	for o, want := range map[outcome]struct{ notWaiting, outsideLine, firstInLine step }{
		claimed:   {deliver, deliver, deliver},
		exhausted: {setAside, setAside, setAside},
		overtaken: {tryAgain, tryAgain, tryAgain},
		empty:     {giveUp, joinLine, awaitItem},
		refused:   {giveUp, standBack, standBack},
	} {
		got := want
		got.notWaiting = nextStep(o, false, false)
		got.outsideLine = nextStep(o, true, false)
		got.firstInLine = nextStep(o, true, true)
		if got != want {
			t.Errorf("the steps after outcome %d are %+v, want %+v", o, got, want)
		}
	}
}
