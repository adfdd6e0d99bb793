package opjson

import (
	"strings"

	"github.com/coord-kv/coord/op"
)

// AppendResults appends the results of a transaction's operations.
func AppendResults(b []byte, ops []op.Op, results []op.Result) []byte {
	b = append(b, '[')
	for i := range results {
		if i > 0 {
			b = append(b, ',')
		}
		b = AppendString(append(b, `{"op":`...), ops[i].Verb().String())
		b = append(AppendMembers(b, ops[i], &results[i]), '}')
	}
	return append(b, ']')
}

// AppendMembers appends the result of o to a JSON object that has a member already.
func AppendMembers(b []byte, o op.Op, r *op.Result) []byte {
	switch x := o.(type) {
	case *op.Get:
		b = AppendValue(append(b, ','), "data", r.Data)
	case *op.Exists:
		b = AppendBool(append(b, ','), "exists", r.Stat != nil)
	case *op.Children:
		b = appendChildren(b, x, r)
	case *op.Subtree:
		b = AppendNodes(append(b, `,"nodes":`...), r.Nodes)
		b = appendNext(b, r, whole)
	case *op.GetACL:
		b = appendACL(append(b, `,"acl":`...), r.ACL)
	case *op.Rank:
		b = appendRank(append(b, `,"rank":`...), r.Rank)
	case *op.Delete:
		b = AppendInt(append(b, ','), "deleted", r.Count)
	case *op.Create:
		b = AppendString(append(b, `,"path":`...), r.Path)
	}
	if r.Stat != nil {
		b = AppendStat(append(b, `,"stat":`...), r.Stat)
	}
	return b
}

// AppendBool appends true or false with its name.
func AppendBool(b []byte, name string, v bool) []byte {
	b = append(append(append(b, '"'), name...), `":`...)
	if v {
		return append(b, "true"...)
	}
	return append(b, "false"...)
}

// appendNext appends the "after" of the next page, if there is one.
func appendNext(b []byte, r *op.Result, of func(path string) string) []byte {
	if n := len(r.Nodes); r.More && n > 0 {
		b = AppendString(append(b, `,"next":`...), of(r.Nodes[n-1].Path))
	}
	return b
}

func whole(path string) string { return path }

func appendChildren(b []byte, o *op.Children, r *op.Result) []byte {
	b = append(b, `,"children":[`...)
	for i := range r.Nodes {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendChild(b, o, &r.Nodes[i])
	}
	return appendNext(append(b, ']'), r, op.Base)
}

// appendChild appends one child, without data and stat if the caller may not read it. Its name belongs to the parent's data.
func appendChild(b []byte, o *op.Children, n *op.Node) []byte {
	b = AppendString(append(b, `{"name":`...), op.Base(n.Path))
	if n.Stat == (op.Stat{}) {
		return append(b, '}')
	}
	if o.WithData {
		b = AppendValue(append(b, ','), "data", n.Data)
	}
	if o.WithStat {
		b = AppendStat(append(b, `,"stat":`...), &n.Stat)
	}
	return append(b, '}')
}

// AppendNodes appends an array of nodes.
func AppendNodes(b []byte, nodes []op.Node) []byte {
	b = append(b, '[')
	for i := range nodes {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendNode(b, &nodes[i])
	}
	return append(b, ']')
}

// appendACL appends an access control list. Ids of ZooKeeper clients may be no valid text.
func appendACL(b []byte, list []op.ACL) []byte {
	b = append(b, '[')
	for i, a := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = AppendString(append(b, `{"scheme":`...), strings.ToValidUTF8(a.Scheme, "\ufffd"))
		b = AppendString(append(b, `,"id":`...), strings.ToValidUTF8(a.ID, "\ufffd"))
		b = append(AppendString(append(b, `,"perms":`...), a.Perms.String()), '}')
	}
	return append(b, ']')
}

func appendRank(b []byte, r *op.RankInfo) []byte {
	b = append(AppendInt(append(b, '{'), "position", int64(r.Position)), ',')
	b = append(AppendInt(b, "exclusive", int64(r.Exclusive)), ',')
	b = append(AppendInt(b, "len", int64(r.Len)), ',')
	b = AppendZxid(b, "token", r.Token)
	b = AppendString(append(b, `,"predecessor":`...), r.Predecessor)
	b = AppendString(append(b, `,"writer":`...), r.Writer)
	return append(AppendString(append(b, `,"first":`...), r.First), '}')
}
