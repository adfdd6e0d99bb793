package zkmove

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

// Ensemble is a running ZooKeeper.
type Ensemble struct {
	Addrs   []string      // the first one that grants a session is read
	Digest  string        // user:password; may be empty
	TLS     *tls.Config   // nil without TLS
	Timeout time.Duration // of each response
}

// read reads all nodes, and then their stats again. If none has changed, they are the tree of the moment between the two passes.
func (e Ensemble) read(j *job) error {
	l, err := e.connect(j)
	if err != nil {
		return err
	}
	defer l.conn.Close()
	defer context.AfterFunc(j.ctx, func() { l.conn.Close() })()
	j.tree, j.NoSessions = newTree(), true
	j.report.add(Differs, "containers and TTL nodes become persistent, because a running ZooKeeper doesn't show their kind")
	if err = l.begin(); err == nil {
		err = l.readTwice()
	}
	l.call(jute.OpCloseSession, nil) // otherwise the session ends after its timeout
	if _, explained := errors.AsType[*Error](err); err == nil || explained {
		return err
	}
	return &Error{l.addr, -1, "the connection broke: " + err.Error(), "try again"}
}

// live is a connection to a server.
type live struct {
	*job
	Ensemble
	addr string
	conn *zkclient.Conn
	read int // nodes, in both passes
}

func (e Ensemble) connect(j *job) (*live, error) {
	var failures []error
	for _, addr := range e.Addrs {
		dial := (&net.Dialer{Timeout: e.Timeout}).DialContext
		if e.TLS != nil {
			dial = (&tls.Dialer{NetDialer: &net.Dialer{Timeout: e.Timeout}, Config: e.TLS}).DialContext
		}
		conn, err := dial(j.ctx, "tcp", addr)
		if err == nil {
			conn.SetDeadline(time.Now().Add(e.Timeout))
			l := &live{job: j, Ensemble: e, addr: addr}
			if l.conn, err = zkclient.Connect(conn, zkclient.Session{Timeout: max(e.Timeout, time.Minute)}); err == nil {
				return l, nil
			}
		}
		failures = append(failures, fmt.Errorf("%s grants no session: %w", addr, err))
	}
	return nil, &Error{"", -1, errors.Join(failures...).Error(), "name ZooKeeper's client port, and for TLS give --zk-tls-dir"}
}

const beSuper = "give --digest-file with user:password of ZooKeeper's super user, or import from its files"

func (l *live) call(o jute.Opcode, body []byte) (zkclient.Reply, error) {
	l.conn.SetDeadline(time.Now().Add(l.Timeout))
	reply, _, err := l.conn.Call(o, body)
	return reply, err
}

// begin authenticates, and lets the server catch up with its leader.
func (l *live) begin() error {
	if l.Digest != "" {
		if _, err := l.call(jute.OpAuth, jute.AppendString(jute.AppendString(jute.AppendInt(nil, 0), "digest"), l.Digest)); err != nil {
			return err
		}
	}
	reply, err := l.call(jute.OpSync, jute.AppendString(nil, op.Root))
	if err == nil && reply.Code != jute.OK {
		return &Error{l.addr, -1, fmt.Sprintf("it refuses requests with error %d", reply.Code), beSuper}
	}
	return err
}

func (l *live) readTwice() error {
	var all []string
	for level := []string{op.Root}; len(level) > 0; {
		var next []string
		err := l.ask(level, func(path string, replies []*jute.Reader) error {
			if replies == nil {
				return nil
			}
			lasting, err := l.add(path, replies[0], replies[1].ACL())
			if lasting {
				all = append(all, path)
			}
			for _, name := range replies[2].Strings() {
				next = append(next, op.Join(path, name))
			}
			return err
		}, jute.OpGetData, jute.OpGetACL, jute.OpGetChildren)
		if err != nil {
			return err
		}
		level = next
	}
	return l.ask(all, l.compare, jute.OpExists)
}

// add adds a node from the response to getData, and reports whether the node outlasts its session.
func (l *live) add(path string, r *jute.Reader, acl []op.ACL) (lasting bool, err error) {
	if slices.ContainsFunc(acl, func(a op.ACL) bool { return a.Scheme == "digest" && strings.HasSuffix(a.ID, ":x") }) {
		return false, &Error{l.addr, -1, fmt.Sprintf("it hides the ACL of %.200q from this user", path), beSuper}
	}
	data := bytes.Clone(r.Buffer())
	n := nodeOf(r.Stat())
	n.data, n.acl = data, l.internACL(acl)
	if path == op.Root {
		l.root = n
	} else {
		l.put([]byte(path), n)
	}
	return l.kind(n) != op.Ephemeral, nil
}

func nodeOf(s op.Stat) *node {
	return &node{
		czxid: int64(s.Czxid), mzxid: int64(s.Mzxid), pzxid: int64(s.Pzxid), ctime: int64(s.Ctime), mtime: int64(s.Mtime),
		version: s.Version, aversion: s.Aversion, owner: int64(s.EphemeralOwner),
		creates: int32(uint32(s.Cversion+s.NumChildren) / 2), // a client's cversion is twice this less the children, and wraps earlier
	}
}

// compare compares a node with the response to exists. Its ephemeral children may have ended.
func (l *live) compare(path string, replies []*jute.Reader) error {
	if n := l.find([]byte(path)); n != nil && replies != nil {
		now := nodeOf(replies[0].Stat())
		n.pzxid = now.pzxid
		if n.czxid == now.czxid && n.mzxid == now.mzxid && n.aversion == now.aversion && n.creates == now.creates {
			return nil
		}
	}
	if l.Running {
		l.report.add(Warning, "nodes have changed while they were read; without --check, that is an error")
		return nil
	}
	return &Error{l.addr, -1, fmt.Sprintf("%.200q has changed during the import", path), "stop the applications that write, and try again"}
}

// ask sends requests about each path, many at a time. use gets their responses, or nil if the node doesn't exist.
func (l *live) ask(paths []string, use func(path string, replies []*jute.Reader) error, requests ...jute.Opcode) error {
	for batch := range slices.Chunk(paths, 256) {
		for _, path := range batch {
			for _, o := range requests {
				body := jute.AppendString(nil, path)
				if o != jute.OpGetACL {
					body = jute.AppendBool(body, false) // no watch
				}
				l.conn.Send(o, body)
			}
		}
		flushed := make(chan error, 1)
		l.conn.SetDeadline(time.Now().Add(l.Timeout))
		go func() { flushed <- l.conn.Flush() }() // the server may stop reading until its responses are read
		for _, path := range batch {
			if err := l.receive(path, len(requests), use); err != nil {
				l.conn.Close()
				<-flushed
				return err
			}
		}
		if err := <-flushed; err != nil {
			return err
		}
	}
	return nil
}

func (l *live) receive(path string, n int, use func(string, []*jute.Reader) error) error {
	var replies []*jute.Reader
	l.conn.SetDeadline(time.Now().Add(l.Timeout))
	for range n {
		switch reply, err := l.conn.Receive(); {
		case err != nil:
			return err
		case reply.Code == jute.OK:
			replies, l.zxid = append(replies, reply.Body), max(l.zxid, int64(reply.Zxid))
		case reply.Code == jute.NoAuth:
			return &Error{l.addr, -1, fmt.Sprintf("this user may not read %.200q", path), beSuper}
		case reply.Code != jute.NoNode:
			return &Error{l.addr, -1, fmt.Sprintf("reading %.200q fails with error %d", path, reply.Code), "import from ZooKeeper's files"}
		}
	}
	if len(replies) < n {
		replies = nil
	}
	err := use(path, replies)
	for _, r := range replies {
		err = errors.Join(err, r.Err())
	}
	l.read++
	return errors.Join(err, l.progress(l.read, "reading each node twice: %d reads"))
}
