package zkmove

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
	"github.com/coord-kv/coord/test/testenv"
)

// trial has a simulated ensemble of three servers, their followers, and the state machine of a standby.
type trial struct {
	*testing.T
	*rand.Rand
	model   *tree
	records [][]byte // the leader's log
	servers []*simulated
	m       *fsm.Machine
	now     time.Time
	lossy   bool // requests and responses get lost
}

type simulated struct {
	*Voter
	running  bool
	first    int // index of the first record in the current file
	logged   int // number of whole records
	follower *Follower
	err      error // with which the follower has ended
}

const (
	firstZxid = 1<<32 + 1
	trialCfg  = "server.1=a:1:2\nserver.2=b:1:2:participant;2181\nserver.3=c:1:2\nserver.4=d:1:2:observer;2181\n"
)

func newTrial(t *testing.T, seed uint64) *trial {
	x := &trial{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), model: newTree(), now: time.Unix(1e9, 0)}
	x.model.addBuiltIn()
	for id := 1; id <= 3; id++ {
		x.servers = append(x.servers, x.newServer(id))
	}
	x.write(30)
	x.m = standbyOf(t, x.servers[0].Voter)
	return x
}

func (x *trial) newServer(id int) *simulated {
	dir := x.TempDir()
	must(0, os.Mkdir(filepath.Join(dir, versionDir), 0o700))
	for name, text := range map[string]string{"zoo.cfg": trialCfg + "dataDir=" + dir, "myid": fmt.Sprintln(id), "version-2/currentEpoch": "1"} {
		must(0, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return &simulated{Voter: must(ReadVoter(filepath.Join(dir, "zoo.cfg"))), running: true}
}

func standbyOf(t *testing.T, v *Voter) *fsm.Machine {
	m, _, err := Import(t.Context(), v, Options{})
	if err != nil {
		t.Fatal(err)
	}
	m.RebaseWithSessions(m.Zxid() + 1<<32)
	return m
}

// write makes n records, which all running servers log.
func (x *trial) write(n int) {
	for range n {
		x.propose()
	}
	for _, s := range x.servers {
		if s.running {
			x.log(s, len(x.records), 0)
		}
	}
}

// log makes a server's log end with a part of the record with this index.
func (x *trial) log(s *simulated, upTo, part int) {
	b := logOf(x.records[s.first:upTo]...)
	if part > 0 && upTo < len(x.records) {
		b = append(b, x.records[upTo][:part%len(x.records[upTo])]...)
	}
	s.logged = upTo
	must(0, os.WriteFile(filepath.Join(s.Logs, fmt.Sprintf("log.%x", firstZxid+s.first)), append(b, make([]byte, 300)...), 0o600))
}

func (x *trial) propose() {
	c := change{zxid: firstZxid + int64(len(x.records)), time: 1e12 + int64(len(x.records))}
	sessions := slices.Sorted(maps.Keys(x.model.sessions))
	if len(sessions) > 0 {
		c.session = sessions[x.IntN(len(sessions))]
	}
	var txn []byte
	switch n := x.IntN(20); {
	case len(sessions) == 0 || n < 2:
		c.kind = jute.OpCreateSession
		c.session = int64(1+x.IntN(4))<<56 | c.zxid
		txn = jute.AppendInt(nil, 6000)
	case n == 2:
		c.kind = jute.OpCloseSession
	case n == 3:
		c.kind, txn = jute.OpError, jute.AppendInt(nil, -101)
	case n == 4: // a multi that has failed
		c.kind, txn = jute.OpMulti, jute.AppendInt(nil, 2)
		txn = jute.AppendBuffer(jute.AppendInt(txn, jute.OpDelete), jute.AppendString(nil, "/a"))
		txn = jute.AppendBuffer(jute.AppendInt(txn, jute.OpError), jute.AppendInt(nil, -101))
	case n < 8:
		ops := 1 + x.IntN(5)
		txn = jute.AppendInt(nil, ops)
		for range ops {
			kind, one := x.operation(c)
			txn = jute.AppendBuffer(jute.AppendInt(txn, kind), one)
		}
		x.append(c, jute.OpMulti, txn)
		return
	default:
		kind, one := x.operation(c)
		x.append(c, kind, one)
		return
	}
	x.model.apply(jute.NewReader(txn), c)
	x.append(c, c.kind, txn)
}

// operation changes a node of the model.
func (x *trial) operation(c change) (jute.Opcode, []byte) {
	var paths []string
	x.model.root.walk(pathBuffer(), func(path []byte, _ *node) bool {
		if string(path) != "/zookeeper" {
			paths = append(paths, string(path))
		}
		return string(path) != "/zookeeper"
	})
	slices.Sort(paths)
	path := paths[x.IntN(len(paths))]
	n, data := x.model.find([]byte(path)), [][]byte{nil, {}, []byte("x"), make([]byte, 300)}[x.IntN(4)]
	acl := [][]op.ACL{op.OpenACL, {{Perms: op.Read, Scheme: "ip", ID: "10.0.0.1"}}}[x.IntN(2)]
	var txn []byte
	switch choice := x.IntN(6); {
	case path != "" && choice == 0 && len(n.children) == 0:
		c.kind, txn = jute.OpDelete, jute.AppendString(nil, path)
	case path != "" && choice == 1:
		c.kind, txn = jute.OpSetACL, jute.AppendInt(jute.AppendACL(jute.AppendString(nil, path), acl), n.aversion+1)
	case choice == 2 || x.model.kind(n) == op.Ephemeral:
		c.kind, txn = jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, "/"+strings.TrimPrefix(path, "/")), data), n.version+1)
	default:
		c.kind = []jute.Opcode{jute.OpCreate, jute.OpCreate2, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL}[x.IntN(5)]
		txn = jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, fmt.Sprintf("%s/é-%010d", path, n.creates)), data), acl)
		if c.kind == jute.OpCreate || c.kind == jute.OpCreate2 {
			txn = jute.AppendBool(txn, x.IntN(2) == 0)
		}
		txn = jute.AppendInt(txn, n.creates+1)
		if c.kind == jute.OpCreateTTL {
			txn = jute.AppendLong(txn, int64(1))
		}
	}
	x.model.apply(jute.NewReader(txn), c)
	return c.kind, txn
}

func (x *trial) append(c change, kind jute.Opcode, txn []byte) {
	b := jute.AppendLong(jute.AppendInt(jute.AppendLong(nil, c.session), 1), c.zxid)
	b = append(jute.AppendInt(jute.AppendLong(b, c.time), kind), txn...)
	if kind != jute.OpError {
		b = append(b, digestOf(int64(x.model.digests()[2]))...)
	}
	x.records = append(x.records, append(jute.AppendBuffer(jute.AppendLong(nil, int64(adler32.Checksum(b))), b), endMark))
}

// writeRaw lets all servers log a record that the model doesn't see.
func (x *trial) writeRaw(kind jute.Opcode, txn []byte) {
	x.append(change{zxid: firstZxid + int64(len(x.records))}, kind, txn)
	x.write(0)
}

func (x *trial) do(o op.Op) op.Result {
	o = op.DecodeOp(wire.NewReader(op.AppendOp(nil, o)))
	return x.m.Apply(&op.Batch{Age: 1, Requests: []*op.Request{{Op: o, Auth: super}}}).Results[0]
}

func (x *trial) Standby(context.Context) (*op.Standby, error) {
	if !x.m.IsStandby() {
		return nil, nil
	}
	return x.m.Standby(0), nil
}

func (x *trial) Replay(_ context.Context, r *op.Replay) (*op.Standby, error) {
	lost := &op.Error{Code: op.Timeout}
	if x.lossy && x.IntN(10) == 0 {
		return nil, lost
	}
	if err := x.do(r).Err; err != nil {
		return nil, err
	}
	if x.lossy && x.IntN(10) == 0 {
		return nil, lost
	}
	return x.m.Standby(0), nil
}

func (x *trial) step(s *simulated) {
	if s.follower == nil {
		s.follower = &Follower{Voter: s.Voter, Cluster: x, Running: func() (bool, error) { return s.running, nil }, Note: func(string, ...any) {}}
	}
	if f := s.follower; s.err != nil || (f.standby != nil && f.standby.State == op.StandbyOpen) {
		return
	}
	x.now = x.now.Add(reportInterval / 2)
	_, err := s.follower.Step(x.Context(), x.now)
	if errors.As(err, new(final)) {
		s.err = err
	}
}

// settle runs the followers of these servers until they have nothing more to do.
func (x *trial) settle(servers ...*simulated) *op.Standby {
	for range 12 {
		for _, s := range servers {
			x.step(s)
		}
	}
	return x.m.Standby(0)
}

func (s *simulated) fenced() bool {
	return len(must(filepath.Glob(filepath.Join(s.Logs, "log.+*")))) > 0
}

func (x *trial) open() { x.do(&op.OpenStandby{Within: time.Minute}) }

func (x *trial) expect(s *op.Standby, state, problem string) {
	x.Helper()
	if s.State != state || !strings.Contains(s.Problem, problem) || (problem == "" && s.Problem != "") {
		x.Fatalf("want %s with %q, got %+v", state, problem, s)
	}
}

// sameAs compares the standby with an import of these files.
func (x *trial) sameAs(d Dirs) {
	x.Helper()
	want, _, err := Import(x.Context(), d, Options{})
	if err != nil {
		x.Fatal(err)
	}
	describe := func(m *fsm.Machine) map[string]string {
		all := nodes(m)
		for path := range all {
			all[path] += fmt.Sprint(slices.Collect(m.Order(path)))
		}
		for s := range m.Sessions(0) {
			all[s.ID.String()] = fmt.Sprint(s.Secret, s.Timeout, s.Name, s.ZooKeeper, slices.Collect(s.Ephemerals()))
		}
		return all
	}
	if got, want := describe(x.m), describe(want); !reflect.DeepEqual(got, want) {
		x.Fatalf("got %v\nwant %v", got, want)
	}
	if s := x.m.Standby(0); s.Digest != op.DigestMatches || s.Zxid != want.ImportedAt() {
		x.Fatalf("the standby is %+v, want a matching digest at %v", s, want.ImportedAt())
	}
}

// Servers, followers and attempts to open start and stop at random. Once the cluster is open, it equals an import, has every write
// that a majority has logged, and ZooKeeper can't get a majority again.
func TestStandbySeeds(t *testing.T) {
	testenv.Long(t)
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := newTrial(t, seed)
			x.settle(x.servers...)
			x.lossy = true
			for i := 0; i < 600 && x.m.IsStandby(); i++ {
				x.disturb(x.servers[x.IntN(3)], i > 200)
			}
			x.lossy = false
			if x.m.IsStandby() {
				for _, s := range x.servers {
					if !s.fenced() { // a new follower needs the cluster's last record in its log
						x.log(s, len(x.records), 0)
					}
					s.running = false
				}
				x.open()
				x.expect(x.settle(x.servers...), op.StandbyOpen, "")
			}
			has := int(x.m.ImportedAt() - firstZxid + 1)
			logged := 0
			able := 0
			for _, s := range x.servers {
				if s.logged > has {
					logged++
				}
				if s.running || !s.fenced() {
					able++
				}
			}
			if logged > 1 || able > 1 {
				t.Fatalf("%d servers have more than the cluster, and %d can run", logged, able)
			}
			whole := x.newServer(1)
			x.log(whole, has, 0)
			x.sameAs(whole.Dirs)
		})
	}
}

func (x *trial) disturb(s *simulated, mayOpen bool) {
	switch n := x.IntN(100); {
	case n < 15:
		x.propose()
	case n < 35 && s.running:
		x.log(s, s.logged+x.IntN(len(x.records)-s.logged+1), x.IntN(2)*x.IntN(100))
	case n < 38 && s.running:
		s.first = s.logged
	case n < 38:
	case n < 44:
		s.running, s.first = !s.running && !s.fenced(), s.logged
	case n < 46:
		s.follower = nil
	case n < 49 && mayOpen:
		x.do(&op.OpenStandby{Within: time.Duration(x.IntN(3)) * 15 * time.Millisecond})
	case n == 49:
		var b bytes.Buffer
		must(x.m.View().WriteTo(&b))
		x.m = must(fsm.Restore(&b))
	default:
		x.step(s)
	}
	if s.err != nil {
		x.Fatal(s.err)
	}
}

// A standby begins after each record of a real server, and follows to the end.
func TestStandbyOfSample(t *testing.T) {
	testenv.Long(t)
	followed := 0
	for from := int64(1); from < sampleZxid; from++ {
		s := newSample(t)
		s.remove("snapshot.*")
		for _, f := range must2(list(s.Logs, "log")) {
			b := s.file(filepath.Base(f.path))
			r := newStream("", bytes.NewReader(b))
			r.upTo(headerBytes)
			for zxid := f.zxid; zxid <= from && r.wholeRecord() != nil; zxid++ {
				s.write(filepath.Base(f.path), b[:r.offset])
			}
			if f.zxid > from {
				s.remove(filepath.Base(f.path))
			}
		}
		server := &simulated{Voter: &Voter{Dirs: s.Dirs, Voters: []uint64{0}, Needed: 1}, running: true}
		x := &trial{T: t, m: standbyOf(t, server.Voter)}
		server.Dirs = newSample(t).Dirs
		if got := x.settle(server); got.State == op.StandbyEnded {
			x.expect(got, op.StandbyEnded, "zookeeper_limits")
			continue
		}
		x.sameAs(server.Dirs)
		followed++
	}
	if followed < 20 {
		t.Errorf("only %d standbys have reached the end", followed)
	}
}

func must2[T, U any](v T, _ U, err error) T { return must(v, err) }

func TestStandbyNeedsAMajority(t *testing.T) {
	for name, c := range map[string]func(x *trial, a, b *simulated){
		"servers restart one after the other": func(x *trial, a, b *simulated) {
			x.settle(a, b)
			a.running = false
			x.open()
			x.settle(a)
			x.do(&op.OpenStandby{})
			late := a.follower.report
			x.settle(a)
			a.running, b.running = !a.fenced(), false
			x.open()
			x.settle(b)
			x.do(&late)
		},
		"a last report names records that haven't arrived": func(x *trial, a, b *simulated) {
			x.settle(a, b)
			a.running, b.running = false, false
			x.open()
			x.settle(a)
			last := a.follower.report
			last.Server, last.Source = b.follower.report.Server, b.follower.report.Source
			last.Zxid += 5
			x.do(&last)
		},
		"a server starts before its fence is in place": func(x *trial, a, b *simulated) {
			x.settle(a, b)
			b.running, a.follower.Running = false, func() (bool, error) { return a.fenced(), nil }
			x.open()
			x.settle(a, b)
		},
		"one server has two followers": func(x *trial, a, _ *simulated) {
			twin := *a
			x.settle(a, &twin)
			a.running, twin.running = false, false
			x.open()
			x.settle(a, &twin)
		},
		"a copy of the directory is followed": func(x *trial, a, b *simulated) {
			x.settle(a, b)
			stale := x.newServer(2)
			x.log(stale, b.logged, 0)
			a.running, stale.running = false, false
			x.open()
			x.settle(a, stale)
			if stale.fenced() {
				x.Error("the copy is fenced")
			}
		},
		"another ensemble is followed": func(x *trial, a, _ *simulated) {
			other := newTrial(x.T, 2)
			other.write(5)
			b := other.servers[1]
			x.settle(a, b)
			a.running, b.running = false, false
			x.open()
			x.settle(a, b)
			if b.err == nil || !strings.Contains(b.err.Error(), "isn't the one that the cluster has") {
				x.Error(b.err)
			}
		},
		"the log has a gap": func(x *trial, a, b *simulated) {
			x.settle(a, b)
			a.running, b.running = false, false
			x.write(5)
			b.first = len(x.records) - 2
			x.log(b, len(x.records), 0)
			x.open()
			x.settle(a, b)
		},
		"damage hides the last records": func(x *trial, a, b *simulated) {
			x.settle(a, b)
			a.running, b.running = false, false
			x.write(5)
			x.records[b.logged][20] ^= 1
			x.log(b, len(x.records), 0)
			x.open()
			x.settle(a, b)
		},
		"the digest differs": func(x *trial, a, b *simulated) {
			x.model.root.version++
			x.writeRaw(jute.OpCloseSession, nil)
			x.settle(a, b)
			a.running, b.running = false, false
			x.open()
			x.settle(a, b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrial(t, 1)
			c(x, x.servers[0], x.servers[1])
			if s := x.m.Standby(0); s.State != op.StandbyOpening {
				t.Errorf("the standby is %+v, want it to be opening", s)
			}
		})
	}
}

func TestFailedAttemptLeavesNoFence(t *testing.T) {
	x := newTrial(t, 1)
	a := x.servers[0]
	x.expect(x.m.Standby(0), op.StandbyFollowing, "needs 2 of ZooKeeper's servers, and has 0")
	x.expect(x.settle(x.servers...), op.StandbyFollowing, "")
	x.expect(x.m.Standby(6000), op.StandbyFollowing, "server 3: not followed")
	earlier := filepath.Join(x.servers[1].Logs, "log.+5")
	must(0, os.WriteFile(earlier, nil, 0o600))
	a.running = false
	x.open()
	if s := x.settle(x.servers...); !a.fenced() || s.Servers[0].State != op.ServerFinal || x.servers[2].fenced() {
		t.Fatalf("the standby is %+v, want the first server fenced and final, and the third not fenced", s)
	}
	x.m.Apply(&op.Batch{Age: 60_000}) // whoever began the attempt is gone
	a.follower = nil
	s := x.settle(x.servers...)
	x.expect(s, op.StandbyFollowing, "")
	if a.fenced() || slices.ContainsFunc(s.Servers, func(s op.StandbyServer) bool { return s.Fenced }) || !x.servers[1].fenced() {
		t.Fatalf("the standby is %+v, want a fence only on the second server, and none in the status", s)
	}
}

func TestStandbyEnds(t *testing.T) {
	create := func(path string, acl []op.ACL) func(*trial) {
		return func(x *trial) {
			txn := jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, path), nil), acl)
			x.writeRaw(jute.OpCreate, jute.AppendInt(jute.AppendBool(txn, false), x.model.root.creates+1))
		}
	}
	for problem, c := range map[string]func(*trial){
		"server 2 is in epoch 2": func(x *trial) {
			must(0, os.WriteFile(filepath.Join(x.servers[1].Snapshots, "currentEpoch"), []byte("2"), 0o600))
		},
		"is in epoch 3": func(x *trial) {
			x.append(change{zxid: 3<<32 + 1}, jute.OpCloseSession, nil)
			x.write(0)
		},
		"/zookeeper/config": func(x *trial) {
			x.writeRaw(jute.OpReconfig, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, configPath), nil), -1))
		},
		"contradicts the tree":    create("/no/parent", op.OpenACL),
		"an ACL that coord can't": create("/new", []op.ACL{{Perms: op.Read, Scheme: "custom", ID: "x"}}),
		"a path that coord can't": create("/"+strings.Repeat("x", 70_000), op.OpenACL),
		"backup of a standby":     func(x *trial) { x.m.Rebase(x.m.Zxid() + 1); x.servers[0].follower, x.servers[1].follower = nil, nil },
	} {
		t.Run(problem, func(t *testing.T) {
			x := newTrial(t, 1)
			a, b := x.servers[0], x.servers[1]
			x.settle(a, b)
			c(x)
			a.running, b.running = false, false
			x.open()
			x.expect(x.settle(a, b), op.StandbyEnded, problem)
			if a.err == nil || !strings.Contains(a.err.Error(), problem) || a.fenced() || b.fenced() || x.do(&op.Create{Path: "/x"}).Err == nil {
				t.Error(a.err)
			}
		})
	}
}

// A multi exceeds one report, and its session and a node exceed the default limits.
func TestStandbyTakesLargeRecords(t *testing.T) {
	testenv.Long(t)
	x := newTrial(t, 1)
	const nodes, session = 70_000, 1<<56 | 1
	add := func(kind jute.Opcode, txn []byte) {
		c := change{kind, session, firstZxid + int64(len(x.records)), 1}
		x.model.apply(jute.NewReader(txn), c)
		x.append(c, kind, txn)
	}
	add(jute.OpCreateSession, jute.AppendInt(nil, 6000))
	txn := jute.AppendInt(nil, nodes)
	for i := range int32(nodes) {
		one := jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, fmt.Sprint("/n", i)), nil), op.OpenACL)
		txn = jute.AppendBuffer(jute.AppendInt(txn, jute.OpCreate), jute.AppendInt(jute.AppendBool(one, true), x.model.root.creates+i+1))
	}
	add(jute.OpMulti, txn)
	add(jute.OpCloseSession, nil)
	add(jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, "/"), make([]byte, 3<<20)), x.model.root.version+1))
	x.write(0)
	for range 8 {
		x.settle(x.servers[0])
	}
	x.sameAs(x.servers[0].Dirs)
}

func TestOnlyAdministratorsReplay(t *testing.T) {
	x := newTrial(t, 1)
	for _, o := range []op.Op{&op.Replay{Server: 1, Source: "a"}, &op.OpenStandby{Within: time.Second}} {
		if err := x.m.Apply(&op.Batch{Requests: []*op.Request{{Op: o}}}).Results[0].Err; err == nil || err.Code != op.Denied {
			t.Errorf("%s failed with %v, want denied", o.Verb(), err)
		}
	}
	x.m, _ = importSample(t, Options{})
	if err := x.do(&op.Replay{Source: "a"}).Err; err == nil || x.m.ImportedAt() != sampleZxid {
		t.Error("a plain import is no standby")
	}
}

func TestReadVoter(t *testing.T) {
	for cfg, want := range map[string]string{
		"":                       "0 of [0], 1 needed",
		"server.7=a:1:2":         "7 of [7], 1 needed",
		trialCfg:                 "2 of [1 2 3], 2 needed",
		"dynamicConfigFile=next": "2 of [1 2 3 5], 3 needed",
		trialCfg + "group.1=1:2\ngroup.2=3\nweight.1=0":                          "2 of [1 2 3], 3 needed",
		"server.1=a:1:2\nserver.2=b:1:2:OBSERVER|c:1:2:OBSERVER\nserver.3=c:1:2": "server 2 is none of the voters [1 3]",
		trialCfg + "server.200=e:1:2":                                            "2 of [1 2 3 200], 3 needed",
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"zoo.cfg": cfg + "\ndataDir=" + dir, "myid": "2\r\n", "next": trialCfg + "server.5=e:1:2"} {
			must(0, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		v, err := ReadVoter(filepath.Join(dir, "zoo.cfg"))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%d of %d, %d needed", v.ID, v.Voters, v.Needed)
		}
		if !strings.Contains(got, want) {
			t.Errorf("for %q, got %s, want %s", cfg, got, want)
		}
	}
}

func TestStandbyNeedsLowIDs(t *testing.T) {
	s := newTrial(t, 1).servers[0]
	must(0, os.WriteFile(s.Config, append(must(os.ReadFile(s.Config)), "\nserver.200=e:1:2"...), 0o600))
	_, _, err := Import(t.Context(), must(ReadVoter(s.Config)), Options{})
	if want := "server.200 has no id from 0 to 126"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Import: %v, want %q", err, want)
	}
}

func TestStandbyNeedsAWriteInTheEpoch(t *testing.T) {
	s := newTrial(t, 1).servers[0]
	must(0, os.WriteFile(filepath.Join(s.Snapshots, "currentEpoch"), []byte("2"), 0o600))
	_, _, err := Import(t.Context(), s.Voter, Options{})
	if err == nil || !strings.Contains(err.Error(), "no write since") {
		t.Error(err)
	}
}

// lagging is a member whose state is out of date.
type lagging struct {
	*trial
	old *op.Standby
}

func (l lagging) Standby(context.Context) (*op.Standby, error) { return l.old, nil }

// Once the cluster shows no fence, the operator starts ZooKeeper.
func TestLaggingMemberBringsNoFenceBack(t *testing.T) {
	x := newTrial(t, 1)
	s := x.servers[0]
	x.settle(x.servers...)
	x.open()
	opening := x.m.Standby(0)
	x.do(&op.OpenStandby{})
	s.running = false
	x.settle(s)
	s.follower.Cluster = lagging{x, opening}
	for range 4 {
		x.step(s)
		if s.fenced() {
			t.Fatal("a cancelled attempt has fenced the server")
		}
	}
}

// writeLarge makes n records, each of which needs its own report.
func (x *trial) writeLarge(n int) {
	for range n {
		c := change{kind: jute.OpSetData, zxid: firstZxid + int64(len(x.records))}
		txn := jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, "/"), make([]byte, maxReportBytes)), x.model.root.version+1)
		x.model.apply(jute.NewReader(txn), c)
		x.append(c, c.kind, txn)
	}
	x.write(0)
}

// A few large records can take longer than ZooKeeper may be down.
func TestStandbyWithBacklogIsNotReady(t *testing.T) {
	for _, c := range []struct{ records, steps int }{{maxUnsent/maxReportBytes + 1, 1}, {10, 6}} {
		x := newTrial(t, 1)
		x.settle(x.servers...)
		x.step(x.servers[0])
		x.writeLarge(c.records)
		for range c.steps {
			x.step(x.servers[0])
		}
		x.expect(x.m.Standby(0), op.StandbyFollowing, "catching up")
		for range 2 {
			x.settle(x.servers[1:]...)
		}
		x.expect(x.settle(x.servers[1:]...), op.StandbyFollowing, "")
	}
}

// narrow is a member whose link to the leader is too slow for large reports.
type narrow struct{ *trial }

func (n narrow) Replay(ctx context.Context, r *op.Replay) (*op.Standby, error) {
	if len(op.AppendOp(nil, r)) > maxReportBytes {
		return nil, &op.Error{Code: op.Timeout}
	}
	return n.trial.Replay(ctx, r)
}

func TestFollowerSkipsWhatOthersHaveDelivered(t *testing.T) {
	x := newTrial(t, 1)
	a, b := x.servers[0], x.servers[1]
	x.settle(a, b)
	b.follower.Cluster = narrow{x}
	x.writeLarge(2)
	x.settle(b, a)
	a.running, b.running = false, false
	x.open()
	x.expect(x.settle(a, b), op.StandbyOpen, "")
}

// crowded is a cluster that refuses reports until some time: all, or only those with changes.
type crowded struct {
	*trial
	until time.Time
	all   bool
}

func (c crowded) Replay(ctx context.Context, r *op.Replay) (*op.Standby, error) {
	if time.Now().Before(c.until) && (c.all || len(r.Changes) > 0) {
		return nil, &op.Error{Code: op.NoSpace}
	}
	return c.trial.Replay(ctx, r)
}

func TestFollowerReportsLastingTroubleOnce(t *testing.T) {
	for _, c := range []struct {
		records int
		all     bool
	}{{0, true}, {5, true}, {5, false}} {
		synctest.Test(t, func(t *testing.T) {
			x := newTrial(t, 1)
			x.write(c.records)
			var notes []string
			f := &Follower{
				Voter: x.servers[0].Voter, Cluster: crowded{x, time.Now().Add(5 * time.Second), c.all},
				Running: func() (bool, error) { return true, nil },
				Note:    func(format string, _ ...any) { notes = append(notes, format) },
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			f.Run(ctx)

			if want := []string{"following server %d from zxid %s", "%s; trying again", "following again"}; !slices.Equal(notes, want) {
				t.Errorf("%+v: the notes are %q, want %q", c, notes, want)
			}
		})
	}
}

func TestStandbyWithUndeliverableRecordIsNotReady(t *testing.T) {
	x := newTrial(t, 1)
	x.settle(x.servers...)
	x.writeLarge(1)
	for _, s := range x.servers {
		s.follower.Cluster = narrow{x}
	}
	for range 6 {
		for _, s := range x.servers {
			x.step(s)
		}
	}
	x.expect(x.m.Standby(0), op.StandbyFollowing, "catching up")
}

// A follower sends no report with a gap, but the state machine doesn't rely on that.
func TestStandbyIgnoresChangesAfterAGap(t *testing.T) {
	x := newTrial(t, 1)
	last := x.settle(x.servers...).Zxid
	report := x.servers[0].follower.report
	for _, c := range []struct {
		name   string
		record op.Replayed
		want   op.Zxid
	}{
		{"a missing record", op.Replayed{Zxid: last + 2}, last},
		{"a missing part", op.Replayed{Zxid: last + 1, Part: 1}, last},
		{"no gap", op.Replayed{Zxid: last + 1}, last + 1},
	} {
		report.Changes = []op.Replayed{c.record}
		if got := must(x.Replay(t.Context(), &report)).Zxid; got != c.want {
			t.Errorf("after %s, the standby is at zxid %#x, not %#x", c.name, uint64(got), uint64(c.want))
		}
	}
}

// ZooKeeper purges logs while the standby is down.
func TestStandbyReportsPurgedLogs(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		x := newTrial(t, 1)
		x.settle(x.servers...)
		x.write(5)
		for _, s := range x.servers {
			s.first = len(x.records)
		}
		x.write(5)
		a, b := x.servers[0], x.servers[1]
		c := x.servers[2]
		for _, s := range []*simulated{a, b} {
			must(0, os.Remove(filepath.Join(s.Logs, fmt.Sprintf("log.%x", firstZxid))))
			if restarted {
				s.follower = nil
			}
		}
		x.settle(a, b)
		x.m.Apply(&op.Batch{Age: 6000})
		x.expect(x.settle(a, b), op.StandbyFollowing, "begin again")
		x.settle(c) // which still has the records
		x.expect(x.settle(a, b, c), op.StandbyFollowing, "")
	}
}
