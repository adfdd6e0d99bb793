package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// line is a typed command line, without the program that follows a "--". It is read only for hints,
// and goes on where the library would stop at a mistake.
type line struct {
	named  *cobra.Command // cobra stops before this command if an earlier flag is unknown
	flags  []string       // the words that are flags, without their values
	early  []string       // those of them before the name of the command
	args   []string       // the other words after that name
	dashes bool           // there is a "--"
}

func readLine(root *cobra.Command, words []string) line {
	l := line{named: root}
	var rest []string
	if end := slices.Index(words, "--"); end >= 0 {
		words, rest = words[:end], words[end+1:]
		l.dashes = true
	}

	// Without "--", the second argument in a row begins the program, which has its own flags.
	arguments := 0
	for i := 0; i < len(words) && (arguments < 2 || !l.lacksDashes()); i++ {
		name, _, joined := strings.Cut(words[i], "=")
		switch sub := subcommand(l.named, words[i]); {
		case sub != nil && (arguments == 0 || len(l.flags) > 0):
			l.named, l.early = sub, l.flags
			l.args, arguments = nil, 0
		case len(name) < len("-n") || name[0] != '-':
			l.args, arguments = append(l.args, words[i]), arguments+1
		default:
			l.flags, arguments = append(l.flags, name), 0
			f := cmp.Or(lookup(l.named, name), lookup(root, name))
			numberFollows := i+1 < len(words) && isNumber(words[i+1])
			takesValue := (f == nil && numberFollows) || (f != nil && f.NoOptDefVal == "")
			if takesValue && !joined {
				i++
			}
		}
	}

	if !l.runsProgram() {
		l.args = append(l.args, rest...)
	}
	return l
}

func isNumber(word string) bool { return word != "" && strings.Trim(word, "0123456789.") == "" }

func (l line) runsProgram() bool { return strings.Contains(l.named.Use, "-- CMD") }

// lacksDashes reports whether a program must follow a "--" that isn't there.
func (l line) lacksDashes() bool { return !l.dashes && strings.Contains(l.named.Use, " -- CMD") }

func (l line) hasPattern() bool { return len(l.args) > 0 && strings.Contains(l.args[0], "*") }

// lookup returns the flag of c that is typed as "--name" or "-n", or nil.
func lookup(c *cobra.Command, typed string) *pflag.Flag {
	if name, long := strings.CutPrefix(typed, "--"); long {
		return c.Flags().Lookup(name)
	}
	if len(typed) == len("-n") {
		return c.Flags().ShorthandLookup(typed[1:])
	}
	return nil
}
