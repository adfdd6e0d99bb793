package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/treefile"
)

func newExport(g *command.Globals) *cobra.Command {
	in := &spec.Export{}
	c := &cobra.Command{
		Use:   "export PATH [FILE]",
		Short: "Write a subtree as a YAML or JSON file",
		Long: `Write a node and everything below it to FILE, or to standard output. The file has the data, access control lists and
quotas of one state, and nothing that changes by itself, so it suits git. Ephemeral nodes are left out. coord import
applies the file; ` + manual.Ref("docs/operate/export.md") + ` describes it. If the file is to replace the subtree after a loss, add
--for-restore: otherwise sequence numbers and the ids of queues can be used twice.

The format is YAML, or JSON with -o json or if FILE ends in .json. FILE is replaced only when the export is complete.

Exit code 3: the node doesn't exist. 6: you may not read all of the subtree.`,
		Example:           "  coord export /app\n  coord export /app app.yaml\n  coord export /app -o json > app.json",
		Args:              command.PathArgs(1),
		Annotations:       map[string]string{command.OutputsAnnotation: "yaml"},
		ValidArgsFunction: pathThenFile(g),
		RunE:              g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error { return export(ctx, a, args, in) }),
	}
	c.Flags().Var(command.MomentFlag(&in.At), "at", "export the subtree as it was at "+command.MomentHelp)
	c.Flags().BoolVar(&in.ForRestore, "for-restore", false, "add the next sequence numbers, and the time that is left of the delays of queues")
	return g.WithFlags(c)
}

// pathThenFile completes the path of a node, and then the name of a file.
func pathThenFile(g *command.Globals) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return g.CompletePath(c, args, typed)
	}
}

func export(ctx context.Context, a *command.Invocation, args []string, in *spec.Export) error {
	file, err := userfile.Path(append(args, "-")[1])
	if err != nil || file == "" {
		return command.UsageError(a.Cmd, errors.Join(errors.New("the name of the file isn't valid"), err))
	}
	in.Path, in.Format = args[0], string(treefile.YAML)
	if a.Output == "json" || (a.Output != "yaml" && strings.EqualFold(filepath.Ext(file), ".json")) {
		in.Format = string(treefile.JSON)
	}
	text, err := fetchFile(ctx, a, in)
	if err != nil {
		return exportFailed(a, err, args[0])
	}
	if len(text) > treefile.MaxBytes {
		a.Note("coord import takes files of up to %d MiB, and this one is larger; export the children one by one", treefile.MaxBytes>>20)
	}
	if file == "-" || file == "/dev/stdout" { // a file that the shell has opened mustn't be replaced
		a.Out.Write(text)
		return nil
	}
	a.Progress("writing %s", file)
	if err := command.ReplaceFilesUntil(ctx, map[string][]byte{file: text}); err != nil {
		next := "name another file"
		if ctx.Err() != nil {
			next = "try again while a program reads the pipe"
		}
		return &command.Error{Code: command.ExitOther, Err: err, Next: next}
	}
	a.Note("%s is exported to %s", args[0], file)
	return nil
}

func fetchFile(ctx context.Context, a *command.Invocation, in *spec.Export) (text []byte, err error) {
	if in.At == "" {
		in.PrefixQuotas = true
		return download(ctx, a, exportRequest(a, in), in.Path)
	}

	err = withJournal(ctx, a, in.Path, true, func(a *command.Invocation) (err error) {
		text, err = exportAt(ctx, a, in)
		return err
	})
	return text, err
}

// exportFailed proposes a longer timeout if the members were silent, because a large subtree looks like an outage.
func exportFailed(a *command.Invocation, err error, root string) error {
	failed := command.Failed(err, "export %s", root)
	if e, ok := errors.AsType[*command.Error](failed); ok && errors.Is(err, context.DeadlineExceeded) {
		e.Why += "; a member reads the whole subtree before it responds"
		e.Next, e.Again = cmp.Or(a.Again("timeout", (10*a.Timeout).String()), "raise --timeout"), true
	}
	return failed
}

func exportRequest(a *command.Invocation, in *spec.Export) *coord.Request {
	query := url.Values{"format": {in.Format}, "zookeeper": {"true"}}
	if in.At != "" {
		query.Set("at", in.At)
	}
	if in.ForRestore {
		query.Set("for_restore", "true")
	}
	if in.PrefixQuotas {
		query.Set("prefix_quotas", "true")
	}
	return &coord.Request{Method: spec.ExportSubtree.Method, Path: spec.ExportSubtree.URL(in.Path), Query: query, Header: a.ReadHeader()}
}

// download returns a whole file, because a part of a YAML file would look complete.
func download(ctx context.Context, a *command.Invocation, r *coord.Request, root string) (text []byte, err error) {
	err = a.Download(ctx, r, root, func(body io.Reader) (err error) {
		text, err = io.ReadAll(body)
		return err
	})
	return text, err
}
