package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPinOfRealFile(t *testing.T) {
	for what, c := range map[string]struct {
		change         func(name string) error
		moved, changed bool
	}{
		"longer":  {change: func(name string) error { return os.Truncate(name, 9) }},
		"shorter": {change: func(name string) error { return os.Truncate(name, 1) }, changed: true},
		"deleted": {os.Remove, true, true},
		"replaced": {func(name string) error {
			return errors.Join(os.Remove(name), os.WriteFile(name, []byte("log"), 0o600))
		}, true, true},
		"replaced by a link to it": {func(name string) error {
			return errors.Join(os.Rename(name, name+"2"), os.Symlink(name+"2", name))
		}, true, true},
	} {
		name := filepath.Join(t.TempDir(), "log")
		f, err := OS().Create(name)
		must(t, err)
		must(t, f.Truncate(3))
		pin := NewPin(OS(), name)

		must(t, c.change(name))
		if pin.Moved() != c.moved || pin.Changed() != c.changed {
			t.Errorf("%s: moved = %v, changed = %v; want %v, %v", what, pin.Moved(), pin.Changed(), c.moved, c.changed)
		}
		must(t, f.Close())
	}
}
