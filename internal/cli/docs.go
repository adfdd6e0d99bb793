package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/wrapper"
	"github.com/coord-kv/coord/internal/server/config"
)

// newDocs returns a command for packaging. It is hidden, because users don't need it.
func newDocs(io command.Stdio) *cobra.Command {
	c := command.Parent(&cobra.Command{Use: "docs", Short: "Write the documentation of the command", Hidden: true})
	c.AddCommand(&cobra.Command{
		Use:   "man DIR",
		Short: "Write a manual page for each command into a directory, which is created if it doesn't exist",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) != 1 {
				return command.UsageError(c, errors.New("it takes one argument, the directory"))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return command.Failed(err, "make %s", args[0])
			}
			if err := writeManPages(args[0], c.Root()); err != nil {
				return command.Failed(err, "write manual pages into %s", args[0])
			}
			return nil
		},
	}, &cobra.Command{
		Use:   "markdown",
		Short: "Write the reference of the commands, as Markdown, to standard output",
		Args:  command.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return writeMarkdown(io.Out, c.Root())
		},
	})
	return c
}

// writeManPages writes a manual page for each command. Only that of the root lists the global flags.
func writeManPages(dir string, root *cobra.Command) error {
	header := doc.GenManHeader{Section: "1", Source: "coord"}
	root.DisableAutoGenTag = true // without the date, the output is reproducible
	root.Long += "\n\n" + newExitCodes().Long
	var errs []error
	visit(root, func(c *cobra.Command) {
		if c.IsAdditionalHelpTopicCommand() {
			return
		}
		c.Long = fenced(cmp.Or(c.Long, c.Short+".")) // the generator reads the text as Markdown
		if _, global := splitFlags(c); c != root && global.HasFlags() {
			c.Long += "\n\nIt takes the global flags, which coord(1) lists."
			global.VisitAll(func(f *pflag.Flag) { f.Hidden = true }) // the root shares them, but its page is written first
		}
		var page bytes.Buffer
		errs = append(errs, doc.GenMan(c, new(header), &page), os.WriteFile(filepath.Join(dir, anchor(c)+".1"), page.Bytes(), 0o644))
	})
	return errors.Join(errs...)
}

// writeMarkdown writes all commands as one page. Apart from shared flags and what all commands say
// about running a program, each section has the whole help, even where that repeats another section
// or a guide, because a reader looks up one command and needs its warnings.
func writeMarkdown(w io.Writer, root *cobra.Command) error {
	m := &markdown{}
	m.printf("# Commands (CLI)\n\n<!-- written by: go test ./internal/cli -run TestMarkdown -update -->\n\n")
	m.printf("`coord` is both the server and its command-line interface (CLI). This page has the text of each `--help`.\n")
	m.printf("What a command prints is data on standard output;\neverything else goes to standard error. On a terminal, a\n")
	m.printf("command that takes more than a second shows its progress there, unless `--quiet` is given.\n\n")
	m.printf("A plural noun manages things with `ls`, `show` and `rm`; `lock`, `elect`, `once` and `barrier` run a program. ")
	m.printf("`list` works for\n`ls`, and `remove` and `delete` for `rm`. A noun's singular works too, except for `locks` and `barriers`.\n\n")
	m.printf("| | commands |\n|---|---|\n")
	for _, g := range groups(root) {
		var links []string
		for _, c := range slices.DeleteFunc(g.commands, fromCobra) {
			links = append(links, fmt.Sprintf("[%s](#%s)", c.Name(), anchor(c)))
		}
		m.printf("| %s | %s |\n", g.title, strings.Join(links, ", "))
	}
	m.globalFlags(root)
	m.sharedFlags(root)
	m.programs()
	visit(root, func(c *cobra.Command) {
		if c != root {
			m.command(c)
		}
	})
	_, err := io.WriteString(w, m.String())
	return err
}

// visit calls f for the visible commands that have a page, in the order of the help, parents first.
func visit(c *cobra.Command, f func(*cobra.Command)) {
	f(c)
	for _, g := range groups(c) {
		for _, sub := range slices.DeleteFunc(g.commands, fromCobra) {
			visit(sub, f)
		}
	}
}

func fromCobra(c *cobra.Command) bool { return c.Name() == "help" || c.Name() == "completion" }

func anchor(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// markdown builds a page.
type markdown struct {
	strings.Builder
	shared map[string]bool // the lines of the flags that "Shared flags" describes
}

func (m *markdown) printf(format string, args ...any) { fmt.Fprintf(m, format, args...) }

func (m *markdown) globalFlags(root *cobra.Command) {
	m.printf("\n## Global flags\n\n")
	m.printf("Commands that send requests to a cluster take these flags, before or after the command. Each can be given in the\n")
	m.printf("environment too. If a command has a flag of its own with the same letter, the letter means that flag after the command.\n")
	m.printf("All flags take the same forms of [durations, sizes and counts](http.md#durations-sizes-and-counts).\n\n")
	m.printf("| flag | environment variable | meaning |\n|---|---|---|\n")
	_, global := splitFlags(root)
	global.VisitAll(func(f *pflag.Flag) {
		m.printf("| %s | `%s` | %s |\n", flagName(f), config.EnvName(f.Name), flagUsage(f))
	})
}

// sharedFlags writes the flags that several commands have with the same meaning and default. Of the
// meanings of one name, it takes only the most frequent one, so that a link to it is unambiguous.
func (m *markdown) sharedFlags(root *cobra.Command) {
	const minCommands = 3

	count, commonest := map[string]int{}, map[string]string{}
	visit(root, func(c *cobra.Command) {
		own, _ := splitFlags(c)
		for _, set := range own {
			set.VisitAll(func(f *pflag.Flag) {
				line := flagLine(f)
				count[line]++
				if count[line] >= minCommands && count[line] > count[commonest[f.Name]] {
					commonest[f.Name] = line
				}
			})
		}
	})

	m.printf("\n## Shared flags\n\nA command takes those of these flags that its section names.\n\n")
	m.shared = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(commonest)) {
		m.shared[commonest[name]] = true
		m.WriteString(commonest[name])
	}
}

// programCodes matches the paragraph on exit codes that several commands share.
var programCodes = lazy.Regexp(strings.ReplaceAll(regexp.QuoteMeta(wrapper.CodesHelp), `%\[1\]s`, ".+") + "\n?")

// programHelp matches the paragraphs that the commands that run a program share. Its group is what
// the command holds, such as "the lock".
var programHelp = lazy.Regexp(strings.Replace(regexp.QuoteMeta(wrapper.EnvHelp), `%\[1\]s`, "(.+)", 1))

// programLink replaces those paragraphs in the section of a command, and keeps their warning.
const programLink = `
If $1 is lost, the program is stopped. By then, another client may already have taken its place.
Only writes with the fencing token are always safe.

[Running a program](#running-a-program) has the signals, the exit codes and the common variables. The program's environment also has:
`

// programs writes those paragraphs as a section.
func (m *markdown) programs() {
	shared := strings.TrimSuffix(fmt.Sprintf(wrapper.EnvHelp, "the lock"), ":\n")

	m.printf("\n## Running a program\n\n")
	m.printf("This applies to `coord lock`, and to the commands that run a program while they hold a leadership, an item or the like.\n")
	m.printf("%s the variables that the command lists.\n", shared)
	m.printf(wrapper.CodesHelp+" The section of a command says if its codes differ.\n", "the lock")
	m.printf("\n[Signals and terminals](signals.md) has the exact rules for interrupts, daemons and Ctrl-C.\n")
}

// guides maps top-level commands to the pages that show how to use them.
var guides = map[string]string{
	"lock": "guide/locks", "locks": "guide/locks", "elect": "guide/elections", "elections": "guide/elections",
	"once": "guide/cron", "queues": "guide/queues", "shards": "guide/shards", "services": "guide/discovery",
	"config": "guide/config", "sessions": "guide/sessions", "leases": "guide/sessions", "accounts": "guide/accounts",
	"rules": "guide/accounts", "serve": "guide/production", "backup": "guide/backup", "restore": "guide/backup",
	"upgrade": "guide/operations",

	"contexts": "operate/contexts", "export": "operate/export", "import": "operate/export", "history": "operate/history",
	"undo": "operate/history", "tls": "operate/tls", "members": "operate/members", "doctor": "operate/troubleshooting",

	"barrier": "reference/barriers", "barriers": "reference/barriers", "latches": "reference/barriers",
	"groups": "reference/barriers",
}

func (m *markdown) command(c *cobra.Command) {
	m.printf("\n## %s\n", c.CommandPath())
	if usage := strings.TrimSuffix(strings.TrimSpace(c.UseLine()), " [flags]"); usage != c.CommandPath() {
		m.printf("\n`%s`\n", usage)
	}

	help := programHelp().ReplaceAllString(cmp.Or(c.Long, c.Short+"."), programLink)
	help = programCodes().ReplaceAllString(help, "")
	m.printf("\n%s\n", fenced(strings.TrimSpace(help)))
	if page := guides[c.Name()]; page != "" && c.Parent() == c.Root() {
		m.printf("\nSee also [%s](../%[1]s.md).\n", page)
	}
	if c.Example != "" {
		m.printf("\n```sh no-run: example\n%s\n```\n", unindent(c.Example))
	}

	own, _ := splitFlags(c)
	for _, set := range own {
		m.flags(set)
	}

	var links []string
	for _, g := range groups(c) {
		for _, sub := range g.commands {
			links = append(links, fmt.Sprintf("[%s](#%s)", sub.Name(), anchor(sub)))
		}
	}
	if len(links) > 0 {
		m.printf("\nCommands: %s\n", strings.Join(links, ", "))
	}
}

func (m *markdown) flags(set *pflag.FlagSet) {
	if set.Name() != ungrouped {
		m.printf("\n### %s\n", set.Name())
	}

	m.printf("\n")
	var shared []string
	set.VisitAll(func(f *pflag.Flag) {
		if m.shared[flagLine(f)] {
			shared = append(shared, "`--"+f.Name+"`")
		} else {
			m.WriteString(flagLine(f))
		}
	})
	if len(shared) > 0 {
		m.printf("- [shared](#shared-flags): %s\n", strings.Join(shared, ", "))
	}
}

func flagLine(f *pflag.Flag) string { return "- " + flagName(f) + ": " + flagUsage(f) + "\n" }

func flagName(f *pflag.Flag) string {
	name := "`--" + f.Name + "`"
	if f.Shorthand != "" {
		name = "`-" + f.Shorthand + "`, " + name
	}
	return name
}

func flagUsage(f *pflag.Flag) string {
	usage := strings.ReplaceAll(f.Usage, "|", `\|`)
	switch f.DefValue {
	case "", "false", "0", "0s", "[]":
		return usage
	}
	return usage + " (default `" + strings.Trim(f.DefValue, "[]") + "`)"
}

// fenced puts indented paragraphs, which are examples and tables, into fenced blocks.
func fenced(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		if strings.HasPrefix(p, "  ") {
			paragraphs[i] = "```\n" + unindent(p) + "\n```"
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// unindent removes two spaces from the start of each line.
func unindent(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		lines[i] = strings.TrimPrefix(l, "  ")
	}
	return strings.Join(lines, "\n")
}
