package treefile

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// MaxBytes is the maximum size of a file, also with its aliases expanded.
const MaxBytes = 256 << 20

// File is a file that was read.
type File struct {
	entries []*entry
	bytes   int
	foreign bool     // from Consul or etcd
	partial bool     // the export says that it lacks keys
	lost    []string // warnings of what the file has, and nodes can't have

	ephemeral []string // the keys of leases and sessions, which entries lacks
}

// entry is what a file says about one node. A nil or false field is absent.
type entry struct {
	name    string
	line    int
	data    []byte
	hasData bool
	kind    *op.NodeKind
	ttl     time.Duration
	acl     []op.ACL
	quota   *op.Quota
	implied bool // the file has only nodes below it

	prefixes []prefixEntry // only of the top

	nextSequence    uint64
	unknownSequence bool

	zooKeeperKind, zooKeeperACL bool
}

// Parse reads a file, which may also be an export of Consul or etcd. Its name, which may be empty, helps to tell the format.
// The error is a *userfile.Error with the line, a [*KeysError], or datafile.ErrEmpty.
func Parse(name string, raw []byte) (*File, error) {
	text, err := userfile.Text(raw)
	if err != nil {
		return nil, err
	}
	if x, ok := readForeign([]byte(text)); ok {
		return x.file(len(text))
	}
	if !strings.HasSuffix(text, "\n") { // otherwise a block at the end would lose its last line break
		text += "\n"
	}
	root, err := datafile.Document(name, []byte(text))
	if err != nil {
		return nil, err
	}
	if root.Kind == yaml.SequenceNode {
		return nil, errorAt(root.Line, "a list must be the JSON of consul kv export, whose entries have key, flags and value")
	}
	p, f := &parser{budget: min(MaxBytes, aliasBytes+4*len(text))}, &File{bytes: len(text)}
	err = p.mapping(root, "the file must be a mapping of paths to nodes", func(key, value *yaml.Node) error {
		e, err := p.entry(key, value)
		f.entries = append(f.entries, e)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func errorAt(line int, format string, args ...any) error {
	return &userfile.Error{Line: line, What: fmt.Sprintf(format, args...)}
}

// aliasBytes is how much aliases may add to a small file.
const aliasBytes = 16 << 20

type parser struct{ budget int }

// resolve follows an alias, and refuses tags that would change the meaning of a value.
func (p *parser) resolve(n *yaml.Node) (*yaml.Node, error) {
	line := n.Line
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	p.budget -= 1 + len(n.Value)
	if p.budget < 0 {
		return nil, errorAt(line, "its aliases make the file too large")
	}
	if n.Style&yaml.TaggedStyle != 0 && !slices.Contains([]string{"!!str", "!!null", "!!map", "!!seq"}, n.ShortTag()) {
		return nil, errorAt(line, "the tag %s is not supported", n.Tag)
	}
	return n, nil
}

// mapping calls f for each pair. must is the error if n is no mapping.
func (p *parser) mapping(n *yaml.Node, must string, f func(key, value *yaml.Node) error) error {
	if n.Kind != yaml.MappingNode {
		return errorAt(n.Line, "%s", must)
	}
	lines := make(map[string]int, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		switch {
		case key.Kind != yaml.ScalarNode:
			return errorAt(key.Line, "a key must be text")
		case key.ShortTag() == "!!merge":
			return errorAt(key.Line, "merging with << is not supported; use an alias for each field")
		case lines[key.Value] != 0:
			return errorAt(key.Line, "duplicate key %.200q; it is also in line %d", key.Value, lines[key.Value])
		}
		lines[key.Value] = key.Line
		if err := datafile.CheckLostValue(key, n.Content[i+1]); err != nil {
			return err
		}
		value, err := p.resolve(n.Content[i+1])
		if err == nil {
			err = f(key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *parser) entry(key, value *yaml.Node) (*entry, error) {
	e := &entry{name: key.Value, line: key.Line}
	if err := e.checkName(); err != nil {
		return nil, err
	}
	if value.Kind != yaml.MappingNode {
		return e, e.setData(value, false)
	}
	if err := p.mapping(value, "", func(key, value *yaml.Node) error { return p.field(e, key, value) }); err != nil {
		return nil, err
	}
	if e.kind == nil && e.ttl != 0 {
		e.kind = new(op.TTL)
	}
	if e.kind != nil && (*e.kind == op.TTL) != (e.ttl != 0) {
		return nil, errorAt(e.line, "the kind ttl needs the field ttl, and no other kind has it")
	}

	e.zooKeeperKind = e.zooKeeperKind && e.kind != nil && *e.kind == op.Container
	e.zooKeeperACL = e.zooKeeperACL && e.restricts()
	return e, nil
}

func (e *entry) checkName() error {
	switch err, _ := op.CheckPath("/" + e.name).(*op.Error); {
	case e.name == top:
		return nil
	case e.name == "" || e.name[0] == '/':
		return errorAt(e.line, `%.200q must be relative to the top of the subtree, such as db/url; the top itself is "."`, e.name)
	case err != nil:
		return errorAt(e.line, "%.200q is not valid: %s", e.name, err.Detail)
	}
	return nil
}

func (p *parser) field(e *entry, key, value *yaml.Node) (err error) {
	switch key.Value {
	case "data", "data_base64":
		return e.setData(value, key.Value != "data")
	case "kind":
		e.kind = new(op.NodeKind)
		if e.kind.UnmarshalText([]byte(strings.ToLower(value.Value))) != nil || *e.kind == op.Ephemeral {
			return errorAt(key.Line, "kind must be persistent, container or ttl")
		}
	case "ttl":
		e.ttl, err = units.Duration(value.Value)
		if err != nil {
			return errorAt(key.Line, "ttl %v", err)
		}
		if e.ttl < time.Millisecond || e.ttl%time.Millisecond != 0 || e.ttl > jute.MaxTTL*time.Millisecond {
			return errorAt(key.Line, "ttl must be a duration from 1ms to 34 years, in whole milliseconds, such as 90s or 24h")
		}
	case "acl":
		e.acl, err = p.acl(value)
	case "zookeeper":
		err = e.setZooKeeper(value)
	case "quota":
		e.quota, err = p.quota(value)
	case prefixField:
		err = p.prefixQuotas(e, value)
	case "next_sequence":
		e.unknownSequence = value.Value == unknownSequence
		if !e.unknownSequence {
			e.nextSequence, err = strconv.ParseUint(value.Value, 10, 64)
		}
		if err != nil || e.nextSequence > maxNextSequence {
			return errorAt(key.Line, "next_sequence must be a whole number up to %d", uint64(maxNextSequence))
		}
	default:
		return errorAt(key.Line, "unknown field %.64q; a node has data, data_base64, kind, ttl, acl, zookeeper, quota and next_sequence, "+
			"and a child has a key of its own, such as %.200q", key.Value, strings.TrimPrefix(e.name+"/"+key.Value, "./"))
	}
	return err
}

func (e *entry) restricts() bool { return e.acl != nil && !slices.Equal(e.acl, op.OpenACL) }

func (e *entry) setZooKeeper(list *yaml.Node) error {
	const must = "zookeeper must be a list with kind, acl or both, such as [acl]"
	if list.Kind != yaml.SequenceNode || len(list.Content) > 2 {
		return errorAt(list.Line, must)
	}

	for _, name := range list.Content {
		switch name.Value {
		case "kind":
			e.zooKeeperKind = true
		case "acl":
			e.zooKeeperACL = true
		default:
			return errorAt(name.Line, must)
		}
	}
	return nil
}

// setData takes the text as it is written: 010, no and 1.10 don't change.
func (e *entry) setData(n *yaml.Node, encoded bool) (err error) {
	switch {
	case e.hasData:
		return errorAt(n.Line, "a node has either data or data_base64")
	case n.Kind != yaml.ScalarNode:
		return errorAt(n.Line, "the data of %.200q must be text or null; put JSON in quotes", e.name)
	case n.ShortTag() == "!!null":
	case encoded:
		if e.data, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(n.Value), "")); err != nil {
			return errorAt(n.Line, "data_base64 is not base64")
		}
	default:
		e.data = append([]byte{}, n.Value...)
	}
	e.hasData = true
	return nil
}

func (p *parser) acl(n *yaml.Node) (acl []op.ACL, err error) {
	list := n.Content
	if n.Kind == yaml.ScalarNode && n.ShortTag() != "!!null" {
		list = []*yaml.Node{n}
	}
	if n.Kind == yaml.MappingNode || len(list) == 0 {
		return nil, errorAt(n.Line, "acl must be a list of at least one entry; the default is world:anyone:cdrwa")
	}
	seen := map[op.ACL]bool{}
	for _, each := range list {
		if each, err = p.resolve(each); err != nil {
			return nil, err
		}
		a, err := acltext.Parse(each.Value)
		switch {
		case each.Kind != yaml.ScalarNode:
			return nil, errorAt(each.Line, "an entry of acl must be text, such as user:shop:cdrw; put one that ends in a colon in quotes")
		case err != nil:
			return nil, errorAt(each.Line, "%v", err)
		case a.Scheme == "auth":
			return nil, errorAt(each.Line, "auth would depend on who imports the file; name the identity, such as user:shop:cdrwa")
		case !seen[a]:
			acl, seen[a] = append(acl, a), true
		}
	}
	return acl, nil
}

func (p *parser) quota(n *yaml.Node) (*op.Quota, error) {
	q, must := &op.Quota{}, "quota must be a mapping with some of "+strings.Join(quotaNames, ", ")
	return q, p.mapping(n, must, func(key, value *yaml.Node) error {
		i := slices.Index(quotaNames, key.Value)
		if i < 0 {
			return errorAt(key.Line, "unknown field %.64q; %s", key.Value, must)
		}
		limit, err := units.Named(key.Value, value.Value)
		if err != nil {
			return errorAt(key.Line, "%s %v", key.Value, err)
		}
		if limit < 0 {
			return errorAt(key.Line, "%s must be a whole number, or 0 for no limit", key.Value)
		}
		*limitsOf(q)[i] = limit
		return nil
	})
}
