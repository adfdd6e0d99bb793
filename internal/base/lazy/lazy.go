// Package lazy keeps work out of the start of a process. The server and all commands are one
// binary, so each run of a command pays for the variables of all packages, and uses few of them.
package lazy

import (
	"regexp"
	"sync"
)

// patterns has the results of Regexp. It needs no lock, because packages are initialised in turn.
var patterns []func() *regexp.Regexp

// Regexp returns a function that compiles expr at its first call. It is only for the variables of a
// package.
func Regexp(expr string) func() *regexp.Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
	patterns = append(patterns, compiled)
	return compiled
}

// CompileAll panics if a pattern of this binary is invalid. A test calls it, because otherwise only
// the first use would show that.
func CompileAll() {
	for _, compile := range patterns {
		compile()
	}
}
