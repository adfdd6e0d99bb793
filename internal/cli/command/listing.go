package command

import (
	"slices"

	"github.com/coord-kv/coord/api/spec"
)

// Shown prints the result of a command: body with -o json, otherwise line.
func (a *Invocation) Shown(body []byte, line string) {
	switch {
	case a.Output == "json":
		a.Out.JSON(body)
	case !a.Quiet:
		a.Out.Line("%s", Escaped(line))
	}
}

// Listing prints a list, starting with page p: its array called name, or a table. one reads a page.
func (a *Invocation) Listing(
	name string, p spec.Page, rows [][]string, one func(spec.Page) (body []byte, next string, rows [][]string, err error),
) error {
	var bodies [][]byte
	for {
		a.Progress(waitingForCluster)
		body, next, more, err := one(p)
		if err != nil {
			return err
		}
		bodies, rows = append(bodies, body), append(rows, more...)
		p.After = next
		if next == "" || p.Limit > 0 {
			break
		}
	}
	a.NoteHidden(bodies...)
	switch a.Output {
	case "json":
		form, err := MergePages(bodies, name)
		if err != nil {
			return err
		}
		if p.After != "" {
			form["next"], _ = QuoteJSON(p.After)
		}
		return a.Out.Encode(form)
	case "raw":
		for _, row := range rows[1:] {
			a.Out.Line("%s", row[0])
		}
	default:
		a.Out.Table(withoutIdle(rows))
	}
	if p.After != "" {
		a.NoteMore(p.After)
	}
	return nil
}

// withoutIdle removes the columns about failures, delays and ages if they are empty.
func withoutIdle(rows [][]string) [][]string {
	for _, head := range []string{"ATTEMPTS", "FAILED", "DELAYED", "DUE", "LAST FAILURE", "TAKEN FOR", "WAITING SINCE"} {
		at := slices.Index(rows[0], head)
		if at < 0 || slices.ContainsFunc(rows[1:], func(row []string) bool { return row[at] != "0" && row[at] != "-" }) {
			continue
		}
		for i := range rows {
			rows[i] = slices.Delete(rows[i], at, at+1)
		}
	}
	return rows
}
