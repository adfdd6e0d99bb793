// Package command has what the commands of coord share: the global flags, contexts, the client,
// output, errors with their exit codes, and running a program while something is held.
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
// # Running a program
//
// A command that runs a program while it holds a grant is a wrapper. It passes through
// [Globals.Wrapper] instead of WithFlags, and embeds [WrapFlags] in its flags.
//
//  1. [WrapFlags.Obtain] opens a session, and gets the grant with Acquisition.Get. If the session
//     is lost before the program starts, Obtain begins again in a new one.
//  2. Acquisition.Use calls [WrapFlags.RunProgram], which starts the program under a supervisor
//     (package child). The program inherits the cluster, the caller and the session.
//  3. guard tells the supervisor until when the session is valid, and stops the program if the
//     grant is lost.
//  4. RunProgram releases the grant. The exit code is the program's, or [ExitLost] after a loss.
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
//   - A wrapper's own errors get [ExitWrapper], so that they can't be mistaken for the program's
//     exit code. Error.Child exempts an error from that.
//   - A program must have stopped before its session can expire. The supervisor measures that time,
//     because this process may be suspended or killed. After such a stop, RunProgram doesn't
//     release the grant, because that would skip a lock's delay.
//
// # The files
//
// The cluster and the caller:
//
//	client.go               Globals, Invocation, Asks and the client
//	settings.go             which source each setting comes from; explain.go shows that
//	overrides.go            conflicts between a context and the variables
//	contexts.go             the file of contexts; contextscmd.go has its commands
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
//	staleness.go, timeout.go   notes about a long wait; refusal.go finds its reason
//	exit.go, failure.go        Error and the exit codes; the conversion of a request's error
//	advice.go, typed.go        advised and corrected commands; quote.go quotes their words
//
// Programs:
//
//	wrap.go, session.go  running a program while a grant is held; its session
//	program.go           the cluster and the caller that a program inherits
//	grants.go            the grants that it inherits; releasemark.go marks released ones
//	signals.go           interruptions and hang-ups
//
// The rest:
//
//	replace.go, version.go             replacing several files or none; the build's version
//	system_unix.go, system_windows.go  what differs between the systems
package command
