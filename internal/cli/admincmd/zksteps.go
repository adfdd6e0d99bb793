package admincmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// The commands in this file are for scripts.

// serviceArgs checks that the arguments are the name of a service, and one more.
func serviceArgs(c *cobra.Command, args []string) error {
	if err := twoArgs(c, args); err != nil {
		return err
	}
	if args[0] != "coord" && args[0] != "zookeeper" {
		return command.UsageError(c, fmt.Errorf("SERVICE is %q, but must be coord or zookeeper", args[0]))
	}
	return command.NoArgs(c, args[2:])
}

func newExtent(g *command.Globals) *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:   "extent SERVICE PATH",
		Short: "Print how far the files of this server reach, for coord zookeeper newest",
		Long: `Print a line of JSON that says whether the server on this machine has stopped, and how far its files reach. SERVICE is
zookeeper with its zoo.cfg as PATH, or coord with its data directory. Run the command as the user of that service.`,
		Example: `  coord zookeeper extent zookeeper /etc/zookeeper/conf/zoo.cfg --name zk1`,
		Args:    serviceArgs,
		RunE: g.AsksForever(func(_ context.Context, a *command.Invocation, args []string) error {
			x, err := extentOf(args[0], args[1])
			if err != nil {
				return moveError(a.Cmd, "read the files", err)
			}
			x.Name = cmp.Or(name, x.Name)
			return json.NewEncoder(a.IO.Out).Encode(x)
		}),
	}
	c.Flags().StringVar(&name, "name", "", "name of this server in the output (default: PATH)")
	return g.WithFlags(c)
}

func extentOf(service, path string) (zkmove.Extent, error) {
	path, err := userfile.Path(path)
	if err != nil {
		return zkmove.Extent{}, err
	}
	if service == "coord" {
		return zkmove.MemberExtent(path)
	}
	voter, err := zkmove.ReadVoter(path)
	if err != nil {
		return zkmove.Extent{}, err
	}
	return voter.Extent()
}

func newNewest(g *command.Globals) *cobra.Command {
	var minority bool
	c := &cobra.Command{
		Use:   "newest",
		Short: "Print the name of the server that has every acknowledged write",
		Long: `Read the lines of "coord zookeeper extent" from standard input, and print the name of the server with the newest files.
The command fails if one of the servers runs, or if they are no majority of the voters.`,
		Example: `  cat zk1.json zk2.json zk3.json | coord zookeeper newest`,
		Args:    command.NoArgs,
		RunE: g.AsksForever(func(_ context.Context, a *command.Invocation, _ []string) error {
			var all []zkmove.Extent
			for in := json.NewDecoder(a.Cmd.InOrStdin()); ; {
				var x zkmove.Extent
				if err := in.Decode(&x); err == io.EOF {
					break
				} else if err != nil {
					return command.UsageError(a.Cmd, fmt.Errorf("the input isn't that of coord zookeeper extent: %w", err))
				}
				all = append(all, x)
			}
			newest, err := zkmove.Newest(all, minority)
			if err == nil {
				a.Out.Line("%s", command.OneLine(all[newest].Name))
			}
			return moveError(a.Cmd, "choose the newest files", err)
		}),
	}
	c.Flags().BoolVar(&minority, "minority", false, minorityHelp)
	return g.WithFlags(c)
}

func newServes(g *command.Globals) *cobra.Command {
	var wait time.Duration
	var tlsDir string
	c := &cobra.Command{
		Use:   "serves SERVICE ADDRESS",
		Short: "Wait until coord or ZooKeeper serves ZooKeeper's clients at an address",
		Long: `Wait until SERVICE, which is coord or zookeeper, has a quorum and serves ZooKeeper's clients at ADDRESS. Then print the
server's role, such as leader.`,
		Example: `  coord zookeeper serves coord localhost:2181 --wait 1m`,
		Args:    serviceArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) (err error) {
			var secure *tls.Config
			if tlsDir != "" {
				if secure, err = (certs.ClientFiles{Dir: tlsDir}).Config(); err != nil {
					return command.TLSFilesError(command.ExitUsage, err)
				}
			}
			for end := time.Now().Add(wait); ; time.Sleep(100 * time.Millisecond) {
				s, err := zkmove.Ask(ctx, args[1], secure)
				if s.Name == args[0] {
					a.Out.Line("%s", s.Mode)
					return nil
				}
				if time.Now().After(end) || ctx.Err() != nil {
					return &command.Error{
						Code: command.ExitUnavailable, Err: fmt.Errorf("%s doesn't serve at %s", args[0], args[1]),
						Why: cmp.Or(err, errors.New(s.Name+" serves there")).Error(), Next: "read the log of " + args[0],
					}
				}
			}
		}),
	}
	c.Flags().DurationVar(&wait, "wait", 0, "how long to wait (default: ask once)")
	command.FileVar(c.Flags(), &tlsDir, "zk-tls-dir", "", "", "directory with ca.crt, and optionally tls.crt and tls.key, for a port with TLS")
	return g.WithFlags(c)
}
