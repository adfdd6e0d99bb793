// Package doctest runs the examples of README.md and docs/ against real servers, and checks their
// links. It has only tests.
//
// The blocks of a page run in their order, in a directory for the page, and can call coord and curl. A page starts with
// one member at localhost:7070. Ports 7000 to 7999 are replaced by free ones. The text after the language of a block
// says how it is run:
//
//	```sh                      as a script; if a command fails, so does the test
//	```console                 each line after "$ " is a command, and must print the lines that follow; "…" matches any text;
//	                           an export applies to the rest of the page; a command continues after \, and in the open quotes of echo '
//	```console jobs            like console, but all these blocks of a page share one shell, so "&", $!, kill, wait and variables
//	                           work. The output of jobs counts too, and the test waits until it is what the page shows; it must
//	                           show all of it, but not the shell's notices. A command whose output is shown may fail. If the
//	                           first of these blocks has `coord serve`, it replaces the first member
//	```sh terminals            each command in the background, until the end of the page; these are the members of a cluster,
//	                           which replaces the first member, and the test waits until all are ready
//	```sh no-run: REASON       not run, for this reason
//	```console no-run: drill   not run here: TestAlerts in internal/cli causes the fault, and runs the commands
//	```yaml coord              not run, but must be a valid configuration file
//	```go                      if it begins with "package main", as a program in the module that the page has created; the tests
//	                           of package coord check other blocks
//
// If a paragraph ends with a link to a file in docs/examples and a colon, the next block is a copy
// of that file. tools/generate writes it, and test/e2e runs the file.
//
// A link to operations.md#a-cluster-to-practise-on starts the members of that section.
//
// A module that replaces coord with ../coord finds this checkout there.
//
// If a response has a status of 400 or above, a comment must begin with this status ("# 412: …"), and each such comment
// needs a response. `curl -N` is stopped after it has printed something, or all lines that the page shows.
//
// The tests move the default endpoint with COORD_ENDPOINTS. A page shows advised commands without
// the flag that this adds.
//
// # The second run
//
// TestExamplesInCompany runs README.md and each page for users again, as a team in a company would:
//
//   - The member has TLS, and the caller is an account with limits that isn't an administrator.
//   - Each coord command of the page gets --context, but the programs that it runs don't. The
//     current context leads to a closed port.
//   - curl gets the CA and the token from a .curlrc, and a Go program gets them from variables.
//
// Each advised command in the output must name the context. Without that flag, the output must be
// what the page shows. The setup takes some zxids, so the test raises those that a page shows or
// passes to a command; shownZxid has the forms that it recognises.
//
// A new page is included by default. If it needs an administrator or members of its own, add it to
// notForTeams. Neither run has the programs for Python and Node.js, which test/e2e runs.
package doctest
