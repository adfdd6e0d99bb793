package differential

import (
	"flag"
	"math/rand/v2"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

var (
	operations = flag.Int("operations", 20_000, "number of random requests")
	seed       = flag.Uint64("seed", 1, "of the random requests")
)

// TestRandom sends random requests in rounds, each with new sessions and an empty tree.
func TestRandom(t *testing.T) {
	t.Parallel()
	for name, members := range map[string]int{"alone": 1, "follower": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPair(t, members, 0)
			g := generator{pair: p, Rand: rand.New(rand.NewPCG(*seed, uint64(members))), codes: map[jute.Code]int{}}
			for told := 0; p.sent < *operations && !t.Failed(); {
				g.round()
				if p.sent >= told+100_000 {
					told = p.sent
					t.Logf("%d requests", told)
				}
			}
			t.Logf("seed %d: %d requests, %d notifications; replies by code: %v", *seed, p.sent, p.notifications, g.codes)
			if !t.Failed() && (g.codes[jute.OK] < p.sent/5 || p.notifications < p.sent/50) {
				t.Error("too few requests have had an effect")
			}
		})
	}
}

const clients, stepsOfRound = 4, 200

type generator struct {
	*pair
	*rand.Rand
	withACLs bool     // in this round
	created  []string // the latest nodes
	codes    map[jute.Code]int
}

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) rarely(n int) bool { return g.IntN(n) == 0 }

func (g *generator) round() {
	g.withACLs, g.created = g.rarely(2), nil
	for client := range clients {
		g.connect(client, hello{short: g.rarely(3)}, g.greeting()...)
	}
	for i := 0; i < stepsOfRound && !g.t.Failed(); i++ {
		g.step(g.IntN(clients))
	}
	for client := range clients {
		g.connect(client, hello{resume: true, of: client})
	}
	g.reset()
}

func (g *generator) step(client int) {
	switch {
	case !g.connected(client):
		g.connect(client, hello{resume: true, of: client, short: g.rarely(3)}, g.greeting()...)
	case g.rarely(25):
		g.disconnect(client)
	case g.rarely(50):
		g.send(client, request{Op: jute.OpCloseSession})
		g.connect(client, hello{}, g.greeting()...)
	case g.rarely(50):
		g.send(client, pick(g, auth(pick(g, users...)), auth(pick(g, users...)), request{Op: jute.OpAuth, Path: "nothing"}))
	default:
		requests := make([]request, pick(g, 1, 2, 4, 8, 16, 64))
		for i := range requests {
			requests[i] = g.request()
		}
		for _, r := range g.send(client, requests...) {
			if r.Kind == notification {
				continue
			}
			g.codes[r.Code]++
			if r.Path != "" && r.Kind != jute.OpSync.String() {
				g.created = append(g.created[max(0, len(g.created)-15):], r.Path)
			}
		}
	}
}

// greeting returns what a client sends first on a connection.
func (g *generator) greeting() (requests []request) {
	for range g.IntN(3) {
		requests = append(requests, auth(pick(g, users...)))
	}
	r := request{Op: pick(g, jute.OpSetWatches, jute.OpSetWatches2)}
	for range g.IntN(6) {
		kind := g.IntN(len(r.Watches))
		r.Watches[kind] = append(r.Watches[kind], g.validPath())
	}
	return append(requests, r, addWatch(pick(g, "/", g.validPath()), pick(g, persistent, recursive)))
}

// validPath chooses from few paths, so that requests meet.
func (g *generator) validPath() string {
	if len(g.created) > 0 && g.rarely(3) {
		return pick(g, g.created...)
	}
	path := pick(g, "/a", "/a", "/config", "/locks")
	for range pick(g, 0, 0, 1, 1, 2) {
		path += pick(g, "/b", "/é")
	}
	return path
}

func (g *generator) path() string {
	if g.rarely(25) {
		return pick(g, oddPaths...)
	}
	return g.validPath()
}

func (g *generator) acl() []entry {
	switch {
	case !g.withACLs || g.rarely(2):
		return open
	case g.rarely(8):
		return pick(g, oddACLs...)
	}
	return pick(g, validACLs...)
}

func (g *generator) data() []byte {
	return pick(g, nil, []byte{}, []byte{byte(g.Int())}, make([]byte, 300))
}

func (g *generator) version() int32 { return pick[int32](g, -1, -1, -1, -1, -1, 0, 0, 1, 2, -2) }

func (g *generator) request() request {
	switch n := g.IntN(100); {
	case n < 40:
		return g.change()
	case n < 50:
		r := multi()
		for range g.IntN(5) {
			r.Ops = append(r.Ops, pick(g, g.change(), g.change(), g.change(), numbered(jute.OpCheck, g.path(), g.version())))
		}
		return r
	case n < 52:
		return request{Op: jute.OpSetACL, Path: g.path(), ACL: g.acl(), Number: g.version()}
	case n < 75:
		return request{Op: pick(g, reads[:4]...), Path: g.path(), Watch: !g.rarely(4)}
	case n < 90:
		return read(pick(g, reads...), g.path())
	case n < 92:
		return request{Op: jute.OpMultiRead, Ops: []request{watch(jute.OpGetData, g.path()), read(jute.OpGetChildren, g.path())}}
	case n < 94:
		return addWatch(g.path(), pick(g, persistent, recursive))
	case n < 99:
		return numbered(pick(g, jute.OpCheckWatches, jute.OpRemoveWatches), g.path(), 1+g.Int32N(5))
	case g.rarely(2):
		return request{Op: jute.OpPing}
	}
	return request{Op: jute.OpWhoAmI}
}

// change returns a write that may be part of a multi.
func (g *generator) change() request {
	switch g.IntN(4) {
	case 0:
		return numbered(jute.OpDelete, g.path(), g.version())
	case 1:
		return request{Op: jute.OpSetData, Path: g.path(), Data: g.data(), Number: g.version()}
	}
	r := create(g.path(), pick(g, jute.Persistent, jute.Persistent, jute.Ephemeral, jute.CreateMode(g.IntN(7))))
	r.Data, r.ACL = g.data(), g.acl()
	if r.Op == jute.OpCreate && g.rarely(3) {
		r.Op = jute.OpCreate2
	}
	if g.rarely(50) {
		r.Number = g.Int32N(9) - 1
	}
	return r
}
