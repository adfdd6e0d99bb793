package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
)

// table is printed as it grows, in columns or as Markdown.
type table struct {
	out      io.Writer
	markdown bool
	columns  []string
	rows     [][]string
	begun    bool
}

func newTable(markdown bool, columns ...string) *table {
	return &table{out: os.Stdout, markdown: markdown, columns: columns}
}

func (t *table) row(cells ...string) { t.rows = append(t.rows, cells) }

// flush prints the rows since the last call.
func (t *table) flush() {
	if t.markdown {
		t.flushMarkdown()
	} else {
		w := tabwriter.NewWriter(t.out, 0, 0, 2, ' ', 0)
		for _, row := range append([][]string{t.columns}, t.rows...) {
			fmt.Fprintln(w, strings.Join(row, "\t"))
		}
		w.Flush()
		fmt.Fprintln(t.out)
	}
	t.rows = nil
}

func (t *table) flushMarkdown() {
	if !t.begun {
		t.begun = true
		fmt.Fprintf(t.out, "| %s |\n|%s\n", strings.Join(t.columns, " | "), strings.Repeat("---|", len(t.columns)))
	}
	for _, row := range t.rows {
		fmt.Fprintf(t.out, "| %s |\n", strings.Join(row, " | "))
	}
}
