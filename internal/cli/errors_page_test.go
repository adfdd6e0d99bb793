package cli

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// TestErrorsPage: docs/reference/errors.md has the exit codes of the help, and the table of package
// errcode. -update writes it.
func TestErrorsPage(t *testing.T) {
	const page = "../../docs/reference/errors.md"
	m := &markdown{}
	m.printf("%s", errorsIntroduction)
	m.exitCodes()
	m.printf("%s", errorCodesIntroduction)
	codes := slices.SortedFunc(slices.Values(op.Codes()), func(a, b op.Code) int { return strings.Compare(a.String(), b.String()) })
	m.printf("%s", specificStatuses)
	for _, code := range codes {
		m.errorCode(code)
	}
	if *update {
		if err := os.WriteFile(page, []byte(m.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(page); err != nil || string(have) != m.String() {
		t.Errorf("docs/reference/errors.md is not up to date (%v): go test ./internal/cli -run TestErrorsPage -update", err)
	}
}

const errorsIntroduction = `# Errors and exit codes

<!-- written by: go test ./internal/cli -run TestErrorsPage -update -->

A request that fails has an [error code](#error-codes), which is the same over HTTP, over WebSocket, in the clients and in the command's
messages. The command also ends with an [exit code](#exit-codes). Let programs compare these codes, because texts can change.
`

const errorCodesIntroduction = `
## Error codes

Each entry has the meaning of a code, and the hint that the HTTP API gives with it. The command and the Go client give hints in their
own terms. In a hint, ` + "`{path}`" + ` stands for the node that the error is about, and ` + "`{parent}`" + ` for its parent.
Before you repeat a write whose outcome is unknown, read [Retries](../guide/retries.md).
`

const specificStatuses = "\nSome errors have a more specific status with the same code: 404 and 405 for unknown routes and methods (`unsupported`), 408 for a\n" +
	"body that didn't arrive in time (`timeout`), 415 for unsupported bodies (`bad_request`), 421 for an unknown host name (`denied`),\n" +
	"426 for a plain request to the WebSocket route (`bad_request`), and 429 for a client that has reached its\n" +
	"[per-client limit](limits.md#limits-for-each-client) (`overloaded`).\n"

// exitCodes writes the help topic, with its lists as tables.
func (m *markdown) exitCodes() {
	m.printf("\n## Exit codes\n")
	row := regexp.MustCompile(`(?m)^ +(\d+) +(.*)$`)
	for paragraph := range strings.SplitSeq(newExitCodes().Long, "\n\n") {
		if row.MatchString(paragraph) {
			paragraph = "| exit code | meaning |\n|---|---|\n" + row.ReplaceAllString(paragraph, "| $1 | $2 |")
		}
		m.printf("\n%s\n", paragraph)
	}
	m.printf("\nThe reference of [`coord status`](cli.md#coord-status), [`check`](cli.md#coord-check) and [`doctor`](cli.md#coord-doctor) has their exit codes.\n")
	m.printf("[Troubleshooting](../operate/troubleshooting.md#exit-codes) says what to do after a member has exited.\n")
}

func (m *markdown) errorCode(code op.Code) {
	i := errcode.Of(code)
	retry := map[errcode.Retry]string{
		errcode.AtOnce:     " Retry at once, on another member.",
		errcode.Later:      " Retry after a pause.",
		errcode.Eventually: " Retry when something has been released or freed.",
	}
	m.printf("\n### `%s`\n\n%s. HTTP status %d, exit code %d.%s\n\n%s\n", code, i.Title, i.Status, i.Exit, retry[i.Retry], i.HTTP)
}
