package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/console"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

func (d *drill) lacks(line, text string) {
	d.Helper()
	if r := d.shell(line); strings.Contains(r.out+r.err, text) {
		d.Errorf("%s: got\n%s%s\nwant no %q", line, r.out, r.err, text)
	}
}

// leaseOf grants a lease, and returns it with the headers of its requests.
func (d *drill) leaseOf(token string) (id string, header []string) {
	var lease spec.Opened
	header = []string{"Authorization", "Bearer " + token}
	d.check(json.Unmarshal(d.nodes[0].request("POST", "/v1/leases", `{"ttl":"12h","name":"night job"}`, header...).Body.Bytes(), &lease))
	return lease.ID.String(), append(header, "Coord-Session", lease.ID.String(), "Coord-Session-Secret", lease.Secret)
}

func (d *drill) findsBusyWriters() {
	const often = 2000 // by a wide margin over the error of the sample
	token := strings.TrimSpace(d.must("coord accounts add shop"))
	id, header := d.leaseOf(token)
	loop := func(method, path string, header ...string) {
		time.Sleep(30 * time.Second)
		for range often {
			d.nodes[0].request(method, path, "", header...)
		}
	}

	// No member alone gets enough. A multiple of 16 writes is sampled without an error.
	txn := `{"ops":[` + strings.Repeat(`{"op":"delete","path":"/a"},`, 319) + `{"op":"delete","path":"/a"}]}`
	for _, n := range d.nodes {
		d.lacks("coord doctor", "busy-writer")
		n.request("POST", "/v1/txn", txn, header...)
	}
	d.finds(0, "note [busy-writer] the account shop sends about 60 writes a second, for example from 192.0.2.1; most fail with no_node\n"+
		"coord accounts set shop --rate 10")
	d.shows(d.shell("coord doctor --user eve"), "a client sends about 60 writes\nas an administrator")
	d.lacks("curl n1:7070/v1/cluster/vitals", "shop")
	d.lacks("curl n1:7070/v1/cluster/vitals", "192.0.2.1")

	loop("PUT", "/v1/leases/"+id+"/keepalive", header...)
	d.lacks("coord doctor", "busy-writer")

	loop("PUT", "/v1/nodes/a?version=x")
	d.finds(0, "[busy-writer] 192.0.2.1 sends\ncoord accounts add NAME --rate 10")

	time.Sleep(30 * time.Second)
	client, err := coord.Dial(d.Context(), d.dialer(), coord.WithEndpoints("http://n1:7070"), coord.WithToken(token))
	d.check(err)
	defer client.Close()
	for range often {
		client.Delete(d.Context(), "/a")
	}
	d.finds(0, "the account shop sends…from 192.0.2.7; most fail with no_node")

	d.must("coord accounts set shop --rate 10")
	loop("PUT", "/v1/nodes/a", header...)
	d.finds(0, "shop sends…most fail with rate_limited\nalready limits it to 10 a second")
}

func TestSessionsOfAnAccount(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		token := strings.TrimSpace(d.must("coord accounts add shop"))
		id, header := d.leaseOf(token)
		d.nodes[0].request("POST", "/v1/locks/nightly?owner=ann", "", header...)
		client, err := coord.Dial(d.Context(), d.dialer(), coord.WithEndpoints("http://n1:7070"), coord.WithToken(token))
		d.check(err)
		_, err = client.Session(d.Context())
		d.check(err)
		d.shows(d.shell("coord sessions ls"), "NAME ACCOUNT\nlease…night job shop\nsession… shop")
		client.Close()
		time.Sleep(time.Minute) // for the end of its session

		d.must("coord leases grant --ttl 20h")
		d.shows(d.shell("coord sessions show "+id), "account shop")
		d.lacks("coord sessions ls -o raw", "shop")
		for _, path := range []string{"/v1/sessions", "/v1/leases/" + id, console.ViewsPath + "sessions", console.ViewsPath + "session?name=" + id} {
			d.shows(result{out: d.nodes[0].request("GET", path, "", header[:2]...).Body.String()}, `"account":"shop"`)
			d.lacks("curl n1:7070"+path, "shop")
		}
		d.lacks("curl n1:7070"+console.ViewsPath+"sessions?filter=shop", id)

		d.shows(d.shell("coord accounts rm shop -e http://n1:7070"), "shop is removed\nleases (1)…nodes (1)…12h0m0s\n"+
			`coord …ls…n1:7070…| awk '$NF == "shop" {print $1}' | xargs -r -n1 coord …n1:7070`)
		d.shows(d.shell("coord leases ls"), "night job shop")
		d.shows(d.shell("coord locks show nightly"), "ann")

		d.must("coord accounts add idle")
		d.lacks("coord accounts rm idle", "sessions")
	})
}
