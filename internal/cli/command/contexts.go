package command

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// contexts is the file with the endpoints of a user's clusters.
type contexts struct {
	Current  string              `yaml:"current,omitempty"`
	Contexts map[string]aContext `yaml:"contexts"`
}

type aContext struct {
	Endpoints []string `yaml:"endpoints"`
	User      string   `yaml:"user,omitempty"`
	Password  string   `yaml:"password,omitempty"`
	Token     string   `yaml:"token,omitempty"`
	TokenFile string   `yaml:"token-file,omitempty"`
	TLSDir    string   `yaml:"tls-dir,omitempty"`
}

// forFile is the next step if the file is invalid.
const forFile = "correct the file, or remove it and use coord contexts add"

// maxContexts is the maximum size of the file.
const maxContexts = 1 << 20

// contextsFile returns the name of the file, which is below XDG_CONFIG_HOME or ~/.config on every system. It returns ""
// if there is no home directory, as in some containers.
func contextsFile() (string, error) {
	dir := os.Getenv("XDG_CONFIG_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", nil
		}
		dir = filepath.Join(home, ".config")
	}
	dir, err := userfile.Path(dir)
	return filepath.Join(dir, "coord", "contexts.yaml"), err
}

// loadContexts reads the file. Without it there are no contexts. A file in the directory of another user is ignored,
// because su and service managers may leave HOME unchanged. The file may contain passwords, so no other user may read
// it.
func loadContexts() (*contexts, error) {
	all := &contexts{Contexts: map[string]aContext{}}
	name, err := contextsFile()
	if err != nil {
		return nil, contextsError("XDG_CONFIG_HOME", err, "set it to a whole path")
	}
	if name == "" {
		return all, nil
	}
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return all, nil
	case err == nil && vfs.Mode(info)&0o077 != 0:
		return nil, contextsError(name, fmt.Errorf("its mode is %o, and it may have passwords", info.Mode().Perm()),
			"chmod 600 "+Pasteable(name))
	}
	raw, err := userfile.Read(name, maxContexts)
	if err != nil {
		return nil, contextsError(name, err, "may you read it? "+forFile)
	}
	if err := all.parse(name, raw); err != nil {
		return nil, contextsError(name, err, forFile)
	}
	if all.Contexts == nil {
		all.Contexts = map[string]aContext{}
	}
	return all, nil
}

func (all *contexts) parse(name string, raw []byte) error {
	if _, err := datafile.Document(name, raw); err != nil {
		return err
	}
	text, err := userfile.Text(raw)
	if err != nil {
		return err
	}
	d := yaml.NewDecoder(strings.NewReader(text))
	d.KnownFields(true)
	for err == nil { // the contexts may be in any of its YAML documents
		err = d.Decode(all)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func contextsError(name string, err error, next string) error {
	return &Error{
		Code: ExitUsage, Err: fmt.Errorf("couldn't use %s", name), Next: next,
		Why: strings.ReplaceAll(err.Error(), "\n", " "),
	}
}

// save replaces the whole file. If it is a symbolic link, its target is replaced.
func (all *contexts) save(name string) error {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	err := errors.Join(e.Encode(all), e.Close())
	if err == nil {
		err = ReplaceFiles(map[string][]byte{name: b.Bytes()})
	}
	if err != nil {
		return contextsError(name, err, "is there room, and may you write there?")
	}
	return nil
}

// lockContexts creates the directory of the file, and makes sure that only one command at a time changes the file.
func lockContexts() (name string, unlock func() error, err error) {
	name, err = contextsFile()
	if err == nil && name == "" {
		err = errors.New("there is no home directory")
	}
	if err != nil {
		return "", nil, contextsError("the contexts", err, "set XDG_CONFIG_HOME")
	}
	dir := filepath.Dir(name)
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return "", nil, contextsError(name, err, "may you write there?")
	}
	f, err := lockDir(dir)
	if err != nil {
		return "", nil, contextsError(name, err, "may you read the directory?")
	}
	return name, f.Close, nil
}

// applyContext takes values from the context that are set neither on the command line nor in the environment. The
// credentials of a context are only used for its own endpoints.
func (g *Globals) applyContext() error {
	if g.flags.Changed("endpoints") && !g.flags.Changed("context") {
		return nil
	}
	all, err := loadContexts()
	if err != nil {
		return err
	}
	name := all.Current
	if g.flags.Changed("context") {
		name = g.context
	}
	if name == "" {
		return nil
	}
	cx, ok := all.Contexts[name]
	if !ok {
		return &Error{
			Code: ExitUsage, Err: fmt.Errorf("there is no context %q", name),
			Why: "only names that were added can be used", Next: "coord contexts ls",
		}
	}
	if g.flags.Changed("endpoints") {
		return nil
	}
	g.Endpoints = slices.Clone(cx.Endpoints)
	g.tls.files.Dir = cmp.Or(g.tls.files.Dir, cx.TLSDir)
	if !g.flags.Changed("user") && g.token == "" && g.tokenFile == "" {
		g.User = cx.User
		g.token = cx.Token
		g.tokenFile = cx.TokenFile
		if cx.Token != "" || cx.TokenFile != "" {
			g.newToken = func() (string, error) { return contextToken(name, cx.Endpoints) }
		}
		if g.password == "" {
			g.password = cx.Password
		}
	}
	return nil
}

// Contexts returns the command that edits the file of contexts.
func Contexts(g *Globals) *cobra.Command {
	c := Parent(&cobra.Command{
		Use:   "contexts",
		Short: "Store the endpoints of several clusters",
		Long: `Store the endpoints of several clusters with names, in ~/.config/coord/contexts.yaml. Only you can read
this file.

A command uses the first endpoints that are set: --endpoints, COORD_ENDPOINTS, the context of --context or
COORD_CONTEXT, the current context. The default is the socket admin.sock in COORD_DATA_DIR if a member listens
there and no credentials are set, otherwise ` + endpoint.Default.String() + `.`,
	})
	c.AddCommand(contextLs(g.IO), contextAdd(g.IO), contextUse(g.IO), contextRm(g.IO), Explain(g))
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

// edits returns the RunE function of a command that changes the file.
func edits(f func(all *contexts, name string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		name, unlock, err := lockContexts()
		if err != nil {
			return err
		}
		defer unlock()
		all, err := loadContexts()
		if err != nil {
			return err
		}
		if err := f(all, args[0]); err != nil {
			return err
		}
		return all.save(name)
	}
}

func (all *contexts) has(name string) error {
	if _, ok := all.Contexts[name]; ok {
		return nil
	}
	return &Error{
		Code: ExitNotFound, Err: fmt.Errorf("there is no context %q", name),
		Why: "only names that were added can be used", Next: "coord contexts ls",
	}
}

func contextLs(io Stdio) *cobra.Command {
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
			p := NewPrinter(&Globals{IO: io, Color: "never"})
			var rows [][]string
			for _, name := range slices.Sorted(maps.Keys(all.Contexts)) {
				star, cx := " ", all.Contexts[name]
				if name == all.Current {
					star = "*"
				}
				rows = append(rows, []string{star, name, shownEndpoints(cx.Endpoints), Dash(cx.User)})
			}
			p.Table(rows)
			return p.Flush()
		},
	}
}

func contextAdd(io Stdio) *cobra.Command {
	cx, use := aContext{}, false
	c := &cobra.Command{
		Use:   "add NAME --endpoints URL,...",
		Short: "Add a context, or replace it",
		Long: "Add a context, or replace it. The first one becomes the current one. It stores the name of a token file, else the\n" +
			"token in COORD_TOKEN, or with --user the password in COORD_PASSWORD. Commands that are running get the new token.",
		Example: `  coord contexts add prod --endpoints http://n1:7070,http://n2:7070,http://n3:7070 --use
  COORD_PASSWORD=secret coord contexts add staging -e http://s1:7070 --user ann`,
		Args: oneName,
	}
	c.RunE = edits(func(all *contexts, name string) error {
		if _, err := checkEndpoints(c, cx.Endpoints); err != nil {
			return err
		}
		if err := checkUser(cx.User); err != nil {
			return UsageError(c, err)
		}
		if cx.User != "" {
			cx.Password = os.Getenv("COORD_PASSWORD")
		} else if cx.TokenFile == "" {
			cx.Token = envToken()
			if cx.Token == "" {
				cx.TokenFile = os.Getenv("COORD_TOKEN_FILE")
			}
		}
		if cx.TokenFile != "" {
			_, err := readToken(cx.TokenFile)
			if err == nil {
				cx.TokenFile, err = filepath.Abs(cx.TokenFile)
			}
			if err != nil {
				return UsageError(c, fmt.Errorf("--token-file: %w", err))
			}
		}
		if dir, err := filepath.Abs(cx.TLSDir); err == nil && cx.TLSDir != "" {
			cx.TLSDir = dir
		}
		all.Contexts[name] = cx
		if use || all.Current == "" {
			all.Current = name
		}
		return nil
	})
	f := c.Flags()
	f.StringSliceVarP(&cx.Endpoints, "endpoints", "e", nil, "members of the cluster")
	f.StringVar(&cx.User, "user", "", "user name for this cluster")
	PathVar(f, &cx.TokenFile, "token-file", "", "", "file with the token of an account")
	PathVar(f, &cx.TLSDir, "tls-dir", "", "", "directory with ca.crt, and optionally the client's tls.crt and tls.key")
	f.BoolVar(&use, "use", false, "make this the current context")
	return c
}

func contextUse(io Stdio) *cobra.Command {
	return &cobra.Command{
		Use:     "use NAME",
		Short:   "Make a context the current one",
		Example: "  coord contexts use prod",
		Args:    oneName,
		RunE: edits(func(all *contexts, name string) error {
			all.Current = name
			return all.has(name)
		}),
	}
}

func contextRm(io Stdio) *cobra.Command {
	return &cobra.Command{
		Use:     "rm NAME",
		Short:   "Remove a context",
		Example: "  coord contexts rm staging",
		Args:    oneName,
		RunE: edits(func(all *contexts, name string) error {
			if err := all.has(name); err != nil {
				return err
			}
			delete(all.Contexts, name)
			if all.Current == name {
				all.Current = ""
			}
			return nil
		}),
	}
}
