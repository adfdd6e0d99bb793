// Package differential sends the same requests to ZooKeeper and to coord, and compares all responses and notifications.
//
// One client acts at a time, with several requests in flight. Each server therefore has one correct answer, and the notifications
// of the other clients must precede their next response.
package differential

import (
	"crypto/sha1"
	"encoding/base64"
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var patience = flag.Duration("patience", servers.Slowest, "maximum time for a response")

// longTimeout is in milliseconds. No session expires, and no connection is silent for too long, whatever the machine does.
const longTimeout = 3_600_000

const superUser = "super:secret"

func digest(credentials string) string {
	sum := sha1.Sum([]byte(credentials))
	user, _, _ := strings.Cut(credentials, ":")
	return user + ":" + base64.StdEncoding.EncodeToString(sum[:])
}

// pair is ZooKeeper and coord with the same history.
type pair struct {
	t        *testing.T
	sides    [2]*side
	before39 bool // ZooKeeper's release is older than 3.9

	modes       map[int]map[string]watchMode // has the clients with a connection
	guarded     bool                         // a node may have an ACL that refuses something
	onlyWatcher bool                         // only one connection has had watches, and none has fired
	sessionEnds bool                         // the notifications that come now are about the end of a session

	sent, notifications, failures int
}

// startPair starts both servers. With several members of coord, the clients use a follower, and roundTrip is the delay
// between the members.
func startPair(t *testing.T, members int, roundTrip time.Duration) *pair {
	dirs := make([]string, 1+members)
	for i := range dirs {
		dirs[i] = memoryDir(t)
	}
	zookeeper := servers.ZooKeeper(t, servers.Options{
		Stopped: true, Dirs: dirs[:1],
		Config: []string{
			fmt.Sprint("maxSessionTimeout=", longTimeout), "DigestAuthenticationProvider.superDigest=" + digest(superUser),
			"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider", // makes the scheme valid in ACLs
			"digest.enabled=false", "snapCount=10000000",
		},
		Flags: []string{"-Dznode.container.checkIntervalMs=2000000000", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"},
	}).Members[0]
	zookeeper.Start()
	cluster := servers.Coord(t, servers.Options{
		Members: members, Distant: roundTrip > 0, Dirs: dirs[1:],
		Flags: []string{
			"--zk-session-max", "1h", "--super", digest(superUser), "--audit", "off",
			"--tick", "100ms", "--election-timeout", "10s", "--request-timeout", servers.Slowest.String(),
		},
	})
	coord := cluster.Follower()
	cluster.Distance.Set(roundTrip)
	zookeeper.WaitReady()
	version, _, _ := strings.Cut(zookeeper.Word("srvr"), "-")
	t.Log(version)
	return &pair{
		t: t, sides: [2]*side{newSide(zookeeper.Addr), newSide(coord.Addr)}, before39: strings.Contains(version, " 3.8."),
		modes: map[int]map[string]watchMode{},
	}
}

// memoryDir returns a new directory, in memory if there is room: syncs would take most of the time.
func memoryDir(t *testing.T) string {
	parent := ""
	if free := new(syscall.Statfs_t); syscall.Statfs("/dev/shm", free) == nil && free.Bavail*uint64(free.Bsize) > 4<<30 {
		parent = "/dev/shm"
	}
	dir, err := os.MkdirTemp(parent, "differential")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// exchange sends a batch to both servers, and returns ZooKeeper's replies.
func (p *pair) exchange(b batch) []reply {
	p.t.Helper()
	replies, difference := p.compare(b, p.frames(b))
	if difference != "" {
		p.failures++
		if p.failures <= 10 {
			p.t.Errorf("after %d requests, client %d: %s", p.sent, b.client, difference)
		}
		want, got := &p.sides[0].zxids, &p.sides[1].zxids // otherwise all later zxids may differ too
		got.gaps = append(got.gaps, gap{got.highest, got.highest - want.of(want.highest)})
	}
	p.sent += len(b.requests)
	for _, r := range replies {
		switch r.Kind {
		case notification:
			p.notifications++
		case closed:
			delete(p.modes, b.client)
		}
	}
	return replies
}

func (p *pair) frames(b batch) (frames [2][][]byte) {
	p.t.Helper()
	var errs [2]error
	var both sync.WaitGroup
	for i, s := range p.sides {
		both.Go(func() { frames[i], errs[i] = s.exchange(b) })
	}
	both.Wait()
	if errs != [2]error{} {
		p.t.Fatalf("ZooKeeper: %v; coord: %v; handshake %+v, requests %v", errs[0], errs[1], b.hello, b.requests)
	}
	return frames
}

// compare returns ZooKeeper's replies, and describes the first difference.
func (p *pair) compare(b batch, frames [2][][]byte) (replies []reply, difference string) {
	var both [2][]reply
	for i, s := range p.sides {
		both[i] = s.decode(b, frames[i])
		p.blur(s, both[i])
	}
	want, got := both[0], both[1]
	for i := range max(len(want), len(got)) {
		if i < min(len(want), len(got)) && reflect.DeepEqual(want[i], got[i]) && got[i].Fault == "" {
			continue
		}
		answered := 0
		for _, r := range want[:i] {
			answered = max(answered, int(r.Xid))
		}
		return want, fmt.Sprintf("handshake %+v, answered alike %v\nnext      %v\nZooKeeper %v\ncoord     %v",
			b.hello, b.requests[max(0, answered-3):answered], some(b.requests[answered:]), some(want[i:]), some(got[i:]))
	}
	return want, ""
}

func some[T any](list []T) []T { return list[:min(len(list), 3)] }

// fence is a read without effects. All notifications that are due precede its response.
var fence = request{Op: jute.OpGetChildren, Path: "/zookeeper/quota"}

func (p *pair) connected(client int) bool { return p.modes[client] != nil }

// settle compares the notifications that are due for a client, and whether its connection is open.
func (p *pair) settle(client int) {
	p.t.Helper()
	if p.connected(client) {
		p.exchange(batch{client: client, requests: []request{fence}})
	}
}

func (p *pair) settleAll() {
	p.t.Helper()
	for _, client := range slices.Sorted(maps.Keys(p.modes)) {
		p.settle(client)
	}
}

// connect gives a client a new connection. It sends the requests, which mustn't write, without waiting for the handshake's reply.
func (p *pair) connect(client int, h hello, requests ...request) {
	p.t.Helper()
	p.disconnect(client)
	p.modes[client] = map[string]watchMode{}
	requests = slices.DeleteFunc(requests, func(r request) bool { return p.avoids(client, r) })
	p.exchange(batch{client, &h, append(requests, fence)})
}

// refused sends a handshake after which the server closes the connection.
func (p *pair) refused(client int, h hello) {
	p.t.Helper()
	if replies := p.exchange(batch{client: client, hello: &h}); replies[0].Kind != closed {
		p.exchange(batch{client: client})
	}
}

// disconnect closes a client's connection, but not its session.
func (p *pair) disconnect(client int) {
	p.t.Helper()
	p.settle(client)
	if p.connected(client) {
		delete(p.modes, client)
		for _, s := range p.sides {
			s.clients[client].conn.Close()
		}
	}
}

// send sends requests in as few batches as possible, and returns ZooKeeper's replies.
func (p *pair) send(client int, requests ...request) (replies []reply) {
	p.t.Helper()
	b := batch{client: client}
	flush := func() {
		p.t.Helper()
		if len(b.requests) > 0 && p.connected(client) {
			if b.requests[len(b.requests)-1].Op == jute.OpPing {
				b.requests = append(b.requests, fence)
			}
			replies = append(replies, p.exchange(b)...)
		}
		b.requests = nil
	}
	for _, r := range requests {
		if !p.connected(client) || p.avoids(client, r) {
			continue
		}
		p.guarded = p.guarded || anywhere(r, guards)
		if mayClose(r) {
			flush()
			p.sendAlone(client, r)
			continue
		}
		b.requests = append(b.requests, r)
		if endsBatch(r) {
			flush()
		}
	}
	flush()
	return replies
}

// sendAlone sends a request while nothing else is on its way: an auth request overtakes others in ZooKeeper, and a closed
// connection can lose what was sent last.
func (p *pair) sendAlone(client int, r request) {
	p.t.Helper()
	settle := func() { p.settle(client) }
	if r.Op == jute.OpCloseSession {
		settle = p.settleAll
	}
	settle()
	p.sessionEnds = r.Op == jute.OpCloseSession
	replies := p.exchange(batch{client: client, requests: []request{r}})
	if last := replies[len(replies)-1]; p.sessionEnds || last.Code == jute.AuthFailed || last.Code == jute.Unimplemented {
		p.exchange(batch{client: client}) // the server closes the connection
	}
	settle()
	p.sessionEnds = false
}

func mayClose(r request) bool {
	return r.Op == jute.OpAuth || r.Op == jute.OpCloseSession || r.Op == jute.OpCheck || strings.HasPrefix(r.Op.String(), "opcode")
}

func guards(r request) bool { return len(r.ACL) > 0 && !slices.Equal(r.ACL, open) }

// reset closes all sessions that have a connection. Then it compares the whole tree, and deletes it.
func (p *pair) reset() {
	p.t.Helper()
	for _, client := range slices.Sorted(maps.Keys(p.modes)) {
		p.send(client, request{Op: jute.OpCloseSession})
	}
	p.connect(0, hello{}, auth(superUser))
	var deletes []request
	for level := []string{"/"}; len(level) > 0; {
		var reads []request
		for _, path := range level {
			reads = append(reads, read(jute.OpGetChildren2, path), read(jute.OpGetData, path), read(jute.OpGetACL, path))
		}
		level = nil
		for i, r := range p.send(0, reads...) {
			for _, name := range r.Names {
				if path := op.Join(reads[i].Path, name); path != "/zookeeper" {
					level, deletes = append(level, path), append(deletes, remove(path))
				}
			}
		}
	}
	slices.Reverse(deletes)
	p.send(0, append(deletes, setACL("/", open), request{Op: jute.OpCloseSession})...)
	p.guarded = false
}
