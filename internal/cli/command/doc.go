// Package command has what the commands of coord share: the global flags, contexts, the client,
// output, and errors with their exit codes. Package wrapper runs a program while a grant is held.
//
// [Globals] has the global flags and the other settings, and records the source of each. An
// [Invocation] is one run of a command: the Globals, a client and a [Printer]. An [Error] has an
// exit code, what failed, why, and the next step.
//
// # From the arguments to the exit code
//
// A command that needs a cluster is a cobra.Command whose RunE comes from [Globals.Asks], and which
// has passed through [Globals.WithFlags].
//
//  1. Package cli makes a context.Context that a signal ends ([UntilSignal]), and cobra parses the
//     line.
//  2. [Globals.Prepare] chooses the cluster and the caller from flags, variables, the stored
//     contexts, and an outer command, whose program has started this one. The help of coord
//     contexts has their order.
//  3. The command's function gets an Invocation, and a context.Context that ends after --timeout
//     (unless it uses [Globals.AsksForever]). It prints data with the printer and everything else
//     with [Globals.Note]. If it can take long, it calls [Globals.Progress].
//  4. The function returns the error of a request through [Failed], which chooses the exit code and
//     the next step. Package cli prints the Error, and exits with its code. It treats an error of
//     any other type as a usage error.
//
// # Invariants
//
//   - Messages end up in logs, and repeat names that other users have chosen. So they must go
//     through [Stdio.Messages], which hides tokens and escapes control characters. A Printer
//     escapes only on a terminal, so that programs get exact data.
//   - No flag takes a password or an account's token, because other users can see command lines.
//     coord passes a secret to a program in a file, because programs log their environment.
//   - The credentials of a context or an outer command go only to their own endpoints. Otherwise a
//     test cluster could get the token of production.
//   - An advised command may be pasted into another shell. So its words are quoted ([Pasteable]),
//     and it names the cluster and the caller ([Globals.Advise], [Globals.AdviseError]).
//
// # The files
//
// The cluster and the caller:
//
//	client.go               Globals, Invocation, Asks and the client
//	settings.go             which source each setting comes from; explain.go shows that
//	overrides.go            conflicts between a context and the variables
//	contexts.go             the file of contexts; contextscmd.go has its commands
//	clusters.go             a list with endpoints of two clusters
//	token.go, tlsclient.go  tokens and TLS files
//
// Arguments and input:
//
//	tree.go, complete.go  commands with subcommands; completion in the shell
//	flags.go              usage errors, flags for files, and flags from variables
//	params.go             a flag for each parameter of a route
//	writeflags.go         the idempotency key, fencing tokens and conditions of a write
//	numbers.go, size.go   durations, counts and sizes
//	moment.go, clock.go   zxids, ages and times as people write them
//	patterns.go           refuses a name with * where it would match nothing
//	waitlimit.go          whether --wait or --timeout ends a wait
//	input.go              data from an argument, a file or standard input
//	confirm.go            the question before a command deletes or overwrites
//
// Requests:
//
//	requests.go, download.go  requests and their headers; long responses
//	follow.go, burst.go       watches; waiting for the end of a series of changes
//	steps.go                  deleting a large subtree in several transactions
//
// Output and errors:
//
//	printer.go, listing.go     data, tables and paged lists; format.go formats their cells
//	plaintext.go, progress.go  escaping for terminals; the line of progress
//	staleness.go, refusal.go   notes about a long wait, and its reason
//	exit.go, failure.go        Error and the exit codes; the conversion of a request's error
//	advice.go, typed.go        advised and corrected commands; quote.go quotes their words
//
// Sessions, and what passes from one command to another through a program:
//
//	session.go        a command's own sessions
//	sessionsecret.go  the secret of a session that another command has opened
//	program.go        the cluster and the caller; programidentity.go decides whose they are
//	grants.go         sessions and their grants; releasemark.go marks released ones
//
// The rest:
//
//	signals.go                         interruptions and hang-ups
//	replace.go, version.go             replacing several files or none; the build's version
//	system_unix.go, system_windows.go  what differs between the systems
package command
