package command

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// WithoutPatterns adds to the checks of a watch that no name in its arguments ends in *. A watch
// accepts a name that doesn't exist, so it would wait forever.
func WithoutPatterns(check cobra.PositionalArgs, instead string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		for _, arg := range args {
			if strings.Contains(arg+"/", "*/") {
				return UsageError(c, fmt.Errorf("can't watch %q: * is no wildcard; %s", arg, instead))
			}
		}
		return check(c, args)
	}
}
