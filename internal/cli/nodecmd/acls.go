package nodecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/acltext"
)

func newACLs(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:     "acls",
		Aliases: []string{"acl"},
		Short:   "Show and set the access control list of a node",
		Long: `Each node has an access control list (ACL), as in ZooKeeper. It isn't inherited, except within a recipe. To protect a
whole subtree, use coord rules.`,
	})
	c.AddCommand(showACL(g), setACL(g))
	return c
}

func showACL(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:     "show PATH",
		Aliases: []string{"get"},
		Short:   "Show the access control list of a node",
		Long: `Show the access control list of a node, one entry on each line. Only those who may administer the node see the hashes of
digest entries; others see x.`,
		Example:           "  coord acls show /app/db-url",
		Args:              command.PathArgs(0),
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			l, answer, err := coord.Ask(ctx, a.Client, spec.ReadACL, &spec.NodePath{Path: args[0]}, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "read the ACL of %s", args[0])
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			for _, e := range l.ACL.Entries() {
				a.Out.Line("%s", command.OneLine(acltext.Format(e)))
			}
			return nil
		}),
	})
}

func setACL(g *command.Globals) *cobra.Command {
	w, version := &command.WriteFlags{}, int64(-1)
	c := &cobra.Command{
		Use:   "set PATH ENTRY...",
		Short: "Replace the access control list of a node",
		Long: `Replace the access control list of a node. An entry is an identity, a colon and permissions. The identities are:

  world:anyone        everybody
  user:ACCOUNT        an account
  ip:ADDRESS[/BITS]   callers from these addresses
  x509:SUBJECT        a client certificate
  sasl:NAME           a user of the ZooKeeper port
  digest:NAME:HASH    a name with a password
  auth:               your own identities

Permissions are letters of cdrwa, or none: create and delete children, read, write, administer. Keep a for yourself:
without it, only an administrator can change the list again. The default is world:anyone:cdrwa.

Exit code 4: the condition isn't met.`,
		Example: "  coord acls set /app/db-url user:shop:r user:ops:cdrwa\n  coord acls set /app/db-url world:anyone:cdrwa",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				return command.UsageError(c, errors.New("the entries are missing, such as world:anyone:cdrwa"))
			}
			return command.PathArgs(len(args))(c, args)
		},
		ValidArgsFunction: g.CompletePath,
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			in := &spec.ACLWrite{NodePath: spec.NodePath{Path: args[0]}, IfVersion: spec.IfVersion{Version: &version}}
			for _, arg := range args[1:] {
				e, err := acltext.Parse(arg)
				if err != nil {
					return command.UsageError(a.Cmd, err)
				}
				in.ACL = append(in.ACL, spec.ACLEntry{Scheme: e.Scheme, ID: e.ID, Perms: spec.Perms(e.Perms.String())})
			}
			res, answer, err := coord.Ask(ctx, a.Client, spec.PutACL, in, w.WriteOptions(a.Cmd).Header())
			if errors.Is(err, coord.ErrBadVersion) {
				return &command.Error{
					Code: command.ExitConflict, Err: fmt.Errorf("couldn't set the ACL of %s", args[0]),
					Why: fmt.Sprintf("bad_version: its aversion isn't %d", version), Next: command.Proposal("stat", args[0]),
				}
			}
			if err != nil {
				return command.Failed(err, "set the ACL of %s", args[0])
			}
			printWritten(a, res, answer, fmt.Sprintf("%s aversion %d", res.Path, res.Stat.Aversion))
			return nil
		}),
	}
	c.Flags().Int64Var(&version, "if-aversion", -1, "write only if the list has this version, which coord stat shows; -1 for any")
	w.AddTo(c, false)
	return g.WithFlags(c)
}
