package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

// port is one way to use the first member of a cluster.
type port interface {
	create(nodes []*op.Create) error // in one request
	get(path string) ([]byte, error)
	list(path string) (string, error) // a text with the names of the node and its siblings
	delete(path string) error
}

// watcher is a port that returns the data of a node's first event after a zxid.
type watcher interface {
	watch(path, since string) ([]byte, error)
}

type exporter interface {
	export(path string) (string, error)
}

type zkPort struct{ c *cluster }

// call uses a new connection, because a request that is too large ends one.
func (p zkPort) call(o jute.Opcode, body []byte) (zkclient.Reply, error) {
	conn := p.c.members[0].connectZK(p.c.t, withoutPings)
	defer conn.Close()
	reply, _, err := conn.Call(o, body)
	if err == nil && reply.Code != jute.OK {
		err = fmt.Errorf("code %d", reply.Code)
	}
	return reply, err
}

func (p zkPort) create(nodes []*op.Create) error {
	header := func(b []byte, o jute.Opcode, done bool) []byte {
		return jute.AppendInt(jute.AppendBool(jute.AppendInt(b, o), done), -1)
	}
	var b []byte
	for _, n := range nodes {
		acl := n.ACL
		if acl == nil {
			acl = op.OpenACL
		}
		b = jute.AppendString(header(b, jute.OpCreate, false), n.Path)
		b = jute.AppendInt(jute.AppendACL(jute.AppendBuffer(b, n.Data), acl), jute.Persistent)
	}
	reply, err := p.call(jute.OpMulti, header(b, -1, true))
	if err == nil && jute.Opcode(reply.Body.Int()) != jute.OpCreate {
		return errors.New("the multi has failed")
	}
	return err
}

func (p zkPort) get(path string) ([]byte, error) {
	reply, err := p.call(jute.OpGetData, zkRead(path, false))
	if err != nil {
		return nil, err
	}
	return reply.Body.Buffer(), nil
}

func (p zkPort) list(path string) (names string, err error) {
	reply, err := p.call(jute.OpGetChildren, zkRead(op.Parent(path), false))
	if err != nil {
		return "", err
	}
	for range reply.Body.Int() {
		names += reply.Body.String() + "\n"
	}
	return names, nil
}

func (p zkPort) delete(path string) error {
	_, err := p.call(jute.OpDelete, jute.AppendInt(zkPath(path), -1))
	return err
}

type httpPort struct{ c *cluster }

func (p httpPort) call(method, target, body string) (string, error) {
	code, text, _ := p.c.members[0].do(p.c.t.Context(), method, target, body, nil)
	if code < 200 || code > 299 {
		return "", fmt.Errorf("%d %s", code, text)
	}
	return text, nil
}

// isPlain reports whether the request is one node with nothing but data, which needs no transaction.
func isPlain(nodes []*op.Create) bool { return len(nodes) == 1 && nodes[0].ACL == nil }

func txnJSON(nodes []*op.Create) []byte {
	var ops []map[string]any
	for _, n := range nodes {
		o := map[string]any{"op": "create", "path": n.Path, "data": string(n.Data)}
		if n.ACL != nil {
			var acl []map[string]string
			for _, entry := range n.ACL {
				acl = append(acl, map[string]string{"scheme": entry.Scheme, "id": entry.ID, "perms": entry.Perms.String()})
			}
			o["acl"] = acl
		}
		ops = append(ops, o)
	}
	b, _ := json.Marshal(map[string]any{"ops": ops})
	return b
}

func (p httpPort) create(nodes []*op.Create) (err error) {
	if isPlain(nodes) {
		_, err = p.call("PUT", spec.ReadNode.URL(nodes[0].Path), string(nodes[0].Data))
	} else {
		_, err = p.call("POST", "/v1/txn", string(txnJSON(nodes)))
	}
	return err
}

func valueOf(text string, err error) ([]byte, error) {
	var v spec.Value
	if err == nil {
		err = json.Unmarshal([]byte(text), &v)
	}
	return v.Bytes(), err
}

func (p httpPort) get(path string) ([]byte, error) {
	return valueOf(p.call("GET", spec.ReadNode.URL(path), ""))
}

func (p httpPort) list(path string) (all string, err error) {
	for after := ""; ; {
		text, err := p.call("GET", spec.ReadNode.URL(op.Parent(path))+"?children&after="+url.PathEscape(after), "")
		var page struct{ Next string }
		if err == nil {
			err = json.Unmarshal([]byte(text), &page)
		}
		all += text
		if err != nil || page.Next == "" {
			return all, err
		}
		after = page.Next
	}
}

func (p httpPort) delete(path string) error {
	_, err := p.call("DELETE", spec.ReadNode.URL(path), "")
	return err
}

func (p httpPort) watch(path, since string) ([]byte, error) {
	text, err := p.call("GET", spec.Watch.URL(path)+"?since="+since, "")
	var poll struct{ Events []spec.Value }
	if err != nil || json.Unmarshal([]byte(text), &poll) != nil || len(poll.Events) == 0 {
		return nil, fmt.Errorf("no event in %.100q: %v", text, err)
	}
	return poll.Events[0].Bytes(), nil
}

func (p httpPort) export(path string) (string, error) {
	return p.call("GET", spec.ExportSubtree.URL(path)+"?"+spec.ExportSubtree.Switch, "")
}

// goPort uses a session, whose writes are numbered.
type goPort struct {
	ctx context.Context
	s   *coord.Session
}

func newGoPort(c *cluster) goPort {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*slowest)
	c.t.Cleanup(cancel)
	client, err := coord.Dial(ctx, coord.WithEndpoints(c.members[0].http))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { client.Close() })
	s, err := client.Session(ctx, coord.TTL(slowest))
	if err != nil {
		c.t.Fatal(err)
	}
	return goPort{ctx, s}
}

func (p goPort) create(nodes []*op.Create) error {
	txn := p.s.Txn()
	for _, n := range nodes {
		txn.Create(n.Path, n.Data, coord.WithACL(n.ACL...))
	}
	_, err := txn.Commit(p.ctx)
	return err
}

func (p goPort) get(path string) ([]byte, error) {
	n, err := p.s.Get(p.ctx, path)
	if err != nil {
		return nil, err
	}
	return n.Data, nil
}

func (p goPort) list(path string) (names string, err error) {
	for n, err := range p.s.Children(p.ctx, op.Parent(path)) {
		if err != nil {
			return "", err
		}
		names += n.Path + "\n"
	}
	return names, nil
}

func (p goPort) delete(path string) error { return p.s.Delete(p.ctx, path) }

func (p goPort) watch(path, since string) ([]byte, error) {
	var z coord.Zxid
	if err := z.UnmarshalText([]byte(since)); err != nil {
		return nil, err
	}
	for ev, err := range p.s.Watch(p.ctx, path, coord.Since(z)) {
		return ev.Data, err
	}
	return nil, errors.New("the watch has ended")
}

type commandPort struct{ c *cluster }

// output runs the binary against the first member, and returns what it has printed. The error has its standard error.
func (c *cluster) output(input []byte, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), slowest)
	defer cancel()
	var errs strings.Builder
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), "COORD_ENDPOINTS=http://"+c.members[0].http, "COORD_TIMEOUT=1h", "XDG_CONFIG_HOME="+c.t.TempDir())
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &errs)
	}
	return string(out), err
}

func (p commandPort) create(nodes []*op.Create) (err error) {
	if isPlain(nodes) {
		_, err = p.c.output(nodes[0].Data, "set", nodes[0].Path, "-")
	} else {
		_, err = p.c.output(txnJSON(nodes), "txn")
	}
	return err
}

func (p commandPort) get(path string) ([]byte, error) {
	out, err := p.c.output(nil, "get", path, "-o", "raw")
	return []byte(out), err
}

func (p commandPort) list(path string) (string, error) {
	return p.c.output(nil, "ls", op.Parent(path), "-o", "json")
}

func (p commandPort) delete(path string) error {
	_, err := p.c.output(nil, "rm", path)
	return err
}

func (p commandPort) watch(path, since string) ([]byte, error) {
	return valueOf(p.c.output(nil, "watch", path, "--once", "--since", since, "-o", "json"))
}

func (p commandPort) export(path string) (string, error) { return p.c.output(nil, "export", path) }
