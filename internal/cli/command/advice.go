package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// An advised command may be pasted into another shell, as from the mail of cron, or after a switch
// of the context. So it names the cluster and the caller, wherever they have come from. The console
// has its twin in cli.js.

// serviceFlags returns the flags that name the cluster and the caller, each with its value. With
// typed false, it leaves out those of the command line.
func (g *Globals) serviceFlags(typed bool) (flags []string) {
	add := func(name, value string) {
		if typed || g.from[name] != byFlag {
			flags = append(flags, "--"+name, value)
		}
	}

	// A secret from a variable can't be named. The context would then put its own account, which may
	// have more rights, in the place of the reader's secret.
	storesPassword := g.inContext != nil && g.inContext.Password != ""
	unnamed := g.from["token"] == byVariable || (g.from["password"] == byVariable && storesPassword)
	namesContext := (g.inContext != nil || g.from["context"] == byFlag) && !unnamed

	switch from := g.from["endpoints"]; {
	case from == byDefault:
	case namesContext && from != byFlag && g.inContext != nil && endpoint.Covers(g.Endpoints, g.inContext.Endpoints, g.hasTLS()):
	default:
		add("endpoints", g.givenEndpoints)
	}
	if namesContext {
		add("context", g.context)
	}

	for _, name := range callerSettings {
		value, from := *g.setting(name), g.from[name]
		switch {
		case name == "token" && from == byOuter, name == "token-file" && !callerenv.Lasting(value):
			add("token-file", "TOKEN_FILE") // that file is gone; without the flag, a context could step in
		case value == "", name == "password", name == "token", !callerenv.Lasting(value):
		case name == "user" && checkUser(value) != nil: // it has a password
		case from == byContext && namesContext, from != byFlag && g.usesSocket():
		case from == byVariable && name != "user": // cron's directory isn't the reader's
			add(name, absolute(value))
		default:
			add(name, value)
		}
	}
	return flags
}

// Advise returns a command with these names as arguments, for this cluster and caller.
func (g *Globals) Advise(command string, names ...string) string {
	return g.AdviseLine(Proposal(command, names...))
}

// quoted matches the parts of a line that Pasteable has quoted.
var quoted = lazy.Regexp(`'[^']*'|\\.`)

// AdviseLine adds this cluster and caller to a line that is one command, with quoted words.
func (g *Globals) AdviseLine(line string) string {
	flags := g.serviceFlags(true)
	if len(flags) == 0 { // first, because advised makes all commands
		return line
	}

	words := strings.Fields(quoted().ReplaceAllString(line, "_"))
	target := g.advised(words)
	if target == nil {
		return line
	}

	own := words
	if end := slices.Index(words, "--"); end >= 0 {
		own = words[:end]
	}
	if i := slices.Index(own, "--endpoints"); i >= 0 && i+1 < len(own) { // the advice is for another member
		if strings.HasPrefix(own[i+1], "unix:") || strings.Contains(line, " --endpoints 'unix:") {
			return line // and for its machine, which has neither this user's context nor files
		}
		if flags[0] == "--endpoints" {
			flags = flags[2:]
		}
	}

	if len(own) < len(words) || !takesFlags(target, flags) { // after "--", flags would be arguments
		return "coord" + shellWords(flags) + strings.TrimPrefix(line, "coord")
	}
	return line + shellWords(flags)
}

// mention matches "coord" and the words that may follow it as the name of a command. It leaves out
// what begins a text in double quotes, which is usually a name.
var mention = lazy.Regexp("(?m)(?:^|[ (`])(coord(?: [a-z-]+)+)")

// AdviseIn adds this cluster and caller to the commands that a sentence mentions. Members write
// such sentences too. The flags follow the name of a command, because its end isn't known.
func (g *Globals) AdviseIn(text string) string {
	flags := g.serviceFlags(true)
	if strings.Contains(text, shellWords(flags)) { // there are none, or Advise has added them
		return text
	}

	var done string
	for at := mention().FindStringSubmatchIndex(text); at != nil; at = mention().FindStringSubmatchIndex(text) {
		end, added := at[2]+len("coord"), ""
		if c := g.advised(strings.Fields(text[at[2]:at[3]])); c != nil {
			added = shellWords(flags)
			if takesFlags(c, flags) {
				end = at[2] + len(c.CommandPath())
			}
		}
		done, text = done+text[:end]+added, text[end:]
	}
	return done + text
}

// advised returns the command that words begin with, or nil if that doesn't use a cluster.
func (g *Globals) advised(words []string) (c *cobra.Command) {
	if slices.Contains(words, "--help") {
		return nil
	}

	for n := 2; n <= len(words) && g.commands()[strings.Join(words[:n], " ")] != nil; n++ {
		c = g.commands()[strings.Join(words[:n], " ")]
	}
	if c == nil || c.Flags().Lookup("endpoints") == nil || !IsGlobal(c.Flags().Lookup("endpoints")) {
		return nil
	}
	return c
}

// indexCommands adds the commands below c to all. Advice may come from any goroutine, so it can't
// walk the tree itself: cobra sorts commands and creates sets of flags when they are first read.
func indexCommands(all map[string]*cobra.Command, c *cobra.Command) {
	for _, sub := range c.Commands() {
		sub.Flags()
		all[sub.CommandPath()] = sub
		indexCommands(all, sub)
	}
}

// takesFlags reports whether the flags keep their meaning after the name of c. A --token-file of
// its own would make the caller's token that of another account.
func takesFlags(c *cobra.Command, flags []string) bool {
	return !slices.Contains(flags, "--token-file") || IsGlobal(c.Flags().Lookup("token-file"))
}

// AdviseError adds this cluster and caller to the commands of an error. Its next step is a
// sentence, a command, or a sentence that ends with a colon and a command.
func (g *Globals) AdviseError(e *Error) {
	if e.Code != ExitUsage || !strings.HasPrefix(e.Why, "usage: ") {
		e.Why = g.AdviseIn(e.Why)
	}

	switch words, command, ok := strings.Cut(e.Next, ": coord "); {
	case e.Again:
	case strings.HasPrefix(e.Next, "coord "):
		e.Next = g.AdviseLine(e.Next)
	case ok:
		e.Next = g.AdviseIn(words) + ": " + g.AdviseLine("coord "+command)
	default:
		e.Next = g.AdviseIn(e.Next)
	}
}

// Again returns this command with a flag, which replaces the same flag if the line has it. It
// returns "" if the line can't be shown.
func (a *Invocation) Again(flag string, value ...string) string {
	return a.retype(a.Cmd, Typed(a.Cmd).withFlag(flag, value...))
}

// AdviseCorrection makes the corrected command line the next step of an error that has one. Such
// an error comes from the check of the arguments, so the settings may not have been read yet.
func (g *Globals) AdviseCorrection(c *cobra.Command, e *Error) {
	switch {
	case e.corrected == nil:
	case g.isRead || g.readSettings(c) == nil:
		e.Next = cmp.Or(g.retype(c, e.corrected), e.Next)
	default: // the corrected command will report that error
		e.Next = cmp.Or(e.corrected.command(), e.Next)
	}
}

// retype returns a changed command line of c, with the settings that weren't typed.
func (g *Globals) retype(c *cobra.Command, line TypedLine) string {
	flags, at := g.serviceFlags(false), line.endOfFlags()
	if !takesFlags(c, flags) {
		at = 0
	}
	return slices.Insert(line, at, flags...).command()
}

func shellWords(words []string) (text string) {
	for _, word := range words {
		text += " " + Pasteable(word)
	}
	return text
}
