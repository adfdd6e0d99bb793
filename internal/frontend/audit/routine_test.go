package audit

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func creation(caller, path, acl string) Record {
	return Record{Caller: caller, Action: Action{"create", path, acl}, Routine: true}
}

func TestRoutineRecordsAreLimited(t *testing.T) {
	for _, test := range []struct {
		name    string
		record  func(n string) Record
		lines   int
		summary string
	}{
		{
			"many paths", func(n string) Record { return creation("ann", "/a/b/"+n+"/c", "ann=r") },
			maxSimilar, `"caller":"ann","op":"omitted","path":"/a/b","detail":"create ann=r","count":1490}`,
		},
		{
			"many ACLs", func(n string) Record { return creation("ann", "/"+n, n+"=r") },
			maxPerCaller, `"caller":"ann","op":"omitted","path":"/","detail":"create","count":1400}`,
		},
		{
			"many top-level nodes", func(n string) Record { return creation("ann", "/"+n, "ann=r") },
			maxPerCaller, `"caller":"ann","op":"omitted","path":"/","detail":"create","count":1400}`,
		},
		{
			"many callers", func(n string) Record { return creation(n, "/a/"+n, "ann=r") },
			maxRoutine, `"caller":"others","op":"omitted","path":"/a","detail":"create","count":500}`,
		},
		{
			"invalid paths", func(n string) Record { return creation("ann", n, "ann=r") },
			maxSimilar, `"path":"/","detail":"create ann=r","count":1490}`,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				l := New(&out, "n1")
				for minute := range 2 {
					out.Reset()
					for i := range 1500 {
						l.Write(test.record(fmt.Sprint(i)))
					}
					<-time.After(window)
					synctest.Wait()

					lines := strings.Split(strings.TrimSpace(out.String()), "\n")
					if n := len(lines) - 1; n != test.lines || !strings.HasSuffix(lines[n], test.summary) {
						t.Errorf("minute %d has %d lines and %s\nwant %d and %s", minute, n, lines[n], test.lines, test.summary)
					}
				}
			})
		})
	}
}

func TestRoutineRecordsHideNoOthers(t *testing.T) {
	for name, r := range map[string]Record{
		"another caller":    creation("bob", "/a/b/c", "ann=r"),
		"another ACL":       creation("ann", "/a/b/c", "eve=r"),
		"another tree":      creation("ann", "/z/b/c", "ann=r"),
		"a higher node":     creation("ann", "/a/b", "ann=r"),
		"no routine record": {Caller: "ann", Action: Action{"create", "/a/b/c", "ann=r"}},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			l := New(&out, "n1")
			defer l.Flush()
			for i := range 2 * maxRoutine {
				l.Write(creation("ann", fmt.Sprint("/a/b/", i), "ann=r"))
			}

			out.Reset()
			l.Write(r)
			if out.Len() == 0 {
				t.Errorf("Write(%+v) has written nothing, want a line", r)
			}
		})
	}
}
