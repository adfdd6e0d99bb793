package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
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
would use without it, the variables of endpoints, credentials and TLS are ignored, with a warning. A COORD_CONTEXT that
the program of 4 sets wins over 4. Variables that contradict each other are an error, unless a flag decides.`,
	})
	c.AddCommand(contextLs(g), contextAdd(g), contextUse(), contextRm(), contextExplain(g))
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

// use makes a context the current one, unless the next command would go elsewhere all the same.
func (all *contexts) use(name string) error {
	if err := all.has(name); err != nil {
		return err
	}
	if names := contradictingVariables(name, all.Contexts[name]); len(names) > 0 {
		return &Error{
			Code: ExitUsage, Err: fmt.Errorf("couldn't switch to context %s", Pasteable(name)),
			Why:  "commands would still use " + phrase.List(names, "and") + ", so nothing was changed",
			Next: "run unset " + strings.Join(names, " ") + ", and try again; or give --context " + Pasteable(name) + " to each command",
		}
	}
	all.Current = name
	return nil
}

// warnOfVariables says if commands won't use the current context as it is.
func (all *contexts) warnOfVariables(g *Globals) {
	cx, ok := all.Contexts[all.Current]
	if names := contradictingVariables(all.Current, cx); ok && len(names) > 0 {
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
		Long: `Add a context, or replace it. The first one becomes the current one. It stores the name of --token-file, or the token
itself if that is "-" or a pipe. With --user, it stores the password in COORD_PASSWORD. It takes no token from the
environment, because that may belong to another cluster. Commands that are running get the new token.`,
		Example: `  coord contexts add prod --endpoints n1,n2,n3 --cacert ca.crt --token-file ops.token --use
  printenv COORD_TOKEN | coord contexts add test -e https://t1:7070 --token-file -
  COORD_PASSWORD=secret coord contexts add staging -e http://s1:7070 --user ann`,
		Args: oneName,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if _, err := checkEndpoints(c, cx.Endpoints, cx.hasCredentials() && !cx.hasTLS()); err != nil {
			return err
		}
		stored, err := cx.complete(g.IO.In)
		if err != nil {
			return UsageError(c, err)
		}

		err = editContexts(func(all *contexts) error {
			if !cx.hasCredentials() && all.Contexts[args[0]].hasCredentials() {
				return &Error{
					Code: ExitUsage, Err: fmt.Errorf("context %s would lose its credentials", Pasteable(args[0])),
					Why:  "this line has no --token-file, and exported tokens aren't stored, so nothing was changed",
					Next: "give --token-file FILE, or --token-file - and the token as input; to drop the credentials, first run: " + Proposal("contexts rm", args[0]),
				}
			}
			all.Contexts[args[0]] = cx
			if use {
				return all.use(args[0])
			}
			all.Current = cmp.Or(all.Current, args[0])
			return nil
		})
		if err != nil {
			return err
		}

		g.Note("context %s has %s", Pasteable(args[0]), stored)
		if exported := exportedTokenVariable(); exported != "" && !cx.hasCredentials() {
			g.Note("%s isn't stored; if this cluster needs it, add the context again with --token-file", exported)
		}
		for _, name := range []string{"cacert", "tls-dir"} {
			if variable := config.EnvName(name); os.Getenv(variable) != "" && !cx.hasTLS() {
				g.Note("%s isn't stored; if this cluster needs it, add the context again with --%s", variable, name)
			}
		}
		return nil
	}
	f := c.Flags()
	f.StringSliceVarP(&cx.Endpoints, "endpoints", "e", nil, "members of the cluster")
	f.StringVar(&cx.User, "user", "", "user name for this cluster")
	PathVar(f, &cx.TokenFile, "token-file", "", "", `file with the token of an account; "-" stores the token of standard input`)
	PathVar(f, &cx.TLSDir, "tls-dir", "", "", "directory with ca.crt, and optionally the client's tls.crt and tls.key")
	PathVar(f, &cx.CACert, "cacert", "", "", "file with the CAs that verify the members")
	f.BoolVar(&use, "use", false, "make this the current context")
	return c
}

// exportedTokenVariable returns the name of a variable that has a token, or "".
func exportedTokenVariable() string {
	for _, name := range []string{"COORD_TOKEN", "COORD_TOKEN_FILE"} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// complete checks the flags of a new context, reads its credentials, and returns their description.
func (cx *aContext) complete(stdin io.Reader) (credentials string, _ error) {
	if err := checkUser(cx.User); err != nil {
		return "", err
	}
	if cx.CACert != "" {
		if _, err := certs.ReadCertificates(cx.CACert); err != nil {
			return "", fmt.Errorf("--cacert: %w", err)
		}
	}

	if cx.User != "" {
		cx.Password = os.Getenv("COORD_PASSWORD")
	}
	if err := cx.readTokenFile(stdin); err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	cx.TLSDir, cx.CACert = absolute(cx.TLSDir), absolute(cx.CACert)
	cx.TokenFile = absolute(cx.TokenFile)

	switch {
	case cx.Password != "":
		return "the password in COORD_PASSWORD", nil
	case cx.TokenFile != "":
		return "the token file " + Pasteable(cx.TokenFile), nil
	case cx.Token != "":
		return "a copy of the token", nil
	case cx.User != "":
		return "no password", nil
	}
	return "no token", nil
}

// readTokenFile checks the file. If no later command could read it, the context gets its token.
func (cx *aContext) readTokenFile(stdin io.Reader) error {
	switch cx.TokenFile {
	case "":
		return nil
	case "-":
		raw, err := io.ReadAll(io.LimitReader(stdin, MaxTokenFile))
		if err == nil {
			cx.Token, err = TokenIn(raw)
		}
		cx.TokenFile = ""
		return err
	}

	token, err := readToken(cx.TokenFile)
	if !callerenv.Lasting(cx.TokenFile) {
		cx.Token, cx.TokenFile = token, ""
	}
	return err
}

func contextUse() *cobra.Command {
	return &cobra.Command{
		Use:               "use NAME",
		Short:             "Make a context the current one",
		Long:              "Make a context the current one. It fails if exported variables name another cluster or token, because they would win.",
		Example:           "  coord contexts use prod",
		Args:              oneName,
		ValidArgsFunction: completeContext,
		RunE: func(_ *cobra.Command, args []string) error {
			return editContexts(func(all *contexts) error { return all.use(args[0]) })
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
			return editContexts(func(all *contexts) error {
				if err := all.has(args[0]); err != nil {
					return err
				}
				delete(all.Contexts, args[0])
				if all.Current == args[0] {
					all.Current = ""
				}
				return nil
			})
		},
	}
}
