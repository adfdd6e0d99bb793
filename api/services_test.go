package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
)

// instancesIn returns the instances of a response, as "id status".
func instancesIn(answer string) (all []string) {
	for _, part := range strings.Split(answer, `"service":"web","id":"`)[1:] {
		id, rest, _ := strings.Cut(part, `"`)
		_, rest, _ = strings.Cut(rest, `"status":"`)
		status, _, _ := strings.Cut(rest, `"`)
		all = append(all, id+" "+status)
	}
	return all
}

// TestServicePoll: a poll returns when its service changes, and ignores other services. When the wait is over, it returns the
// current state.
func TestServicePoll(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		start, next := time.Now(), ""
		poll := func(after time.Duration, target, want string) {
			t.Helper()
			got := b.ask(target + next).body()
			if d := time.Since(start); d != after || !strings.HasPrefix(got, "200 ") || fmt.Sprint(instancesIn(got)) != want {
				t.Errorf("%s%s after %s, want %s:\n%s", target, next, d, after, got)
			}
			_, at, _ := strings.Cut(got, `"next":"`)
			at, _, _ = strings.Cut(at, `"`)
			next, start = "&since="+at, time.Now()
		}
		instance := func(service, id, status string) func() {
			return func() {
				data := `{"address":"10.0.0.1","port":80,"status":"` + status + `"}`
				b.write(set("/services/"+service+"/"+id, data))
			}
		}
		poll(0, "/v1/services/web?passing", "[]")
		time.AfterFunc(2*time.Second, instance("db", "x", "passing"))
		time.AfterFunc(3*time.Second, instance("web", "a", "passing"))
		poll(3*time.Second, "/v1/services/web?passing&wait=1m", "[a passing]")
		time.AfterFunc(time.Second, instance("web", "a", "critical"))
		poll(time.Second, "/v1/services/web?passing&wait=1m", "[]")
		poll(5*time.Second, "/v1/services/web?wait=5s", "[a critical]")
		instance("web", "b", "warning")() // between two polls
		poll(0, "/v1/services/web?wait=1m", "[a critical b warning]")
		time.AfterFunc(time.Second, func() { b.write(&op.Delete{Path: "/services/web/a", If: op.Always}) })
		poll(time.Second, "/v1/services/web?wait=1m", "[b warning]")
	})
}

// TestServicesPoll: the list of all services answers when any of them has changed.
func TestServicesPoll(t *testing.T) {
	inBubble(t, Limits{}, func(b *bubble) {
		b.write(set("/services/web/a", `{"address":"10.0.0.1","port":80,"status":"passing"}`))
		start := time.Now()
		time.AfterFunc(2*time.Second, func() {
			b.write(set("/services/db/x", `{"address":"10.0.0.2","port":81,"tags":["rw"],"status":"warning"}`))
		})
		got := b.ask("/v1/services?wait=1m&since=1").body()
		want := `200 {"services":[{"name":"db","passing":0,"warning":1,"critical":0,"tags":["rw"]},` +
			`{"name":"web","passing":1,"warning":0,"critical":0,"tags":[]}],"next":"2"}`
		if got != want || time.Since(start) != 2*time.Second {
			t.Errorf("after %s:\n got %s\nwant %s", time.Since(start), got, want)
		}
	})
}

// TestHoldInstance: an instance stays registered until its connection ends, even if its status changes.
func TestHoldInstance(t *testing.T) {
	f := newFixture(t)
	put := func(target string) *holder {
		return f.followed(t, "PUT", target+"\n\n"+`{"address":"10.0.0.1","port":80}`)
	}
	a := put("/v1/services/web/instances/a?hold")
	a.begins("registered")
	f.must("PATCH", "/v1/services/web/instances/a", `{"status":"critical"}`)
	f.until(t, "/v1/services/web", `"status":"critical"`)
	if r := f.send("PUT", "/v1/services/web/instances/a?hold", `{"address":"10.0.0.1","port":80}`); r.code() != "node_exists" {
		t.Errorf("%s", r.body)
	}
	b := put("/v1/services/web/instances/a?hold&replace")
	b.begins("registered")
	a.want("lost broken")
	a.want("EOF")
	f.must("PATCH", "/v1/services/web/instances/a", `{"status":"passing"}`) // an operator's status outlives the registration
	f.until(t, "/v1/services/web", `"status":"passing"`)
	b.conn.Close()
	f.until(t, "/v1/services/web", `"instances":[]`)
	f.until(t, "/v1/sessions", `"sessions":[]`)
	for body, field := range map[string]string{
		`{"address":"10.0.0.1","port":80,"secret":"AAAAAAAAAAAAAAAAAAAAAA"}`: "secret", `{"port":80}`: "address",
		`{"address":"10.0.0.1","port":80,"ttl":"0s"}`: "ttl",
	} {
		if r := f.send("PUT", "/v1/services/web/instances/a?hold", body); r.StatusCode != 400 || !strings.Contains(string(r.body), field) {
			t.Errorf("%s: %s", body, r.body)
		}
	}
}

// TestHoldIsNotCounted: requests with hold don't count against the limit of requests.
func TestHoldIsNotCounted(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Limits.Requests = 2 })
	for _, id := range []string{"a", "b", "c", "d"} {
		f.followed(t, "PUT", "/v1/services/web/instances/"+id+"?hold\n\n"+`{"address":"10.0.0.1","port":80}`).begins("registered")
	}
}

// TestHoldInstanceInSession: in the caller's own session, the end of the connection deregisters the instance, and the session
// stays.
func TestHoldInstanceInSession(t *testing.T) {
	f := newFixture(t)
	f.must("POST", "/v1/sessions", `{"ttl":"30s","secret":"AAAAAAAAAAAAAAAAAAAAAA"}`)
	a := f.followed(t, "PUT", "/v1/services/web/instances/a?hold\nCoord-Session: s-1\nCoord-Session-Secret: AAAAAAAAAAAAAAAAAAAAAA\n\n"+
		`{"address":"10.0.0.1","port":80}`)
	a.begins("registered")
	a.conn.Close()
	f.until(t, "/v1/services/web", `"instances":[]`)
	f.until(t, "/v1/sessions", `"id":"s-1"`)
}

// TestReportOfReplacedInstance: what a replaced instance reports under its lease doesn't affect its successor.
func TestReportOfReplacedInstance(t *testing.T) {
	f := newFixture(t)
	const target, secret = "/v1/services/web/instances/a", "AAAAAAAAAAAAAAAAAAAAAA"
	f.must("PUT", target, `{"address":"10.0.0.1","port":80,"ttl":"1m","secret":"`+secret+`"}`)
	f.must("PUT", target+"?replace", `{"address":"10.0.0.2","port":80,"ttl":"1m"}`)
	r := f.send("PATCH", target, `{"status":"critical"}`, "Coord-Session: s-1", "Coord-Session-Secret: "+secret)
	if now := f.must("GET", target, ""); r.code() != "not_holder" || !strings.Contains(string(now.body), `"status":"passing"`) {
		t.Errorf("the report got %s, and the successor is %s; want not_holder and passing", r.body, now.body)
	}
}

// TestRepeatedReplace: a late retry of a registration doesn't replace the instance that has replaced it.
func TestRepeatedReplace(t *testing.T) {
	f := newFixture(t)
	const target = "/v1/services/web/instances/a?replace"
	const first = `{"address":"10.0.0.1","port":80,"ttl":"1m","secret":"AAAAAAAAAAAAAAAAAAAAAA"}`
	f.must("PUT", target, first, "Idempotency-Key: k")
	f.must("PUT", target, `{"address":"10.0.0.2","port":80,"ttl":"1m"}`)
	retry := f.send("PUT", target, first, "Idempotency-Key: k")
	if now := string(f.must("GET", "/v1/services/web/instances/a", "").body); retry.code() != "node_exists" || !strings.Contains(now, "10.0.0.2") {
		t.Errorf("the retry got %q, and the instance is %s", retry.code(), now)
	}
}

// TestKeyedRemovalOfNothing: a key doesn't change the error, and the repetition leaves a later member alone.
func TestKeyedRemovalOfNothing(t *testing.T) {
	f := newFixture(t)
	const target = "/v1/groups/g/members/a"
	first := f.send("DELETE", target, "", "Idempotency-Key: k")
	f.must("PUT", target+"?ttl=1m", "")
	retry := f.send("DELETE", target, "", "Idempotency-Key: k")
	if first.code() != "no_node" || retry.code() != "no_node" {
		t.Errorf("the request got %q and its retry %q, want no_node", first.code(), retry.code())
	}
	f.must("DELETE", target, "")
}

// TestKeyedRemovalByOperator: a key would keep the request from ending the override.
func TestKeyedRemovalByOperator(t *testing.T) {
	if got := newFixture(t).send("DELETE", "/v1/services/web/instances/a", "", "Idempotency-Key: k").code(); got != "bad_request" {
		t.Errorf("the request got %q, want bad_request", got)
	}
}
