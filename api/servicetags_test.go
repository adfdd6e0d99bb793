package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coord-kv/coord/op"
)

func taggedInstance(service, id, status, tags string) op.Op {
	return set("/services/"+service+"/"+id, fmt.Sprintf(`{"address":"10.1.1.1","port":80,"status":%q,"tags":[%s]}`, status, tags))
}

func serviceWithPrimary(b *bubble, service string, others int) {
	b.write(taggedInstance(service, "a", "passing", `"eu","primary"`))
	for i := range others {
		b.write(taggedInstance(service, fmt.Sprint("i", i), "passing", `"eu"`))
	}
}

func TestLookupByTagFollowsChanges(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		serviceWithPrimary(b, "db", 100)
		expect := func(host int, query, want string) {
			b.Helper()
			for range lookupsBeforeIndex + 1 {
				b.write(set("/other", "")) // or the response would be shared
				var got struct{ Instances []struct{ ID string } }
				body := askFrom(b, host, "/v1/services/db?"+query, "*/*").finish()
				if err := json.Unmarshal([]byte(body), &got); err != nil || fmt.Sprint(got.Instances) != want {
					b.Errorf("%s from host %d: got %.200s, want the instances %s", query, host, body, want)
				}
			}
		}
		expect(1, "tag=primary", "[{a}]")

		b.write(taggedInstance("db", "i7", "warning", `"primary","primary"`))
		expect(1, "tag=primary", "[{a} {i7}]")
		expect(1, "tag=primary&passing", "[{a}]")
		expect(1, "tag=eu&tag=primary", "[{a}]")
		expect(1, "tag=eu&tag=none", "[]")

		first := []op.ACL{{Perms: op.Read, Scheme: "ip", ID: "10.0.0.1"}}
		b.write(&op.SetACL{Path: "/services/db/a", ACL: first, Version: op.AnyVersion})
		expect(2, "tag=primary", "[{i7}]")
		expect(1, "tag=primary", "[{a} {i7}]")
	})
}

func TestCostOfLookupByTag(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		allocations := func(service string, others int) float64 {
			serviceWithPrimary(b, service, others)
			lookup := func() {
				b.write(set("/other", ""))
				askFrom(b, 1, "/v1/services/"+service+"?tag=eu&tag=primary", "*/*").finish()
			}
			for range lookupsBeforeIndex {
				lookup()
			}
			return testing.AllocsPerRun(10, lookup)
		}
		if few, many := allocations("few", 30), allocations("many", 1000); many > 2*few {
			t.Errorf("a lookup has %v allocations with 1,000 other instances, and %v with 30", many, few)
		}
	})
}

// BenchmarkLookupByTag finds one of 1,000 instances after a write. The index serves a steady
// service, and the filter in package discovery serves one that keeps changing.
func BenchmarkLookupByTag(b *testing.B) {
	m := newMember()
	s, err := New(Config{Backend: m, Name: "n1"})
	if err != nil {
		b.Fatal(err)
	}

	write := func(o op.Op) { m.Do(b.Context(), &op.Request{Op: o}) }
	primary := taggedInstance("db", "a", "passing", `"eu","primary"`)
	write(primary)
	for i := range 999 {
		write(taggedInstance("db", fmt.Sprint("i", i), "passing", `"eu"`))
	}

	run := func(name string, change op.Op) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				write(change)
				w := httptest.NewRecorder()
				s.serveHTTP(w, httptest.NewRequest("GET", "http://localhost/v1/services/db?tag=primary", nil))
				if w.Code != http.StatusOK {
					b.Fatalf("the lookup returns %d %s, want 200", w.Code, w.Body)
				}
			}
		})
	}
	run("steady", set("/other", ""))
	run("changing", primary)
}
