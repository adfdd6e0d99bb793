package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// A command that may have been done is proposed again with its key, if it takes one.
func TestProposeAgain(t *testing.T) {
	unknown := &op.Error{Code: op.OutcomeUnknown, Detail: "no response"}
	for line, want := range map[string]string{
		"set /x 1 -e h:1":                           "coord set /x 1 -e h:1 --idempotency-key k-1",
		"set /x --idempotency-key=k-1 -- -5":        "coord set /x --idempotency-key k-1 -- -5",
		"-e h:1 --idempotency-key k-1 rm /x":        "coord -e h:1 rm /x --idempotency-key k-1",
		"counter add hits --timeout 1s -e h:1 -- 2": errcode.Of(op.OutcomeUnknown).Command,
	} {
		words := strings.Fields(line)
		c := &cobra.Command{}
		c.SetContext(WithTyped(t.Context(), words))
		if words[0] != "counter" {
			c.Flags().String("idempotency-key", "k-1", "")
		}
		e := Failed(unknown, "do it").(*Error)
		(&Invocation{Globals: &Globals{}, Cmd: c}).complete(e)
		if e.Next != want {
			t.Errorf("coord %s: %s, want %s", line, e.Next, want)
		}
	}
}

// TestSeparateExec: arguments after the program are passed to it.
func TestSeparateExec(t *testing.T) {
	for line, want := range map[string]string{
		"watch /x --exec cmd -e --now":    "watch /x --exec=cmd -- -e --now",
		"watch /x --exec=cmd -e":          "watch /x --exec=cmd -- -e",
		"watch /x --exec -- cmd -e":       "watch /x --exec=cmd -- -e",
		"watch /x --exec cmd -- a":        "watch /x --exec=cmd -- a",
		"watch /x --exec":                 "watch /x --exec",
		"watch --exec cmd":                "watch --exec=cmd --",
		"set /x -- --exec a":              "set /x -- --exec a",
		"set /x --exec a":                 "set /x --exec a",
		"-e h watch /x --once --exec c d": "-e h watch /x --once --exec=c -- d",
	} {
		if got := strings.Join(SeparateExec(strings.Fields(line)), " "); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}
