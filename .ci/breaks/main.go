// Breaks reads the incompatible changes that .ci/compat has found from standard input, and fails
// unless the steps in CHANGELOG.md name each. It runs in the root of the checkout.
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/coord-kv/coord/test/compat"
	"github.com/coord-kv/coord/test/testenv"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	report, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	changelog, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return err
	}
	return compat.Check(string(changelog), testenv.LastRelease, compat.ParseReport(string(report)))
}
