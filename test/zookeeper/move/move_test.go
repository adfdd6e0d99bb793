// Package move tests coord zookeeper import and export against real ZooKeeper servers, which write and read their own files.
package move

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// No session of these tests may end because the machine is slow.
const sessionTimeout = 20 * time.Minute

var (
	longSessions     = fmt.Sprint("maxSessionTimeout=", sessionTimeout.Milliseconds())
	longSessionFlags = []string{"--zk-session-max", sessionTimeout.String()}
)

// tester is the identity of all clients, which every ACL admits.
const tester = "tester:secret"

var testerHash = sha1.Sum([]byte(tester))

var testerACL = op.ACL{Perms: op.AllPerm, Scheme: "digest", ID: "tester:" + base64.StdEncoding.EncodeToString(testerHash[:])}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try runs coord, and returns its standard output. The error has its messages.
func try(t testing.TB, args ...string) (string, error) {
	var messages bytes.Buffer
	cmd := exec.Command(servers.Binary(t), args...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("coord %s: %w\n%s%s", strings.Join(args, " "), err, out, &messages)
	}
	return string(out), err
}

// summary has fields of the JSON that the commands print.
type summary struct {
	Zxid          op.Zxid
	Digest        string
	DigestMatches bool `json:"digest_matches"`
}

func coord(t testing.TB, args ...string) (s summary) {
	t.Helper()
	out, err := try(t, append(args, "-o", "json")...)
	must(t, err)
	must(t, json.Unmarshal([]byte(out), &s))
	return s
}

// restored starts a coord member from a backup.
func restored(t *testing.T, backup string) *servers.Member {
	t.Helper()
	c := servers.Coord(t, servers.Options{Stopped: true, Flags: longSessionFlags})
	m := c.Members[0]
	_, err := try(t, "restore", backup, "--name", m.Name, "--data-dir", m.Dir, "--cluster", m.Name+"="+m.Peer)
	must(t, err)
	c.Start()
	return m
}

// connect opens or resumes a session as tester.
func connect(t *testing.T, addr string, s zkclient.Session) *zkclient.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(3 * servers.Slowest))
	s.Timeout = sessionTimeout
	c, err := zkclient.Connect(conn, s)
	must(t, err)
	call(t, c, jute.OpAuth, jute.AppendString(jute.AppendString(jute.AppendInt(nil, 0), "digest"), tester))
	return c
}

func call(t *testing.T, c *zkclient.Conn, o jute.Opcode, body []byte) zkclient.Reply {
	t.Helper()
	reply, _, err := c.Call(o, body)
	must(t, err)
	if reply.Code != jute.OK {
		t.Fatalf("%s %q: error %d", o, body, reply.Code)
	}
	return reply
}

func text(s string) []byte { return jute.AppendString(nil, s) }

func create(path string, data []byte, acl []op.ACL, mode jute.CreateMode) []byte {
	return jute.AppendInt(jute.AppendACL(jute.AppendBuffer(text(path), data), acl), mode)
}

func set(path string, data []byte) []byte {
	return jute.AppendInt(jute.AppendBuffer(text(path), data), -1)
}

// request is a request, or an operation of a multi.
type request struct {
	opcode jute.Opcode
	body   []byte
}

func multi(all ...request) request {
	var b []byte
	for _, r := range all {
		b = append(jute.AppendInt(jute.AppendBool(jute.AppendInt(b, r.opcode), false), -1), r.body...)
	}
	return request{jute.OpMulti, jute.AppendInt(jute.AppendBool(jute.AppendInt(b, -1), true), -1)}
}

// dump returns data, stat and ACL of all nodes but /zookeeper/config, and the zxid of the server before it has read them.
func dump(t *testing.T, c *zkclient.Conn) (map[string]string, op.Zxid) {
	t.Helper()
	zxid := call(t, c, jute.OpSync, text("/")).Zxid
	nodes := map[string]string{}
	for waiting := []string{"/"}; len(waiting) > 0; {
		batch := waiting[:min(len(waiting), 100)]
		waiting = waiting[len(batch):]
		for _, path := range batch {
			c.Send(jute.OpGetData, jute.AppendBool(text(path), false))
			c.Send(jute.OpGetACL, text(path))
			c.Send(jute.OpGetChildren, jute.AppendBool(text(path), false))
		}
		must(t, c.Flush())
		for _, path := range batch {
			var replies [3]zkclient.Reply
			for i := range replies {
				var err error
				replies[i], err = c.Receive()
				must(t, err)
			}
			data := replies[0].Body.Buffer()
			nodes[path] = fmt.Sprintf("error %d, null %t, %q, %+v, %v", replies[0].Code, data == nil, data, replies[0].Body.Stat(), replies[1].Body.ACL())
			for _, name := range replies[2].Body.Strings() {
				waiting = append(waiting, op.Join(path, name))
			}
		}
	}
	delete(nodes, "/zookeeper/config")
	return nodes, zxid
}

func expectSame(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	for _, path := range slices.Concat(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got))) {
		if got[path] != want[path] {
			t.Fatalf("%s: %s is\n%s\ninstead of\n%s", what, path, got[path], want[path])
		}
	}
}

// files returns the paths of a server's files of a kind, in any order.
func files(t *testing.T, dataDir, kind string) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dataDir, "version-2", kind+".*"))
	must(t, err)
	return all
}

func writeFile(t testing.TB, name, content string) string {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(content), 0o700))
	return name
}
