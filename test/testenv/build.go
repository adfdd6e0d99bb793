package testenv

import (
	"fmt"
	"os/exec"
)

// Build builds a main package of this module, such as cmd/coord, into the file program.
func Build(pkg, program string) error {
	// Unlike go build, go run leaves out the debug information and keeps the program in the build
	// cache. So the tests of all packages share one quick link. It calls "cp BUILT program".
	build := exec.Command("go", "run", "-exec", "cp", "github.com/coord-kv/coord/"+pkg, program)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("couldn't build %s: %w\n%s", pkg, err, out)
	}
	return nil
}
