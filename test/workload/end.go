package workload

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Settle waits until each member serves, has all that clients have seen, and hears all others.
func (r *Round) Settle() {
	newest := r.Newest()
	for _, m := range r.Members() {
		r.Await(m.Name+" serves the current state, and reaches all members", func() bool {
			if _, ok := m.Request("GET", "/v1/nodes/?consistency=linearizable", ""); !ok {
				return false
			}
			s := m.Status()
			p := m.Plan()
			up := 0
			for _, x := range p.Members {
				if x.Up && x.Role == "voter" {
					up++
				}
			}
			return s.Ready && s.Zxid >= newest && p.WaitingFor == "" && len(p.Members) == len(r.Members()) && up == len(r.Members())
		})
	}
}

// Recover checks liveness after the last fault: each client makes progress again, and abandoned sessions expire.
func (r *Round) Recover() {
	r.calm.Store(true)
	r.History.Recovery.Healed, r.History.Recovery.Expiry = r.Now(), r.Patience
	r.awaitProgress(func(*task) bool { return true })
	r.Await("all abandoned leases have expired", func() bool {
		answer, _ := r.Members()[0].Request("GET", "/v1/nodes"+leasesDir, "")
		return strings.Contains(string(answer), `"num_children":0`)
	})
	r.StopClients()
}

// StopClients ends all clients, and waits for them.
func (r *Round) StopClients() {
	r.end()
	r.clients.Wait()
	r.keeper.close()
}

// Finish records the final state of each member, and collects the log up to there.
func (r *Round) Finish() {
	h := &r.History
	for _, m := range r.Members() {
		f := check.Final{Roles: map[uint64]op.MemberRole{}}
		r.Await(m.Name+" sends its state", func() bool {
			backup, ok := m.Request("GET", "/v1/cluster/backup", "")
			p := m.Plan()
			if !ok || len(p.Members) == 0 {
				return false
			}
			for _, x := range p.Members {
				id, err := strconv.ParseUint(strings.TrimPrefix(x.ID, "m-"), 16, 64)
				Must(err)
				f.Roles[id] = op.Voter
				if x.Learner {
					f.Roles[id] = op.Learner
				}
				if x.Self {
					f.Member = id
				}
			}
			h.Finals, r.Backups = append(h.Finals, f), append(r.Backups, backup)
			return true
		})
	}
	var applied uint64
	r.Await("all members are at the same entry", func() bool {
		h.Digests = nil
		for i, m := range r.Members() {
			s := m.Status()
			d := check.Digest{Member: h.Finals[i].Member, Index: s.Applied}
			digest := d.Value[:]
			if _, err := fmt.Sscanf(s.Digest, "%x", &digest); err != nil || (i > 0 && s.Applied != applied) {
				return false
			}
			copy(d.Value[:], digest)
			applied, h.Digests = s.Applied, append(h.Digests, d)
		}
		return true
	})
	r.Await("a disk shows the last entry as committed", func() bool {
		if r.Collect != nil {
			r.Collect()
		}
		return r.Log.Last() >= applied
	})
}
