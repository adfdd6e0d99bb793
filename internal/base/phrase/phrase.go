// Package phrase words quantities and lists for messages.
package phrase

import (
	"fmt"
	"strings"
)

// Plural returns a number with its noun, such as "1 node" or "2 nodes".
func Plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Mebibytes returns a number of bytes in MiB, with a decimal place below 10 MiB. A negative number counts as 0.
func Mebibytes(n int64) string {
	if n < 10<<20 {
		return fmt.Sprintf("%.1f MiB", float64(max(0, n))/(1<<20))
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

// List joins words with commas, and the last two with a conjunction, such as "n1, n2 and n3".
func List(words []string, conjunction string) string {
	last := len(words) - 1
	if last < 1 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}
