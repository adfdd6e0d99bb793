package api

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

func (c *call) readNode(in *spec.NodeRead) error {
	f, o := spec.JSON, &op.Get{Path: in.Path}
	if !in.Raw { // with ?raw, there is only one format
		c.vary("Accept")
		f = bind.Preferred(c.r.Header, spec.JSON, spec.Raw)
	}
	res, err := c.read(o)
	if err != nil {
		return err
	}
	c.setETag(res.Stat, f)
	done, err := c.testRead(res.Stat, f)
	switch {
	case done || err != nil:
		return err
	case in.Raw || f == spec.Raw:
		c.respondRaw(res.Data)
	case len(res.Data) >= frontend.LargeAnswer:
		b := c.shareContent(fmt.Sprintf("%q %#v", c.arg, *res.Stat), func() []byte { return c.appendRead(o, res) })
		return c.respondShared(jsonType, b, int64(len(res.Data)), nil)
	default:
		c.respondBytes(http.StatusOK, c.appendRead(o, res))
	}
	return nil
}

// respondRaw writes the data of a node, with headers that keep browsers from showing it as a page of this server.
func (c *call) respondRaw(data []byte) {
	h := c.w.Header()
	h["Content-Disposition"], h["Content-Security-Policy"] = attachment, sandbox
	if len(data) >= frontend.LargeAnswer { // all readers share the value, which costs memory only once it is replaced
		defer c.hold(int64(len(data)))()
	}
	c.write(http.StatusOK, octets, data)
}

// read executes the read o on a state that is as fresh as the caller asks.
func (c *call) read(o op.Op) (*op.Result, error) {
	v, err := c.view()
	if err != nil {
		return nil, err
	}
	return c.readFrom(v, o)
}

func (c *call) readFrom(v *fsm.View, o op.Op) (*op.Result, error) {
	res := v.Read(o, c.who.Auth)
	if res.Err != nil {
		return nil, res.Err
	}
	c.s.metrics.SampleRead(o, c.who.Client)
	return &res, nil
}

func (c *call) readChildren(in *spec.ChildrenPage) error {
	return c.list(&op.Children{Path: in.Path, WithStat: in.Stat, WithData: in.Data, After: in.After, Limit: int32(in.Limit)})
}

func (c *call) readSubtree(in *spec.SubtreePage) error {
	return c.list(&op.Subtree{Path: in.Path, Depth: in.Depth, After: in.After, Limit: int32(in.Limit)})
}

func (c *call) readACL(in *spec.NodePath) error { return c.list(&op.GetACL{Path: in.Path}) }

// list answers with the result of the read o, which may be long.
func (c *call) list(o op.Op) error {
	v, err := c.view()
	if err != nil {
		return err
	}
	b, err := c.shareRead(v, "", func(v *fsm.View) (*sharedBody, error) {
		if err := c.weigh(handler.Listed(v, o)); err != nil {
			return nil, err
		}
		res := v.Read(o, c.who.Auth)
		if res.Err != nil {
			return nil, res.Err
		}
		if err := c.weighData(&res); err != nil {
			return nil, err
		}
		return &sharedBody{bytes: c.appendRead(o, &res)}, nil
	})
	if err != nil {
		return err
	}
	c.s.metrics.SampleRead(o, c.who.Client)
	return c.respondShared(jsonType, b, frontend.WholeState, nil)
}

// statBytes is the approximate length of a response without its path and data.
const statBytes = 448

func (c *call) appendRead(o op.Op, res *op.Result) []byte {
	b := make([]byte, 0, statBytes+len(c.arg)+len(res.Data))
	b = opjson.AppendString(append(b, `{"path":`...), c.arg)
	return append(opjson.AppendMembers(b, o, res), '}', '\n')
}

// putNode creates a node or sets its data. With If-None-Match: * it only creates; with If-Match or ?version it only sets.
func (c *call) putNode(in *spec.NodeWrite) error {
	cond, conditional := c.condition(in.Path, in.IfVersion)
	only := c.createOnly()
	if conditional && only {
		c.q.Faults.Add("If-None-Match", "asks for a node that doesn't exist, and If-Match or version for one that does")
	}
	if conditional {
		c.q.None("is for a node that is created, and If-Match or version is for one that exists", creating...)
		return c.put(&op.Set{Path: in.Path, Data: c.data(), If: cond})
	}
	o := c.newCreate(in.Path, &in.Creation)
	if only || (o.Kind == op.Persistent && o.ACL == nil) {
		o.Replace = !only
		return c.put(o)
	}

	// If the node differs, PUT must not just set its data: that could stay for ever, or be readable
	// for everybody.
	o.Replace, o.Match = true, true
	return errcode.Explain(c.put(o), op.NodeExists, "%s%s, time to live or access control list", c.arg, errcode.OtherKind)
}

// creating are the parameters that only apply to a new node.
var creating = []string{"parents", "ephemeral", "ttl", "container", "acl"}

// data returns the body as the data of a node. Without a body, it is empty but not nil.
func (c *call) data() []byte {
	if c.body == nil {
		return []byte{}
	}
	return c.body
}

// newCreate returns the operation that creates a node, with the parameters of the query.
func (c *call) newCreate(path string, in *spec.Creation) *op.Create {
	o := &op.Create{Path: path, Data: c.data(), Parents: in.Parents}
	for _, s := range in.ACL {
		entry, ok := acltext.Split(s)
		if !ok {
			c.q.Faults.Add("acl", "must be scheme:id:perms, such as world:anyone:r or ip:10.0.0.0/8:cdrwa")
		}
		o.ACL = append(o.ACL, entry)
	}
	ephemeral := in.Ephemeral
	container := in.Container
	ttl := in.TTL
	switch {
	case container && (ephemeral || ttl > 0):
		c.q.Faults.Add("container", "can't be given together with ephemeral or ttl")
	case ephemeral && c.header("Coord-Session") == "":
		c.q.Faults.Add("Coord-Session", "is required with ephemeral: the node lives as long as the session")
	case ephemeral:
		o.Kind, o.TTL = op.Ephemeral, ttl
	case container:
		o.Kind = op.Container
	case ttl > 0:
		o.Kind, o.TTL = op.TTL, ttl
	}
	return o
}

// appendWritten appends the response to a write of one node.
func appendWritten(b []byte, path string, s *op.Stat) []byte {
	b = opjson.AppendString(append(b, `{"path":`...), path)
	b = opjson.AppendStat(append(b, `,"stat":`...), s)
	return append(b, "}\n"...)
}

// put executes o, which writes one node. The status is 201 if o created the node, otherwise 200.
func (c *call) put(o op.Op) error {
	res, err := c.do(o)
	if err != nil {
		return err
	}
	path, status := c.arg, http.StatusOK
	if res.Path != "" {
		path = res.Path
	}
	c.setETag(res.Stat, spec.JSON)
	if _, creates := o.(*op.Create); creates && res.Stat.Czxid == res.Zxid {
		status = http.StatusCreated
		c.setLocation(spec.ReadNode.URL(path))
	}
	c.respondBytes(status, appendWritten(make([]byte, 0, statBytes+len(path)), path, res.Stat))
	return nil
}

// createSequence creates a child whose name ends in the next sequence number of the directory.
func (c *call) createSequence(in *spec.SequenceWrite) error {
	o := c.newCreate(op.Join(in.Path, *cmp.Or(in.Prefix, new(""))), &in.Creation)
	o.Sequence = true
	return c.put(o)
}

func (c *call) deleteNode(in *spec.NodeDeletion) error {
	cond, _ := c.condition(in.Path, in.IfVersion)
	if c.createOnly() {
		c.q.Faults.Add("If-None-Match", "asks for a node that doesn't exist, which can't be deleted")
	}
	res, err := c.do(&op.Delete{Path: in.Path, If: cond, Recursive: in.Recursive})
	if err != nil {
		return errcode.Explain(err, op.BadPath, "%s is built in and can't be deleted", c.arg)
	}
	c.respondJSON(http.StatusOK, spec.Deleted{Path: in.Path, Deleted: res.Count})
	return nil
}

func (c *call) putACL(in *spec.ACLWrite) error {
	return c.put(&op.SetACL{Path: in.Path, ACL: in.ACL.Entries(), Version: in.Expected()})
}

func (c *call) putQuota(in *spec.QuotaWrite) error {
	if _, err := c.do(&op.SetQuota{Path: in.Path, Quota: op.Quota(in.Quota)}); err != nil {
		return err
	}
	c.respondJSON(http.StatusOK, spec.QuotaAnswer{Path: in.Path, Quota: in.Quota})
	return nil
}

func (c *call) deleteQuota(in *spec.NodePath) error {
	return c.putQuota(&spec.QuotaWrite{NodePath: *in})
}
