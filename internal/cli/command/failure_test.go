package command

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
)

// TestClientFailed: hints refer to the command, not to the Go client.
func TestClientFailed(t *testing.T) {
	goNames := regexp.MustCompile(`[a-z][A-Z]|\bWith|\bIfMatch|\bOrSet|\bParents\b|\bRecursive\b|\bcontext\b|\bSession\b`)
	for _, code := range op.Codes() {
		err := ClientFailed(fmt.Errorf("somewhere: %w", &op.Error{Code: code, Path: "/a/b"}), "do %q", "it").(*Error)
		if err.Next == "" || goNames.MatchString(err.Next) || err.Code != errcode.Of(code).Exit {
			t.Errorf("%v: exit %d, next: %s", code, err.Code, err.Next)
		}
	}
	late := ClientFailed(&op.Error{Code: op.Timeout, Detail: "not done: " + context.DeadlineExceeded.Error()}, "do it").(*Error)
	if late.Why != "timeout: not done: gave up when --timeout was over" {
		t.Errorf("out of time: %s", late.Why)
	}
}

// TestCodes shows what each error code becomes: exit code and the third line.
func TestCodes(t *testing.T) {
	scenariofile.Run(t, "testdata/codes.txt", func(t *testing.T, d *datadriven.TestData) string {
		var b strings.Builder
		for _, code := range op.Codes() {
			err := Failed(&op.Error{Code: code, Path: "/a/b", Detail: "why"}, "do it")
			e := err.(*Error)
			fmt.Fprintf(&b, "%-22s %d  %s\n", code, e.Code, e.Next)
			if e.Code == 0 {
				t.Errorf("%s has no exit code", code)
			}
			if regexp.MustCompile(`(GET|PUT|POST|DELETE) |[{}]`).MatchString(e.Next) {
				t.Errorf("%s: the next thing to do is HTTP: %s", code, e.Next)
			}
		}
		return b.String()
	})
}

// TestAdviceAtTLSPort: coord status would fail in the same way, so it is no advice.
func TestAdviceAtTLSPort(t *testing.T) {
	refused := op.Errorf(op.Unsupported, "n1:7070 expects https, not http").WithCause(endpoint.NeedsTLS)
	if next := Failed(refused, "get /a").(*Error).Next; next != endpoint.NeedsTLS.Advice() {
		t.Errorf("the advice is %q, want that to use https", next)
	}
}
