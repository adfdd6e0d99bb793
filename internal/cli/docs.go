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

	"github.com/coord-kv/coord/internal/cli/command"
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

// writeMarkdown writes all commands as one page.
func writeMarkdown(w io.Writer, root *cobra.Command) error {
	m := &markdown{described: map[string]*cobra.Command{}}
	m.printf("# Commands (CLI)\n\n<!-- written by: go test ./internal/cli -run TestMarkdown -update -->\n\n")
	m.printf("`coord` is both the server and its command-line interface (CLI). This page has the text of each `--help`, ")
	m.printf("but says\nonce what commands have in common, and links to the guides for what they explain or show. ")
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
	m.commonFlags(root)
	m.programs(root)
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
	common    map[string]string         // by a flag's name, its list item under "Common flags"
	program   string                    // the help text under "Running a program"
	described map[string]*cobra.Command // by a flag's list item or a help text, the first command that has it
}

func (m *markdown) printf(format string, args ...any) { fmt.Fprintf(m, format, args...) }

func (m *markdown) globalFlags(root *cobra.Command) {
	m.printf("\n## Global flags\n\n")
	m.printf("Commands that send requests to a cluster take these flags, before or after the command. Each can be given in the\n")
	m.printf("environment too. If a command has a flag of its own with the same letter, the letter means that flag after the command.\n\n")
	m.printf("| flag | environment variable | meaning |\n|---|---|---|\n")
	_, global := splitFlags(root)
	global.VisitAll(func(f *pflag.Flag) {
		m.printf("| %s | `%s` | %s |\n", flagName(f), config.EnvName(f.Name), flagUsage(f))
	})
}

// commonFlags writes the flags that three or more commands share. Of several flags with one name, it takes only the most frequent
// one, so that a link to the name is unambiguous.
func (m *markdown) commonFlags(root *cobra.Command) {
	m.common = map[string]string{}
	count := map[string]int{}
	visit(root, func(c *cobra.Command) {
		own, _ := splitFlags(c)
		for _, set := range own {
			set.VisitAll(func(f *pflag.Flag) {
				item := flagItem(f)
				count[item]++
				if count[item] >= 3 && count[item] > count[m.common[f.Name]] {
					m.common[f.Name] = item
				}
			})
		}
	})
	m.printf("\n## Common flags\n\nA command that takes one of these flags with this meaning links here.\n\n")
	for _, name := range slices.Sorted(maps.Keys(m.common)) {
		m.printf("%s", m.common[name])
	}
}

var (
	// programHelp matches the paragraphs that the commands that run a program share. The group is what the command can lose.
	programHelp = regexp.MustCompile(`(?s)The program runs without a shell, in its own.*?If the (\w+) is lost.*?may change\), and:`)
	// programExits matches the exit codes that these commands share.
	programExits = regexp.MustCompile(`Exit codes: that of the program; 128 plus [^;]+; 126 or 127 [^;]+;`)
	// usualExits matches the exit codes of a command that has no others than those.
	usualExits = regexp.MustCompile(programExits.String() + ` 124 [^;]+; 123 [^;]+;\s125 if coord itself failed\.`)
	// valueRange matches the range in the help of an option.
	valueRange = regexp.MustCompile(`\(\w+ to \w+\)`)
	// exitTable matches a table of exit codes.
	exitTable = regexp.MustCompile("Exit codes:\n\n```[^`]+```")
	// exampleCommand matches one command of an example, with the lines that continue it.
	exampleCommand = regexp.MustCompile(`(?m)^\S.*(\n .*)*`)
	// asSession turns the help of coord leases into that of coord sessions.
	asSession = strings.NewReplacer("lease", "session", "Grant", "Open", "revoke", "close")
)

// guides has the commands whose help summarizes a page of the manual, with that page. If the command runs a program, the summary
// ends where the help on running it begins.
var guides = map[string]string{
	"lock": "locks", "elect": "elections", "once": "cron", "barrier": "barriers",
	"locks": "locks", "elections": "elections", "queues": "queues", "barriers": "barriers", "latches": "barriers", "groups": "barriers",
	"services": "discovery", "config": "app-config", "sessions": "sessions", "leases": "sessions",
	"accounts": "security", "rules": "access",
}

// programs writes the shared paragraphs, as the help of coord lock has them.
func (m *markdown) programs(root *cobra.Command) {
	visit(root, func(c *cobra.Command) {
		if c.CommandPath() == "coord lock" {
			m.program = programHelp.FindString(c.Long)
		}
	})
	m.printf("\n## Running a program\n\n")
	m.printf("This applies to the commands that link here. In place of a lock, they may hold a leadership, an item or the like.\n\n")
	m.printf("%s and the variables that the command lists.\n", strings.TrimSuffix(m.program, " and:"))
	m.printf("\nThe command ends with the exit code of the program, or with [123 and above](errors.md#exit-codes).\n")
}

// description returns the help text of a command, with links in place of what the manual has elsewhere.
func (m *markdown) description(c *cobra.Command) string {
	if c.Long == newExitCodes().Long {
		return "See [Exit codes](errors.md#exit-codes)."
	}
	text := cmp.Or(c.Long, c.Short+".")
	if page := guides[c.Name()]; page != "" && c.Parent() == c.Root() {
		rest := ""
		if at := programHelp.FindStringIndex(text); at != nil {
			rest = text[at[0]:]
		}
		text = c.Short + ". See [the guide](" + page + ".md).\n\n" + rest
	}
	if found := programHelp.FindStringSubmatch(text); found != nil {
		if found[0] == strings.Replace(m.program, "If the lock", "If the "+found[1], 1) {
			text = strings.Replace(text, found[0], "See [Running a program](#running-a-program). The environment also has:", 1)
			text = strings.Replace(usualExits.ReplaceAllString(text, ""), "\n\n\n\n", "\n\n", 1)
		}
	}
	if r, ok := repetitions[c.CommandPath()]; ok {
		text = r.replace(c, text)
	}
	const exits = "[Exit codes](errors.md#exit-codes): that of the program, or 126 and above if it can't run or a signal ends it;"
	return fenced(programExits.ReplaceAllString(strings.TrimSpace(text), exits))
}

func (m *markdown) command(c *cobra.Command) {
	m.printf("\n## %s\n", c.CommandPath())
	if usage := strings.TrimSuffix(strings.TrimSpace(c.UseLine()), " [flags]"); usage != c.CommandPath() {
		m.printf("\n`%s`\n", usage)
	}

	text := m.description(c)
	if first := m.described[asSession.Replace(text)]; first != nil && c.Parent().Name() == "leases" {
		m.printf("\nLike %s, for leases.\n", link(first))
		return
	}
	m.described[text] = c
	if table := exitTable.FindString(text); m.described[table] != nil {
		text = strings.Replace(text, table, "The exit codes are those of "+link(m.described[table])+".", 1)
	} else if table != "" {
		m.described[table] = c
	}
	m.printf("\n%s\n", text)

	if script := scripted(c.Example); script != "" && repetitions[c.CommandPath()].link == "" {
		m.printf("\n```sh no-run: example\n%s\n```\n", script)
	}
	own, _ := splitFlags(c)
	for _, set := range own {
		m.flags(c, set)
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

// scripted returns the commands of an example that use a shell's operators, after its first command, which is the usual one. Other
// commands only combine the usage line with the flags, so an example without operators is left out.
func scripted(example string) string {
	const operators = "|<>$&"
	if !strings.ContainsAny(example, operators) {
		return ""
	}
	commands := exampleCommand.FindAllString(unindent(example), -1)
	rest := slices.DeleteFunc(commands[1:], func(c string) bool { return !strings.ContainsAny(c, operators) })
	return strings.Join(append(commands[:1], rest...), "\n")
}

func link(c *cobra.Command) string { return "[" + c.CommandPath() + "](#" + anchor(c) + ")" }

// flags writes a list of the flags of c, with links in place of longer texts that the page has already. A group with a title is always
// complete, because other pages link to it for its options. Only the limits that limits.md explains have just their range.
func (m *markdown) flags(c *cobra.Command, set *pflag.FlagSet) {
	if set.Name() != ungrouped {
		m.printf("\n### %s\n", set.Name())
	}
	limits := set.Name() == "Limits for clients"
	if limits {
		m.printf("\nThe links lead to the meanings and defaults.\n")
	}
	m.printf("\n")
	var links []string
	set.VisitAll(func(f *pflag.Flag) {
		item := flagItem(f)
		switch first := m.described[item]; {
		case set.Name() == ungrouped && m.common[f.Name] == item:
			links = append(links, "[`--"+f.Name+"`](#common-flags)")
		case set.Name() == ungrouped && first != nil && len(strings.Fields(f.Usage)) > 5:
			links = append(links, "[`--"+f.Name+"`](#"+anchor(first)+")")
		case limits && strings.HasPrefix(f.Name, "max-"):
			m.printf("- [`--%s`](limits.md#a-member) %s\n", f.Name, valueRange.FindString(f.Usage))
		default:
			m.printf("%s", item)
			m.described[item] = cmp.Or(first, c)
		}
	})
	if len(links) > 0 {
		m.printf("- %s\n", strings.Join(links, ", "))
	}
}

func flagItem(f *pflag.Flag) string { return "- " + flagName(f) + ": " + flagUsage(f) + "\n" }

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
