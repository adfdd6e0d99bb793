//go:build unix

package command

import (
	"os"
	"testing"
)

func TestDevicesAreNoTerminals(t *testing.T) {
	for _, name := range []string{os.DevNull, "/dev/zero"} {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if IsTerminal(f) {
			t.Errorf("IsTerminal(%s) = true; want false", name)
		}
	}
}
