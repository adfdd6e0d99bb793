package cli

import (
	"context"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/shard"
	"github.com/coord-kv/coord/internal/cli/command"
)

// keepShards starts a worker whose shards stop only when release is closed, or a minute later.
func (d *drill) keepShards(name string, count int, id string, release <-chan struct{}) (stop func()) {
	client, err := coord.New(d.dialer(), coord.WithEndpoints("http://n1:7070"))
	d.check(err)
	ctx, cancel := context.WithCancel(d.Context())
	go func() {
		defer client.Close()
		shard.Keep(ctx, client.Keeper(nil), name, count, func(ctx context.Context, _ *shard.Term) error {
			<-ctx.Done()
			<-release
			return nil
		}, shard.Worker(id), shard.Value(id+":80"), shard.StopTimeout(time.Minute))
	}()
	return cancel
}

func TestShardCommands(t *testing.T) {
	command.SurviveHangup(syscall.SIGPIPE) // the runtime's first use of signals must be in real time
	runDrill(t, 1, nil, func(d *drill) {
		release := make(chan struct{})
		stops := []func(){d.keepShards("orders", 4, "w1", release), d.keepShards("orders", 4, "w2", release), d.keepShards("big", 100, "w3", release)}
		time.Sleep(5 * time.Second)

		d.shows(d.shell("coord shards ls"), "NAME SHARDS WORKERS NO OWNER\nbig 100 1 0\norders 4 2 0")
		d.shows(d.shell("coord shards show orders"), "shards 4\nno owner 0\nw1 2 w1:80\nw2 2 w2:80\nSHARD WORKER TOKEN OWNED FOR\n0 w…\n3 w…")
		d.shows(d.shell("coord shards show orders -o json"), `"count":4…"owners":[{"worker":"w`)
		d.shows(d.shell("coord __complete shards show o"), "orders")
		big := d.shell("coord shards show big")
		d.shows(big, "w3 100 w3:80\ncoord shards show big…-o raw")
		if raw := d.must("coord shards show big -o raw"); strings.Count(raw, "\tw3:80\n") != 100 || strings.Count(big.out, "\n") > 10 {
			d.Errorf("want a short table, and a raw line for each shard; got\n%s\n%s", big.out, raw)
		}

		other := d.shell("coord shards run orders --count 5 -- true")
		d.shows(other, "orders has 4 shards, not 5…stop all its workers…coord shards rm…orders")
		inUse := d.shell("coord shards rm orders")
		d.shows(inUse, "orders has 2 workers\nstop all its workers")
		if other.code != command.ExitWrapper || inUse.code != command.ExitConflict {
			d.Errorf("exit codes %d for another count, and %d for a set in use", other.code, inUse.code)
		}

		// A second worker with an id waits for longer than --timeout.
		ctx, cancel := context.WithTimeout(command.WithClientOptions(d.Context(), d.dialer()), time.Minute)
		defer cancel()
		twin := execute(ctx, "", words("shards run orders --count 4 --worker w1 -- true")...)
		d.shows(twin, `WARNING: orders has another worker "w1"…another --worker`)
		if twin.code != 0 || strings.Count(twin.err, "\n") != 1 {
			d.Errorf("a second w1 has exited with %d, want 0 and one line:\n%s", twin.code, twin.err)
		}

		for _, stop := range stops {
			stop()
		}
		time.Sleep(5 * time.Second)
		d.shows(d.shell("coord shards show orders"), "w1 (leaving) 2 w1:80")
		d.shows(d.shell("coord shards rm orders"), "is still stopping shard 0")

		close(release)
		time.Sleep(5 * time.Second)
		d.shows(d.shell("coord shards show orders"), "no owner 4 (shards 0-3)")
		d.shows(d.shell("coord shards rm orders"), "orders is removed")
		d.shows(d.shell("coord shards show orders"), `there is no set of shards "orders"`)

		d.nodes[0].halt()
		d.shows(d.shell("coord shards run orders --count 4 -- true"), "no member has opened a session yet\ncouldn't work on the shards \"orders\"")
	})
}

// TestShardsAtOldMember: the message says why the member has no such route.
func TestShardsAtOldMember(t *testing.T) {
	endpoint, err := url.Parse(startMember(t))
	if err != nil {
		t.Fatal(err)
	}
	old := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(endpoint)
		r.Out.URL.Path = strings.Replace(r.In.URL.Path, "/v1/shards", "/v1/unknown", 1)
	}})
	defer old.Close()
	for _, line := range []string{"ls", "show a", "rm a"} {
		if r := execute(t.Context(), "", words("shards "+line+" -e "+old.URL)...); r.code == 0 || !strings.Contains(r.err, "release is too old") {
			t.Errorf("coord shards %s: exit code %d\n%s", line, r.code, r.err)
		}
	}
}
