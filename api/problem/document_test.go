package problem

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// TestProblems shows the documents of errors.
func TestProblems(t *testing.T) {
	stat := &op.Stat{Mzxid: 9, Version: 3}
	for _, test := range []struct {
		err  error
		want spec.Problem
	}{
		{&op.Error{Code: op.BadVersion, Outcome: op.Decided, Path: "/a", Zxid: 12, Stat: stat},
			spec.Problem{Status: 412, Code: "bad_version", Outcome: "decided", Path: "/a", Zxid: 12, Current: &spec.Current{ETag: "9.3", Version: 3, Zxid: 9},
				Detail: `/a is at version 3, ETag "9.3"`}},
		{&op.Error{Code: op.HistoryGone, Oldest: 5},
			spec.Problem{Status: 410, Code: "history_gone", Outcome: "refused", Oldest: 5, Detail: "the oldest zxid kept is 5"}},
		{&op.Error{Code: op.TooLarge, Limit: 10, Have: 11},
			spec.Problem{Status: 413, Code: "too_large", Outcome: "refused", Limit: 10, Have: 11, Detail: "the request exceeds a limit of 10, by 1"}},
		{&op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown},
			spec.Problem{Status: 504, Code: "outcome_unknown", Outcome: "unknown", Detail: "It is not known whether this took effect"}},
		{&op.Error{Code: op.NoLeader},
			spec.Problem{Status: 503, Code: "no_leader", Outcome: "refused", Retryable: true, RetryAfter: 1, Detail: "The cluster has no leader just now"}},
		{&op.Error{Code: op.BadPath, Path: strings.Repeat("/a", op.MaxPathBytes), Detail: "too long"},
			spec.Problem{Status: 400, Code: "bad_path", Outcome: "refused", Detail: "too long"}},
		{errors.New("disk on fire at /secret/place"),
			spec.Problem{Status: 500, Code: "internal", Outcome: "unknown", Detail: "see the log"}},
		{WithStatus(418, op.Unsupported, "short and %s", "stout"),
			spec.Problem{Status: 418, Code: "unsupported", Outcome: "refused", Detail: "short and stout"}},
	} {
		got := New(test.err, false)
		if got.Hint == "" || got.Title == "" || got.Type != "urn:coord:error:"+got.Code {
			t.Errorf("%v: %+v", test.err, got)
		}
		got.Type = ""
		got.Title = ""
		got.Hint = ""
		got.ZKCode = 0
		if string(opjson.Marshal(got)) != string(opjson.Marshal(test.want)) {
			t.Errorf("%v:\n got %s\nwant %s", test.err, opjson.Marshal(got), opjson.Marshal(test.want))
		}
	}
}

// TestUnknownOutcome: only a key makes it safe to repeat what may have happened.
func TestUnknownOutcome(t *testing.T) {
	err := &op.Error{Code: op.OutcomeUnknown, Outcome: op.Unknown}
	if New(err, false).Retryable || !New(err, true).Retryable {
		t.Error("an unknown outcome is retryable if and only if the request has a key")
	}
}

// TestHints: hints contain the URLs of the node.
func TestHints(t *testing.T) {
	for _, test := range []struct{ path, want string }{
		{"/a b/c", "List the existing nodes with GET /v1/nodes/a%20b?children, or create the node with PUT. ?parents creates missing parents."},
		{"/a", "List the existing nodes with GET /v1/nodes/?children, or create the node with PUT. ?parents creates missing parents."},
		{"", "List the existing nodes with GET /v1/nodes/{parent}?children, or create the node with PUT. ?parents creates missing parents."},
		{"bad", "List the existing nodes with GET /v1/nodes/{parent}?children, or create the node with PUT. ?parents creates missing parents."},
	} {
		if got := WithURLs(errcode.Of(op.NoNode).HTTP, test.path); got != test.want {
			t.Errorf("hint for %q:\n got %s\nwant %s", test.path, got, test.want)
		}
	}
}

// TestWaitersOfPartialListing: only the first of 200 participants is listed.
func TestWaitersOfPartialListing(t *testing.T) {
	for _, shared := range []bool{false, true} {
		var p spec.Problem
		addHolder(&p, &lock.Info{Holders: []lock.Participant{{Shared: shared}}, Others: 199})
		if known := p.Waiters != nil; known == shared || (known && *p.Waiters != 199) {
			t.Errorf("shared = %t: waiters = %v, want 199 behind a writer, and none behind a reader", shared, p.Waiters)
		}
	}
}
