// Package servecmd has the commands that run members: serve, dev and lab, and check-config for their options. The
// commands read flags and print messages; internal/server and internal/lab do the work.
package servecmd

import (
	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/command"
)

// Commands returns the commands of this package, for the root.
func Commands(g *command.Globals) []*cobra.Command {
	return []*cobra.Command{
		newDev(g.IO), newServe(g.IO), newCheckConfig(g.IO), newLab(g.IO),
	}
}
