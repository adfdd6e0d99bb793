package journal

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

var (
	super       = []op.Identity{op.Super}
	accounts    = []string{"ann", "bob"}
	secretPaths = []string{"/a", "/a/b", "/a/b/c", "/queues/q", "/queues/q/x"} // the ACL of the queue covers its nodes
)

func as(account string) []op.Identity { return []op.Identity{{Scheme: "user", ID: account}} }

// send applies one request of an administrator.
func (r *rig) send(session op.SessionID, o op.Op) op.Result {
	b := &op.Batch{Wall: r.wall(), Requests: []*op.Request{{Op: o, Auth: super, Session: session}}}
	done := r.m.Apply(b)
	r.Add(b, done.Replaced, r.m)
	return done.Results[0]
}

// secrets makes a random history in which each value is unique, and notes who could read what.
type secrets struct {
	*rig
	*rand.Rand
	values int

	nodeOf    map[string]string  // the node that had a value: its path and czxid
	couldRead map[[2]string]bool // by account and value, in any state; by account and node, in the node's last state
}

func (s *secrets) entries() (list []op.ACL) {
	for _, name := range accounts {
		if s.IntN(3) > 0 {
			perms := []op.Perm{op.AllPerm, op.AllPerm, op.Read, op.AllPerm &^ op.Read}[s.IntN(4)]
			list = append(list, op.ACL{Perms: perms, Scheme: "user", ID: name})
		}
	}
	return append(list, op.ACL{Perms: op.AllPerm, Scheme: "user", ID: "ops"})
}

func (s *secrets) change(path string) op.Op {
	s.values++
	create := &op.Create{Path: path, Data: fmt.Append(nil, "value ", s.values), Parents: true, Replace: true}
	switch s.IntN(8) {
	case 0:
		return &op.Delete{Path: path, If: op.Always, Recursive: true}
	case 1:
		return &op.SetACL{Path: path, ACL: op.OpenACL, Version: op.AnyVersion}
	case 2, 3:
		return &op.SetACL{Path: path, ACL: s.entries(), Version: op.AnyVersion}
	case 4:
		create.ACL = s.entries()
	}
	return create
}

func (s *secrets) step() {
	path := func() string { return secretPaths[s.IntN(len(secretPaths))] }
	switch s.IntN(10) {
	case 0:
		s.send(0, &op.SetRule{Path: path(), ACL: s.entries()})
	case 1:
		s.send(0, &op.RemoveRule{Path: path()})
	case 2, 3:
		one := path()
		s.send(0, &op.Txn{Then: []op.Op{s.change(one), s.change(one)}})
	case 4, 5:
		s.send(0, &op.Txn{Then: []op.Op{s.change(path()), s.change(path()), s.change(path())}})
	default:
		s.send(0, s.change(path()))
	}
	for _, path := range secretPaths {
		n := s.m.Read(&op.Get{Path: path}, super)
		if n.Err != nil {
			continue
		}
		value, node := string(n.Data), fmt.Sprint(path, " of zxid ", n.Stat.Czxid)
		s.nodeOf[value] = node
		for _, name := range accounts {
			may := s.m.May(path, as(name), op.Read)
			s.couldRead[[2]string{name, node}] = may
			s.couldRead[[2]string{name, value}] = may || s.couldRead[[2]string{name, value}]
		}
	}
}

// shown returns all values that an account gets from the history, each with the way to get it.
func (s *secrets) shown(account string) map[string]string {
	all, ctx := map[string]string{}, s.t.Context()
	r := &versions.Reader{Journal: s.Journal, View: s.m.View(), Auth: as(account)}
	export := func(way string, tree *versions.Tree, err error) {
		if err == nil {
			page, _, _ := tree.ForRestore(ctx, 0)("")
			for _, n := range page {
				all[string(n.Data)] = way
			}
		}
	}
	for _, path := range secretPaths {
		for _, recursive := range []bool{false, true} {
			if page, err := r.List(ctx, versions.Listing{Path: path, Recursive: recursive, Limit: 1000}); err == nil {
				for _, x := range page.Changes {
					all[string(x.Data)] = fmt.Sprintf("the listing of %s, at zxid %d", path, x.Zxid)
				}
			}
		}
		for zxid := op.Zxid(1); zxid <= s.m.Zxid(); zxid++ {
			tree, err := r.At(ctx, path, true, history.Moment{Zxid: zxid})
			export(fmt.Sprintf("%s at zxid %d", path, zxid), tree, err)
			tree, err = r.Deleted(ctx, path, max(zxid, 4)-3, zxid)
			export(fmt.Sprintf("the deletion of %s at zxid %d", path, zxid), tree, err)
		}
	}
	delete(all, "")
	return all
}

// TestSecrets: a caller sees an old value only if it could read that while it was current, and could read its node at the deletion, or
// can today.
func TestSecrets(t *testing.T) {
	var shown, withheld int
	seeds := uint64(60)
	if testenv.Sample(t) {
		seeds = 10
	}
	for seed := range seeds {
		s := &secrets{rig: newRig(t, 16<<20), Rand: rand.New(rand.NewPCG(seed, 1)), nodeOf: map[string]string{}, couldRead: map[[2]string]bool{}}
		for _, name := range append([]string{"ops"}, accounts...) {
			s.send(0, &op.SetAccount{Name: name})
		}
		s.send(0, &op.AddToken{Account: "ops", Token: op.Token{Name: "t"}})
		s.send(0, &op.SetRule{Path: "/", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "user", ID: "ops"}}})
		for _, path := range []string{"/a", "/queues"} {
			s.send(0, &op.SetRule{Path: path, ACL: op.OpenACL})
		}
		for range 40 {
			s.step()
		}
		for _, name := range accounts {
			all := s.shown(name)
			shown, withheld = shown+len(all), withheld+max(0, len(s.nodeOf)-len(all))
			for value, way := range all {
				switch node := s.nodeOf[value]; {
				case !s.couldRead[[2]string{name, value}]:
					t.Fatalf("seed %d: %s shows %q to %s, who could never read it", seed, way, value, name)
				case !s.couldRead[[2]string{name, node}]:
					t.Fatalf("seed %d: %s shows %q to %s, who couldn't read %s at its end", seed, way, value, name, node)
				}
			}
		}
	}
	if shown < 5*int(seeds) || withheld < 5*int(seeds) {
		t.Errorf("%d values were shown and %d withheld; the test needs at least 5 of each for a seed", shown, withheld)
	}
}
