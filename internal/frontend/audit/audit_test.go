package audit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/op"
)

func TestFailuresAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := New(&out, "n1")
		refuse := func(address string) {
			l.Write(Record{Address: address, Path: strings.Repeat("x", 5000), Err: &op.Error{Code: op.Denied}})
		}
		expect := func(text string, want int) {
			t.Helper()
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%d lines have %s, want %d", got, text, want)
			}
		}
		for i := range 25 {
			refuse(fmt.Sprint("2001:db8::", i)) // one network
			l.Write(Record{Address: "2001:db8::1"})
			l.Write(Record{Address: "2001:db8::1", Err: &op.Error{Code: op.Timeout, Outcome: op.Unknown}})
		}
		expect(`"denied"`, 10)
		expect(`"ok"`, 25)
		expect(`"outcome_unknown"`, 25)
		for i := range 1500 {
			refuse(fmt.Sprintf("10.0.%d.%d", i/256, i%256))
		}
		<-time.After(window)
		synctest.Wait()
		expect(`"denied"`, 10+999)
		expect(strings.Repeat("x", maxText+1), 0)
		expect(`"address":"2001:db8::/64","op":"omitted","count":15}`, 1)
		expect(`"address":"others","op":"omitted","count":501}`, 1)
		refuse("2001:db8::1")
		expect(`"denied"`, 10+999+1)
	})
}

func TestActions(t *testing.T) {
	ops := []op.Op{
		&op.Get{Path: "/a"}, &op.Set{Path: "/a", Data: []byte("secret")}, &op.Delete{Path: "/a", Recursive: true},
		&op.Delete{Path: "/locks/a/lock-0000000001"}, &op.CloseSession{Session: 7},
		&op.SetACL{Path: "/a", ACL: []op.ACL{{Perms: op.Read, Scheme: "digest", ID: "ann:secret"}}},
		&op.SetLimits{Limits: op.Limits{ACLEntries: 5}}, &op.SetAccount{Name: "shop", Rate: 9},
	}
	const always = "{set_acl /a digest:ann=r} {set_limits  acl_entries=5} {set_account  name=shop rate=9}]"
	for _, test := range []struct {
		writes  bool
		session op.SessionID
		want    string
	}{
		{false, 7, "[{delete_recursive /a } " + always},
		{false, 8, "[{delete_recursive /a } {break_lock /locks/a s-7} {kill_session  s-7} " + always},
		{true, 7, "[{set /a } {delete_recursive /a } {delete /locks/a/lock-0000000001 } {close_session  s-7} " + always},
	} {
		s := Selector{Writes: test.writes, Owner: func(string) op.SessionID { return 7 }, Leader: func(string) op.SessionID { return 0 }}
		var actions []Action
		for _, step := range s.Actions(test.session, ops...) {
			actions = append(actions, step.Action)
		}
		if got := fmt.Sprint(actions); got != test.want {
			t.Errorf("got  %s\nwant %s", got, test.want)
		}
	}
}

// The record of a receipt names the item, which the state machine has chosen.
func TestReceipt(t *testing.T) {
	const queue, item = "/queues/q", "/queues/q/items/99-1"
	steps := (&Selector{Writes: true}).Actions(7, &op.Check{Path: queue}, &op.Receive{Queue: queue})
	done, failed := steps[0].Done(&op.Result{Results: []op.Result{{}, {Path: item}}}), steps[0].Done(&op.Result{})
	if done.Path != item || failed.Path != queue {
		t.Errorf("a receipt is recorded as %v, and a failed one as %v; want the paths %s and %s", done, failed, item, queue)
	}
}

func TestFileLosesNothing(t *testing.T) {
	var log bytes.Buffer
	f := &File{Path: filepath.Join(t.TempDir(), "audit"), Fallback: &log}
	for i, step := range []func() error{f.Open, func() error { return os.Rename(f.Path, f.Path+".1") }, f.Open, f.Close} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(f, i)
	}
	old, _ := os.ReadFile(f.Path + ".1")
	current, _ := os.ReadFile(f.Path)
	if got := fmt.Sprintf("%s %s %s", old, current, &log); got != "01 2 3" {
		t.Errorf("the old file, the new one and the fallback have %s", got)
	}
}
