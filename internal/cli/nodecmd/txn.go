package nodecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
)

func newTxn(g *command.Globals) *cobra.Command {
	w := &command.WriteFlags{}
	file := ""
	session := ""
	c := &cobra.Command{
		Use:   "txn [-f FILE]",
		Short: "Execute several operations in one transaction",
		Long: `Execute several operations in one transaction: all of them or none. The transaction is JSON in the
format of /v1/txn, from a file or standard input. If all "checks" hold, the "ops" are executed, otherwise the
"else", if there is one. ` + manual.Ref("docs/reference/routes.md#operations") + ` describes the operations, which include reads,
access control lists and quotas.

An idempotency key belongs to the session of the transaction. But coord lock and similar commands open a new session for
each run. Under them, a transaction with --idempotency-key runs outside of the session, so that the next run finds the
key. It fails once the session has ended. Besides --fence, it is fenced by the locks and leadership in its environment:
those of the commands under which it runs, and those of an evaluated coord locks acquire in its session. A lock that the
script has released, or that you may not read, doesn't count. Beyond 4 KiB of names and tokens, the command leaves
the other locks out, and says so.

Exit code 4: a check or condition doesn't hold, and there is no "else", or a fence refuses the transaction. 3: a node
doesn't exist, or the session has ended. In both cases nothing has changed, and the error names the cause.`,
		Example: `  coord txn -f change.json
  echo '{"checks":[{"path":"/app/db-url","version":1}],
         "ops":[{"op":"set","path":"/app/db-url","data":"new"}]}' | coord txn`,
		Args: command.NoArgs,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, _ []string) error {
			body, err := readTxn(a, file)
			if err != nil {
				return err
			}
			ctx, cancel := a.StartTimeout(ctx)
			defer cancel()

			req := w.WriteOptions(a.Cmd)
			if err := chooseSession(ctx, a, &req, session, body); err != nil {
				return command.Failed(err, "do the transaction")
			}

			var res spec.TxnAnswer
			answer, err := a.SendJSON(ctx, spec.RunTxn.Info, body, req)
			if err == nil {
				err = json.Unmarshal(answer.Body, &res)
			}
			if err != nil {
				return command.Failed(err, "do the transaction")
			}
			printTxn(a, &res, answer)
			return nil
		}),
	}
	command.FileVar(c.Flags(), &file, "file", "f", "-", `file with the transaction; "-" is standard input`)
	c.Flags().StringVar(&session, "session", "", "session of the transaction (default: COORD_SESSION)")
	w.AddTo(c, false)
	return g.WithFlags(c)
}

func readTxn(a *command.Invocation, file string) ([]byte, error) {
	name := file
	if file == "-" {
		name = "standard input"
		if command.IsTerminal(a.IO.In) {
			a.Note("reading the transaction from standard input; Ctrl-D ends it")
		}
	}
	raw, err := a.File(file, command.MaxTxn)
	if err != nil {
		return nil, err
	}
	body, err := datafile.JSON(raw)
	if err != nil {
		return nil, command.UsageError(a.Cmd, fmt.Errorf("%s: %w", name, err))
	}
	return body, nil
}

func printTxn(a *command.Invocation, res *spec.TxnAnswer, answer *coord.Answer) {
	switch a.Output {
	case "json":
		a.Out.JSON(answer.Body)
		return
	case "table":
		a.Note("done at zxid %d, the branch was %s", res.Zxid, strconv.Quote(res.Branch))
	}
	rows := [][]string{}
	for i := range res.Results {
		r := &res.Results[i]
		rows = append(rows, []string{r.Op, r.Path, resultCell(r)})
	}
	a.Out.Table(rows)
}

// resultCell describes the result of an operation in a few words.
func resultCell(r *spec.OpResult) string {
	switch {
	case r.Exists != nil:
		return strconv.FormatBool(*r.Exists)
	case r.Rank != nil:
		return "rank " + fmt.Sprint(r.Rank.Position)
	case r.Deleted != nil:
		return phrase.Plural(int(*r.Deleted), "node")
	case r.Op == "get":
		return command.Cell(r.Bytes())
	case r.Op == "children" || r.Op == "subtree":
		return phrase.Plural(len(r.Children)+len(r.Nodes), "node")
	case r.Stat != nil:
		return fmt.Sprintf("version %d, etag %s", r.Stat.Version, r.Stat.ETag)
	}
	return "ok"
}
