// Package command has what the commands of coord share: the global flags, contexts, the client, output, errors with
// their exit codes, and running a program while something is held.
//
// A command that needs a cluster is a cobra.Command whose RunE comes from [Globals.Asks], and which has passed through
// [Globals.WithFlags]. Its function gets an [Invocation], with a client and a [Printer]. It prints data with the
// printer and everything else with [Globals.Note], and returns the error of a request through [Failed]. If it can take
// long, it calls [Globals.Progress].
//
// A command that runs a program passes through [Globals.Wrapper] instead, and embeds [WrapFlags] in its flags.
package command
