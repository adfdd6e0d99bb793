//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Println("SKIPPED: the torture test needs Linux")
	os.Exit(exitSkipped)
}
