package planted

import (
	"path"
	"strings"
)

// The list names files of internal/replica/core by the folder above.
func init() {
	for i, b := range bugs {
		for j, e := range b.edits {
			if dir, name := path.Split(e.file); dir == "internal/replica/" && name != "replica.go" {
				b.edits[j].file = dir + "core/" + name
			}
		}
		if !strings.Contains(b.tests, "internal/replica/") {
			bugs[i].tests = strings.Replace(b.tests, "internal/replica", "internal/replica/...", 1)
		}
	}
}
