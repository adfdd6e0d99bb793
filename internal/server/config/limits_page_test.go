package config

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/op"
)

// docs/reference/limits.md has the current limits.
func TestPageOfLimits(t *testing.T) {
	const page = "../../../docs/reference/limits.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	want := string(text)
	for name, rows := range limitTables(t) {
		begin, end := "<!-- made from the code: "+name+" -->\n", "<!-- end -->\n"
		before, rest, ok := strings.Cut(want, begin)
		_, after, ok2 := strings.Cut(rest, end)
		if !ok || !ok2 {
			t.Fatalf("%s has no marks for the table %q", page, name)
		}
		want = before + begin + markdown(rows) + end + after
	}
	if want == string(text) {
		return
	}
	if !*update {
		t.Fatalf("%s is out of date: go test ./internal/server/config -run TestPage -update", page)
	}
	if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// limitTables returns the tables of the page. The first row of each is its header.
func limitTables(t *testing.T) map[string][][]any {
	options, l := New().Options(), api.DefaultLimits()
	option := func(name, what string, beyond any) []any {
		i := slices.IndexFunc(options, func(o Option) bool { return o.Name == name })
		if i < 0 {
			t.Fatalf("there is no option %s", name)
		}
		return []any{code(name), defaultOf(options[i].Value), what, beyond}
	}
	return map[string][][]any{
		"cluster": clusterLimits(t),
		"member": {
			{"option", "default", "limits", "beyond it"},
			option("max-connections", "connections of one client", "429 or 503, and closed"),
			option("max-connections-per-ip", "connections of one client, as a lower limit; by default there is none", "429 or 503, and closed"),
			option("max-connect-rate", "new connections of one client each second", "[they wait](#new-connections)"),
			option("max-requests", "requests in progress of one client; separately, its requests whose body is still arriving", op.Overloaded),
			option("max-watches", "long polls, event streams and waiting lock requests of one client", op.Overloaded),
			option("max-subscriptions", "[watches](#watches) of one client; by default it depends on the memory", "`overloaded`; a ZooKeeper client is disconnected"),
			option("max-body-memory", "request bodies of one client", op.Overloaded),
			option("max-answer-memory", "unread responses of 64 KiB and more of one client", "`overloaded`; an event stream ends and can be continued"),
			option("max-header-size", "a request's header without its URL; 4 KiB more are tolerated", "`too_large` (431)"),
			option("header-timeout", "the time to send a header", "closed"),
			option("body-timeout", "the time to send a body", "408"),
			option("request-timeout", "the time for a request, without waiting for events", "`timeout` or `no_leader`; `outcome_unknown` if a write may take effect"),
			option("write-timeout", "the time to receive a response or message", "closed"),
			option("idle-timeout", "the time between the requests of a connection", "closed"),
			option("max-poll", "`wait` of a long poll", op.BadRequest),
			option("max-data", "all data; by default it depends on the memory", op.NoSpace),
			option("event-history-size", "the events from which a watch can start", op.HistoryGone),
		},
		"websocket": {
			{"what", "limit", "beyond it"},
			{"requests in progress on one connection", l.ConnRequests, "the member stops reading"},
			{"requests in progress of one client", l.PipelinedRequests, "one at a time on each connection"},
			{"watches of one connection", l.ConnWatches, op.Overloaded},
			{"watches of one client", l.Subscriptions, op.Overloaded},
		},
		"recipes": {
			{"what", "limit", "setting", "beyond it"},
			{"items of a queue", queue.DefaultItems, "`coord queues limits`, up to " + cell(queue.MostItems), op.QuotaExceeded},
			{"data of a queue", byteCount(queue.DefaultBytes), "the same, up to " + cell(byteCount(queue.MostBytes)), op.QuotaExceeded},
			{"attempts for an item", queue.DefaultAttempts, "the same, up to " + cell(queue.MostAttempts), "the item is set aside"},
			{"delay after a failed attempt", queue.DefaultRetryDelay, "the same, up to " + cell(queue.MostRetryDelay), op.BadRequest},
			{"delay of a push", queue.MostPushDelay, "", op.BadRequest},
			{"reason of a failure", byteCount(queue.MaxReason), "", "it is cut"},
			{"priority of an item", queue.MaxPriority, "", op.BadRequest},
			{"count of a latch", barrier.MaxCount, "", op.BadRequest},
			{"shards of a set", shard.MaxCount, "", op.BadRequest},
			{"value of a worker of shards", byteCount(shard.MaxValue), "", op.TooLarge},
			{"keys of a configuration", appconfig.MaxKeys, "", op.TooLarge},
			{"size of its keys and values", byteCount(appconfig.MaxBytes), "", op.TooLarge},
			{"its versions", appconfig.KeptCount, "", "the oldest are deleted"},
			{"size of their values", byteCount(appconfig.KeptBytes), "", "the oldest are deleted"},
		},
		"fixed": {
			{"what", "limit", "beyond it"},
			{"size of a path", byteCount(op.MaxPathBytes), op.BadPath},
			{"names in a path", op.MaxDepth, op.BadPath},
			{"operations in one list of a JSON transaction", op.MaxTextOps, op.BadRequest},
			{"sequence number", int64(op.MaxSequence), op.SequenceExhausted},
			{"a session's name or identity", byteCount(op.MaxLabel), op.TooLarge},
			{"a session's metadata", byteCount(op.MaxMetadata), op.TooLarge},
			{"leases in one keep-alive request", spec.MaxLeaseSecrets, op.BadRequest},
			{"leases of one client that wait in such requests", l.PipelinedRequests, op.Overloaded},
			{"accounts", op.MaxAccounts, op.QuotaExceeded},
			{"tokens of an account", op.MaxTokens, op.QuotaExceeded},
			{"rules", op.MaxRules, op.QuotaExceeded},
			{"voters", op.MaxVoters, op.PreconditionFailed},
			{"voters and learners", op.MaxMembers, op.PreconditionFailed},
		},
	}
}

// clusterLimits returns a row for each field of op.Limits, so that a new limit can't be missing from the page.
func clusterLimits(t *testing.T) [][]any {
	beyond := map[string]any{
		"data_bytes": op.TooLarge, "request_bytes": op.TooLarge, "txn_ops": op.TooLarge, "changed_nodes": op.TooLarge,
		"event_bytes": op.TooLarge, "read_bytes": op.TooLarge, "acl_entries": op.TooLarge,
		"ephemerals": op.QuotaExceeded, "sessions": op.QuotaExceeded,
		"seq_window": op.WindowFull, "session_results": op.WindowFull, "all_results": op.WindowFull, "principal_keys": op.WindowFull,
		"key_window": "a retry takes effect again", "session_min": "the timeout is raised", "session_max": op.BadRequest,
		"container_unused": "",
	}
	rows := [][]any{{"setting", "default", "limits", "beyond it"}}
	newest := fsm.New()
	newest.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: fsm.MaxLevel}}}})
	for field, value := range reflect.ValueOf(newest.Limits()).Fields() {
		described, _ := reflect.TypeFor[spec.Limits]().FieldByName(field.Name)
		name, _, _ := strings.Cut(described.Tag.Get("json"), ",")
		if beyond[name] == nil {
			t.Fatalf("this test doesn't say what happens beyond the limit %s", field.Name)
		}
		limit := value.Interface()
		if strings.HasSuffix(name, "_bytes") || strings.HasSuffix(name, "_results") {
			limit = byteCount(value.Int())
		}
		rows = append(rows, []any{code(name), limit, described.Tag.Get("doc"), beyond[name]})
	}
	return rows
}

type byteCount int64

func markdown(rows [][]any) string {
	var b strings.Builder
	for i, row := range rows {
		b.WriteString("\n|")
		for _, v := range row {
			b.WriteString(" " + cell(v) + " |")
		}
		if i == 0 {
			b.WriteString("\n|" + strings.Repeat("---|", len(row)))
		}
	}
	return b.String() + "\n\n"
}

// cell writes a value for a reader: with a space before its unit, and digits in groups of three.
func cell(v any) string {
	switch v := v.(type) {
	case op.Code:
		return code(v.String())
	case byteCount:
		return readableSize(int64(v))
	case time.Duration:
		return readableDuration(v)
	case int, int64:
		digits := fmt.Sprint(v)
		for i := len(digits) - 3; i > 0; i -= 3 {
			digits = digits[:i] + "," + digits[i:]
		}
		return digits
	}
	return fmt.Sprint(v)
}

// defaultOf returns the value of an option with the type that cell needs, or "" if it has none.
func defaultOf(value fmt.Stringer) any {
	if value.String() == "" {
		return ""
	}

	switch v := value.(type) {
	case number:
		return *v.p
	case size[int]:
		return byteCount(*v.p)
	case size[int64]:
		return byteCount(*v.p)
	case duration:
		return *v.p
	}
	return value.String()
}

func readableSize(n int64) string {
	if n == 0 || n%1024 != 0 {
		return cell(n) + " bytes"
	}

	text := units.FormatSize(n)
	unit := len(text) - len("KiB")
	return text[:unit] + " " + text[unit:]
}

func readableDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d > day && d%day == 0:
		return cell(int64(d/day)) + " days"
	case d%time.Hour == 0:
		return cell(int64(d/time.Hour)) + " h"
	case d%time.Minute == 0:
		return cell(int64(d/time.Minute)) + " min"
	case d%time.Second == 0:
		return cell(int64(d/time.Second)) + " s"
	}
	return d.String()
}
