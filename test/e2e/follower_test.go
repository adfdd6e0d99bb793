package e2e

import (
	"net/http"
	"strings"
	"testing"
)

// TestFollowerServes uses features whose other tests run in one process, to show that the command
// puts them together.
func TestFollowerServes(t *testing.T) {
	t.Parallel()
	c := startSteadyCluster(t, 3)
	leader := c.leader()
	follower := c.others(leader)[0]

	t.Run("consistency models", func(t *testing.T) {
		_, written := leader.must(t, "PUT", "/v1/nodes/door", "open", nil)
		seen := map[string]string{"Coord-Min-Zxid": written.Get("Coord-Zxid")}

		for _, model := range []string{"sequential", "linearizable", "bounded&max=1m", "eventual"} {
			value, header := follower.must(t, "GET", "/v1/nodes/door?raw&consistency="+model, "", seen)
			want, _, _ := strings.Cut(model, "&")
			if served := header.Get("Coord-Consistency"); value != "open" || served != want {
				t.Errorf("a read with %s got %q as %q; want \"open\" as %q", model, value, served, want)
			}
		}
	})

	t.Run("sequence nodes of a lease", func(t *testing.T) {
		leader.must(t, "PUT", "/v1/nodes/line", "", nil)
		lease, _ := follower.must(t, "POST", "/v1/leases", `{"ttl":"1h"}`, nil)
		id := jsonText(lease, "id")
		owner := map[string]string{"Coord-Session": id, "Coord-Session-Secret": jsonText(lease, "secret")}

		paths := []string{"/line/n-0000000000", "/line/n-0000000001"}
		for _, want := range paths {
			owner["Idempotency-Key"] = want
			if text, _ := follower.must(t, "POST", "/v1/nodes/line?sequence=n-&ephemeral", "", owner); jsonText(text, "path") != want {
				t.Errorf("the new node is %s; want %s", text, want)
			}
		}

		delete(owner, "Idempotency-Key")
		follower.must(t, "DELETE", "/v1/leases/"+id, "", owner)
		for _, path := range paths {
			if code, text, _ := leader.do(t.Context(), "GET", "/v1/nodes"+path, "", nil); code != http.StatusNotFound {
				t.Errorf("after the end of its lease, GET %s got %d %s; want 404", path, code, text)
			}
		}
	})

	t.Run("console", func(t *testing.T) {
		if page, _ := follower.must(t, "GET", "/ui/", "", nil); !strings.Contains(page, "<title>coord</title>") {
			t.Errorf("GET /ui/ got %.200q; want the console's page", page)
		}
	})
}
