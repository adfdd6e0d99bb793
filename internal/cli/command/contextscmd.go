package command

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server/config"
)

// Contexts returns the command that edits the file of contexts.
func Contexts(g *Globals) *cobra.Command {
	c := Parent(&cobra.Command{
		Use:   "contexts",
		Short: "Store the endpoints and credentials of several clusters",
		Long: `Store the endpoints, credentials and TLS files of several clusters with names, in
~/.config/coord/contexts.yaml. Only you can read this file.

A command takes its cluster and its caller from the first of these that has them:

  1. flags, such as --endpoints and --token-file
  2. the context of --context
  3. variables, such as COORD_ENDPOINTS and COORD_TOKEN
  4. the command that runs this one, such as coord lock
  5. the context of COORD_CONTEXT
  6. the current context
  7. the socket admin.sock in COORD_DATA_DIR, if a member listens there and no credentials are set
  8. ` + endpoint.Default.String() + `

The credentials of 2, 4, 5 and 6 go only to their own endpoints. If --context names another cluster than the command
would use without it, the variables of endpoints, credentials and TLS are ignored, with a warning.`,
	})
	c.AddCommand(contextLs(g), contextAdd(g), contextUse(g), contextRm(), Explain(g))
	return c
}

// oneName allows one argument, the name of a context.
func oneName(c *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return UsageError(c, errors.New("the name of a context is missing"))
	case len(args) > 1:
		return UsageError(c, fmt.Errorf("unexpected argument %q", args[1]))
	}
	return nil
}

func (all *contexts) has(name string) error {
	if _, ok := all.Contexts[name]; ok {
		return nil
	}
	return noContext(name, ExitNotFound)
}

// warnOfVariables says if commands won't use the current context as it is.
func (all *contexts) warnOfVariables(g *Globals) {
	cx, ok := all.Contexts[all.Current]
	if names := overridingVariables(all.Current, cx); ok && len(names) > 0 {
		g.Warn("the current context %s is overridden by %s; unset that, or use --context",
			Pasteable(all.Current), phrase.List(names, "and"))
	}
}

// completeContext completes the name of a context.
func completeContext(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	all, err := loadContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return slices.Sorted(maps.Keys(all.Contexts)), cobra.ShellCompDirectiveNoFileComp
}

func contextLs(g *Globals) *cobra.Command {
	return &cobra.Command{
		Use:     "ls",
		Short:   "List the contexts; the current one is marked with a star",
		Example: "  coord contexts ls",
		Args:    NoArgs,
		RunE: func(*cobra.Command, []string) error {
			all, err := loadContexts()
			if err != nil {
				return err
			}
			p := NewPrinter(&Globals{IO: g.IO, Color: "never"})
			var rows [][]string
			for _, name := range slices.Sorted(maps.Keys(all.Contexts)) {
				star, cx := " ", all.Contexts[name]
				if name == all.Current {
					star = "*"
				}
				rows = append(rows, []string{star, name, shownEndpoints(cx.Endpoints), Dash(cx.User)})
			}
			p.Table(rows)
			defer all.warnOfVariables(g)
			return p.Flush()
		},
	}
}

func contextAdd(g *Globals) *cobra.Command {
	cx, use := aContext{}, false
	c := &cobra.Command{
		Use:   "add NAME --endpoints URL,...",
		Short: "Add a context, or replace it",
		Long: "Add a context, or replace it. The first one becomes the current one. It stores the name of a token file, else the\n" +
			"token in COORD_TOKEN, or with --user the password in COORD_PASSWORD, and says which. Commands that are running get\n" +
			"the new token.",
		Example: `  coord contexts add prod --endpoints n1,n2,n3 --cacert ca.crt --token-file ops.token --use
  COORD_PASSWORD=secret coord contexts add staging -e http://s1:7070 --user ann`,
		Args: oneName,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if _, err := checkEndpoints(c, cx.Endpoints); err != nil {
			return err
		}
		stored, err := cx.complete()
		if err != nil {
			return UsageError(c, err)
		}

		all, err := editContexts(func(all *contexts) error {
			all.Contexts[args[0]] = cx
			if use || all.Current == "" {
				all.Current = args[0]
			}
			return nil
		})
		if err != nil {
			return err
		}

		g.Note("context %s has %s", Pasteable(args[0]), stored)
		for _, name := range []string{"cacert", "tls-dir"} {
			if variable := config.EnvName(name); os.Getenv(variable) != "" && !cx.hasTLS() {
				g.Note("%s isn't stored; if this cluster needs it, add the context again with --%s", variable, name)
			}
		}
		if use {
			all.warnOfVariables(g)
		}
		return nil
	}
	f := c.Flags()
	f.StringSliceVarP(&cx.Endpoints, "endpoints", "e", nil, "members of the cluster")
	f.StringVar(&cx.User, "user", "", "user name for this cluster")
	PathVar(f, &cx.TokenFile, "token-file", "", "", "file with the token of an account")
	PathVar(f, &cx.TLSDir, "tls-dir", "", "", "directory with ca.crt, and optionally the client's tls.crt and tls.key")
	PathVar(f, &cx.CACert, "cacert", "", "", "file with the CAs that verify the members")
	f.BoolVar(&use, "use", false, "make this the current context")
	return c
}

// complete checks the flags of a new context, and adds the credentials of the environment. It
// returns their description, because an exported token may be that of another cluster.
func (cx *aContext) complete() (credentials string, _ error) {
	if err := checkUser(cx.User); err != nil {
		return "", err
	}
	if cx.CACert != "" {
		if _, err := certs.ReadCertificates(cx.CACert); err != nil {
			return "", fmt.Errorf("--cacert: %w", err)
		}
	}

	origin := ""
	if cx.User != "" {
		cx.Password = os.Getenv("COORD_PASSWORD")
	} else if cx.TokenFile == "" {
		cx.Token = envToken()
		if cx.Token == "" {
			cx.TokenFile, origin = os.Getenv("COORD_TOKEN_FILE"), ", from COORD_TOKEN_FILE"
		}
	}
	if cx.TokenFile != "" {
		if _, err := readToken(cx.TokenFile); err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
	}
	cx.TLSDir, cx.CACert = absolute(cx.TLSDir), absolute(cx.CACert)
	cx.TokenFile = absolute(cx.TokenFile)

	switch {
	case cx.Password != "":
		return "the password in COORD_PASSWORD", nil
	case cx.TokenFile != "":
		return "the token file " + Pasteable(cx.TokenFile) + origin, nil
	case cx.Token != "":
		return "a copy of the token in COORD_TOKEN", nil
	case cx.User != "":
		return "no password", nil
	}
	return "no token", nil
}

func contextUse(g *Globals) *cobra.Command {
	return &cobra.Command{
		Use:               "use NAME",
		Short:             "Make a context the current one",
		Example:           "  coord contexts use prod",
		Args:              oneName,
		ValidArgsFunction: completeContext,
		RunE: func(_ *cobra.Command, args []string) error {
			all, err := editContexts(func(all *contexts) error {
				all.Current = args[0]
				return all.has(args[0])
			})
			if err == nil {
				all.warnOfVariables(g)
			}
			return err
		},
	}
}

func contextRm() *cobra.Command {
	return &cobra.Command{
		Use:               "rm NAME",
		Short:             "Remove a context",
		Example:           "  coord contexts rm staging",
		Args:              oneName,
		ValidArgsFunction: completeContext,
		RunE: func(_ *cobra.Command, args []string) error {
			_, err := editContexts(func(all *contexts) error {
				if err := all.has(args[0]); err != nil {
					return err
				}
				delete(all.Contexts, args[0])
				if all.Current == args[0] {
					all.Current = ""
				}
				return nil
			})
			return err
		},
	}
}
