package whole

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/test/workload"
)

// The scenarios in this file arrange events that a storm seldom brings together.

func rarities() []scenario {
	often := func(size int) func(*world) { // checkpoints
		return func(w *world) {
			w.size, w.checkpointBytes = size, 16<<10
			w.syncTime = 100 * time.Microsecond // so that many writes fit into a short fault
		}
	}
	return []scenario{
		{"rare/power-all", nil, (*world).powerAll},
		{"rare/lost-responses", nil, (*world).lostResponses},
		{"rare/holder-cut-off", nil, (*world).holderCutOff},
		{"rare/long-outage", nil, (*world).longOutage},
		{"rare/replace", often(3), (*world).replaceMember},
		{"rare/unwritten-entries", often(5), (*world).catchUpOnUnwritten},
		{"rare/snapshot-over-checkpoint", often(3), (*world).snapshotOverCheckpoint},
		{"rare/refused-write", nil, (*world).refusedWrite},
		{"rare/node-taken-again", nil, (*world).nodeTakenAgain},
		{"rare/dead-requests", nil, (*world).deadRequests},
	}
}

// fill makes writes of 1 KiB at a member, one after the other.
func (w *world) fill(at *machine, writes int) {
	c := w.NewClient([]*workload.Machine{at.Machine})
	defer c.Close()
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	defer cancel()
	for range writes {
		_, err := c.Create(ctx, "/filler", make([]byte, 1<<10), coord.OrSet())
		w.must("write at "+at.Name, err)
	}
}

// disconnect isolates a member, and breaks its connections, so that it loses what is on its way.
func disconnect(m *machine) func() {
	n := m.w.net
	n.change(func() { n.closeAll(func(c *conn) bool { return c.host == m.host && c.peer.member }) })
	return cut(true, m.w.members...)(m) // second, so that the others learn of the break
}

// powerAll: all machines lose power under load.
func (w *world) powerAll() {
	w.StartWriters()
	for range 3 {
		w.wait(w.between(500*time.Millisecond, time.Second))
		w.inflict("power", crash(true), 100*time.Millisecond, w.members...)
		w.heal()
		w.Settle()
	}
}

// lostResponses: connections break all the time while writes take long, so that many requests are repeated after they took effect.
func (w *world) lostResponses() {
	const lasts = 5 * time.Second
	w.StartWriters()
	w.inflict("slow-disk", slowDown(sick.Slowdown{Sync: 100 * time.Millisecond}), lasts, w.members...)
	w.inflict("broken connections in bursts", inBursts(breakClients, 0, 200*time.Millisecond), lasts, w.members...)
}

// holderCutOff: a holder reaches no member. It stops relying on its lock before the next holder gets that.
func (w *world) holderCutOff() {
	var all holderLog
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	defer cancel()
	for range 4 {
		at := w.newHost()
		s, err := w.client(w.Machines, coord.WithDialer(w.dialerAt(at))).Session(ctx, coord.TTL(holderTTL))
		w.must("open a session", err)
		held, err := lock.New(s, "cut-off").Lock(ctx)
		w.must("take a lock", err)
		all.admit(held.Context(), w, 1, 1, "a lock")
		w.wait(w.between(0, holderTTL))
		w.net.change(func() { at.unplugged++ })
		defer w.net.change(func() { at.unplugged-- })
	}
}

// longOutage: all members are down for longer than any timeout of a client. Workers, caches and bound values go on afterwards.
func (w *world) longOutage() {
	w.startRecipes()
	w.wait(time.Second)
	w.inflict("outage", crash(w.rng.IntN(2) == 0), w.between(time.Minute, 5*time.Minute), w.members...)
}

// replaceMember: a member loses its disk and is replaced, while another fault strikes.
func (w *world) replaceMember() {
	w.startProbes()
	lost := pick(w, w.members...)
	lost.process.Load().end(false)
	w.wait(w.between(time.Millisecond, 2*time.Second))
	lost.fs, lost.manifest = vfs.NewMem(), storage.NewMemManifest()
	w.heal()
	w.Await("the replacement is accepted", func() bool {
		_, ok := w.others(lost)[0].Request("PUT", "/v1/cluster/members/"+lost.Name, `{"replace":true}`, "Idempotency-Key", "replace")
		return ok
	})
	w.wait(w.between(0, time.Second))
	f := pick(w, pause, unplug, crash(false), crash(true), stallLog, slowDown(pick(w, sick.OfOne...).Slowdown))
	w.inflict("fault during a replacement", f, w.between(0, 3*time.Second), pick(w, w.members...))
}

// catchUpOnUnwritten: a follower needs entries that are committed, but that the leader's disk doesn't have yet.
func (w *world) catchUpOnUnwritten() {
	for range 3 {
		w.wait(time.Second)
		leader := w.leader()
		others := w.others(leader)
		reconnect := disconnect(others[0])
		w.inflict("stalled log", stallLog, time.Second, leader)
		w.fill(others[1], 12)
		reconnect()
		w.heal()
		w.Settle()
	}
}

// snapshotOverCheckpoint: a snapshot replaces the state of a follower whose own checkpoint still waits for the log. That member must
// go on making checkpoints, or its log would grow for ever.
func (w *world) snapshotOverCheckpoint() {
	const writes = 3 * core.CheckpointEvery
	leader := w.leader()
	behind := w.others(leader)[0]
	w.wait(time.Second) // the follower's write for its first term would pause it
	w.inflict("stalled log", stallLog, 4500*time.Millisecond, behind)
	w.fill(leader, writes)
	w.wait(200 * time.Millisecond) // during a write to a quick disk, inputs wait for a tick
	reconnect := disconnect(behind)
	w.wait(10 * time.Millisecond) // the leader keeps its log for a member that seems to be up
	w.fill(leader, writes)
	reconnect()
	w.heal()
	w.Settle()
	w.wait(time.Second)
	before := behind.Status().Applied
	w.fill(leader, writes)
	w.within(settleTime, behind.Name+" makes a checkpoint after its snapshot", func() bool { return behind.Status().CheckpointIndex > before })
}

// refusedWrite: the log of a follower has no space for an entry that the others commit. The follower writes it when there is space
// again, or is restarted before that.
func (w *world) refusedWrite() {
	for _, restart := range []bool{false, true} {
		w.wait(time.Second)
		leader := w.leader()
		full := w.others(leader)[0]
		w.inflict("refused write", refuseEntries, 2*time.Second, full)
		w.fill(leader, 1)
		w.wait(200 * time.Millisecond)
		if restart {
			w.inflict("restart", terminate, time.Second, full)
		}
		w.heal()
		w.wait(settleTime) // a member whose write has stalled for that long would be stale
		w.Settle()
	}
}

// nodeTakenAgain: a client holds a member of a group by a connection. It loses the node, and joins again elsewhere. The machine with
// the old connection learns of both at once, and must not release the new node.
func (w *world) nodeTakenAgain() {
	const node = "/v1/groups/crew/members/a"
	leader := w.leader()
	old := w.others(leader)[0]
	var lease struct{ ID, Secret string }
	answer, _ := leader.Request("POST", "/v1/leases", `{"ttl":"10m"}`)
	w.must("open a session", json.Unmarshal(answer, &lease))
	session := []string{"Coord-Session", lease.ID, "Coord-Session-Secret", lease.Secret}
	c := w.httpClient(w.newHost())
	defer c.CloseIdleConnections()
	for range 2 {
		held, err := workload.Send(w.Context(), c, "PUT", w.URL(old.Machine)+node+"?hold", "", session...)
		w.must("join a group", err)
		w.inflict("pause", pause, 50*time.Millisecond, old)
		w.inflict("one-way", cut(false, w.members...), 12*time.Second, old) // the release fails, and the member cleans up later
		w.mustRequest(leader, "DELETE", node, "")
		w.mustRequest(leader, "PUT", node, "", session...)
		w.heal()
		events, err := io.ReadAll(held.Body)
		held.Body.Close()
		w.must("learn that it was removed from a group", err)
		w.Settle()
		w.wait(3 * time.Second)
		if answer, ok := leader.Request("DELETE", node, ""); !ok {
			w.Violate("the end of an earlier hold (%q) has taken a member out of its group that had joined again: %s", events, answer)
		}
		w.wait(time.Second)
	}
}
