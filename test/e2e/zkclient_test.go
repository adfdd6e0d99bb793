package e2e

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// withZooKeeperPort opens the ZooKeeper port of a new member.
func withZooKeeperPort(t *testing.T) func(*process) {
	return func(p *process) {
		p.flags = append(p.flags, "--zk-session-max", "1h", "--zk-listen", testenv.FreeAddr(t))
	}
}

// withoutPings is a session that lasts for a whole test.
var withoutPings = zkclient.Session{Timeout: time.Hour}

// dialZK makes one attempt to open or resume a session on the member's ZooKeeper port.
func (p *process) dialZK(t *testing.T, s zkclient.Session) (*zkclient.Conn, error) {
	conn, err := net.Dial("tcp", p.flags[slices.Index(p.flags, "--zk-listen")+1])
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(2 * slowest))
	return zkclient.Connect(conn, s)
}

// connectZK tries until it has the session, as ZooKeeper's clients do.
func (p *process) connectZK(t *testing.T, s zkclient.Session) (c *zkclient.Conn) {
	t.Helper()
	pollUntil(t, "a session on the ZooKeeper port of "+p.name, func() bool {
		var err error
		if c, err = p.dialZK(t, s); err == zkclient.ErrExpired {
			t.Fatal(err)
		}
		return err == nil
	})
	return c
}

// callZK sends a request that must succeed. It describes the notifications before the response as "type path".
func callZK(t *testing.T, c *zkclient.Conn, o jute.Opcode, body []byte) (zkclient.Reply, []string) {
	t.Helper()
	reply, notifications, err := c.Call(o, body)
	if err != nil || reply.Code != jute.OK {
		t.Fatalf("%s: code %d, %v", o, reply.Code, err)
	}
	var events []string
	for _, n := range notifications {
		kind := n.Body.Int()
		_ = n.Body.Int()
		path := n.Body.String()
		events = append(events, zkEvent(jute.EventType(kind), path))
	}
	return reply, events
}

func zkEvent(kind jute.EventType, path string) string { return fmt.Sprint(kind, " ", path) }

func zkPath(path string) []byte { return jute.AppendString(nil, path) }

func zkRead(path string, watch bool) []byte { return jute.AppendBool(zkPath(path), watch) }

func zkCreate(path string, mode jute.CreateMode) []byte {
	open := []op.ACL{{Perms: op.AllPerm, Scheme: "world", ID: "anyone"}}
	return jute.AppendInt(jute.AppendACL(jute.AppendBuffer(zkPath(path), nil), open), mode)
}

func zkSet(path string, version int) []byte {
	return jute.AppendInt(jute.AppendBuffer(zkPath(path), []byte("x")), version)
}
