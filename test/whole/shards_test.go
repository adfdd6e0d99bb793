package whole

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/shard"
)

// While a team's rate delays the start of a large set, the shards that run can write, and a drain
// leaves nothing behind.
func TestShardsStartAtTheRate(t *testing.T) {
	inTeam(t, func(x *team) {
		x.limit("rate=500")
		name, client := x.name("shards"), x.goClient(coord.WithToken(x.token))
		ctx, drain := context.WithCancel(x.Context())
		defer drain()

		var started atomic.Int32
		_ = shard.Keep(ctx, client.Keeper(nil), name, 1024, func(ctx context.Context, term *shard.Term) error {
			if started.Add(1) == 200 {
				defer drain()
				soon, cancel := context.WithTimeout(ctx, 2*time.Second)
				defer cancel()
				_, err := term.Session().Set(soon, "/shop", nil, coord.Fenced(term.Token()))
				if err != nil {
					t.Errorf("a write of a shard got %v, want success", err)
				}
				return nil
			}
			<-ctx.Done()
			return nil
		})
		client.Close()

		var sets spec.ShardSets
		answer, _ := x.members[0].Request("GET", "/v1/shards", "")
		x.must("list the sets", json.Unmarshal(answer, &sets))
		if want := (spec.ShardSet{Name: name, Count: 1024, Unowned: 1024}); len(sets.Sets) != 1 || sets.Sets[0] != want {
			t.Errorf("after the drain: %+v, want %+v", sets.Sets, want)
		}
	})
}
