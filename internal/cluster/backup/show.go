package backup

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

var super = []op.Identity{op.Super}

// Show writes transactions in the JSON of the HTTP API that create a subtree again, one on each line, and returns their
// number. There are several if the subtree exceeds the limits of one. With replace, they set the data of existing nodes.
func Show(w io.Writer, v *fsm.View, path string, replace bool) (transactions int, err error) {
	limits := v.Limits()
	maxOps := min(limits.TxnOps, limits.ChangedNodes/2, op.MaxTextOps) // the halves leave room for missing parents
	maxBytes := min(limits.RequestBytes, limits.EventBytes) / 2
	var ops []string
	var size int64
	flush := func() {
		if len(ops) > 0 && err == nil {
			_, err = fmt.Fprintf(w, "{\"ops\":[%s]}\n", strings.Join(ops, ","))
			transactions++
		}
		ops, size = nil, 0
	}
	for page, more := (&op.Subtree{Path: path}), true; more && err == nil; {
		res := v.ReadForCopy(page, super)
		if res.Err != nil {
			return transactions, res.Err
		}
		for _, n := range res.Nodes {
			page.After = n.Path
			if !creatable(n) {
				continue
			}
			o := creation(v, n)
			o.Parents, o.Replace = n.Path == path, replace
			text, _ := json.Marshal(o) // can't fail for this type
			if int64(len(ops)) >= maxOps || size+int64(len(text)) > maxBytes {
				flush()
			}
			ops, size = append(ops, string(text)), size+int64(len(text))
		}
		more = res.More
	}
	flush()
	return transactions, err
}

// creatable is false for nodes that belong to a session, and for those that every cluster has.
func creatable(n op.Node) bool {
	return n.Stat.Kind != op.Ephemeral && n.Stat.Czxid != 0
}

type create struct {
	Op      string              `json:"op"`
	Path    string              `json:"path"`
	Text    *string             `json:"data,omitempty"`
	Binary  []byte              `json:"data_base64,omitempty"`
	Kind    string              `json:"kind,omitempty"`
	TTL     string              `json:"ttl,omitempty"`
	ACL     []map[string]string `json:"acl,omitempty"`
	Parents bool                `json:"parents,omitempty"`
	Replace bool                `json:"replace,omitempty"`
}

func creation(v *fsm.View, n op.Node) create {
	o := create{Op: "create", Path: n.Path, Binary: n.Data}
	if n.Data != nil && utf8.Valid(n.Data) {
		o.Text, o.Binary = new(string(n.Data)), nil
	}
	if n.Stat.Kind != op.Persistent {
		o.Kind = n.Stat.Kind.String()
	}
	if n.Stat.Kind == op.TTL {
		o.TTL = n.Stat.TTL.String()
	}
	if acl := v.Read(&op.GetACL{Path: n.Path}, super).ACL; !slices.Equal(acl, op.OpenACL) {
		for _, a := range acl {
			o.ACL = append(o.ACL, map[string]string{"scheme": a.Scheme, "id": a.ID, "perms": a.Perms.String()})
		}
	}
	return o
}
