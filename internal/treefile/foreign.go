package treefile

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/op"
)

// foreign is the output of consul kv export, or of etcdctl get -w json. Neither can be a file of coord's own: the first is
// a list, and the second has fields in "header" that a node doesn't have.
type foreign struct {
	pairs   []pair
	etcd    bool // the keys are base64 too
	limited bool // etcd has more keys in the range
}

// pair is a key of either system.
type pair struct {
	Key, Value           string
	Lease                json.Number // etcd
	Flags                json.Number // Consul
	Session              string      // Consul's HTTP API; consul kv export leaves it out
	Namespace, Partition string      // Consul Enterprise
}

func readForeign(text []byte) (*foreign, bool) {
	if !json.Valid(text) && bytes.Contains(text, []byte(`"key"`)) {
		text, _ = datafile.JSON(text) // an edit may have left a comment or a trailing comma
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		var pairs []pair
		err := json.Unmarshal(text, &pairs)
		// Another program's list of keys and values may have values that aren't base64, but look like it.
		return &foreign{pairs: pairs}, err == nil && !slices.ContainsFunc(pairs, func(p pair) bool { return p.Flags == "" })
	}
	var response struct {
		Header struct{ Revision json.Number }
		KVs    []pair
		More   bool
	}
	if !bytes.Contains(text, []byte(`"revision"`)) || json.Unmarshal(text, &response) != nil {
		return nil, false
	}
	return &foreign{pairs: response.KVs, etcd: true, limited: response.More}, response.Header.Revision != ""
}

// file returns the keys as nodes. size is that of the text.
func (x *foreign) file(size int) (*File, error) {
	if len(x.pairs) == 0 {
		return nil, errorAt(0, "the export has no keys; check the prefix that it was made with")
	}
	f := &File{bytes: size, foreign: true}
	keysOnly := x.etcd && !slices.ContainsFunc(x.pairs, func(p pair) bool { return p.Value != "" })
	entries, owners := map[string]*entry{}, map[string]*pair{}
	wrong := &KeysError{}
	for i := range x.pairs {
		p := &x.pairs[i]
		e, err := x.entry(p)
		if p.isEphemeral() {
			f.ephemeral = append(f.ephemeral, p.shown())
			continue
		}
		if err != nil {
			wrong.add(p, err.Error())
			continue
		}
		e.hasData = e.hasData && !keysOnly
		switch first := entries[e.name]; {
		case first == nil:
			entries[e.name], owners[e.name] = e, p
			f.entries = append(f.entries, e)
		case p.isFolder():
		case owners[e.name].isFolder():
			*first, owners[e.name] = *e, p
		default:
			wrong.add(p, "it has the same path as "+owners[e.name].shown())
		}
	}
	if len(wrong.problems) > 0 {
		return nil, wrong
	}
	f.partial = x.limited || keysOnly
	f.lost = x.losses(keysOnly)
	if n := len(f.ephemeral); n > 0 {
		f.lost = append(f.lost, fmt.Sprintf("leases and sessions don't carry over, so the import leaves out %s: %s", phrase.Plural(n, "key"), some(f.ephemeral)))
	}
	return f, nil
}

// entry converts a pair, and decodes its key in place. One slash at each end of the key isn't part of the name.
func (x *foreign) entry(p *pair) (*entry, error) {
	if x.etcd {
		key, err := base64.StdEncoding.DecodeString(p.Key)
		if err != nil {
			return nil, errorAt(0, "the key is not base64")
		}
		p.Key = string(key)
	}
	data, err := base64.StdEncoding.DecodeString(p.Value)
	if err != nil {
		return nil, errorAt(0, "its value is not base64")
	}
	name := strings.TrimSuffix(strings.TrimPrefix(p.Key, "/"), "/")
	if p.Key == "/" {
		name = top
	} else if bad, ok := op.CheckPath("/" + name).(*op.Error); ok {
		return nil, errorAt(0, "%s", bad.Detail)
	} else if name == "" {
		return nil, errorAt(0, "it has no name")
	}
	if p.isFolder() {
		return &entry{name: name}, nil
	}
	return &entry{name: name, data: data, hasData: true}, nil
}

// isFolder reports whether a pair only says that a directory exists, as those that Consul's UI creates.
func (p *pair) isFolder() bool { return strings.HasSuffix(p.Key, "/") && p.Value == "" }

// isEphemeral reports whether a key belongs to a running program. As a node, it would outlive that
// program.
func (p *pair) isEphemeral() bool { return (p.Lease != "" && p.Lease != "0") || p.Session != "" }

func (p *pair) shown() string {
	if p.scoped() {
		return fmt.Sprintf("%.200q of %.200q", p.Key, strings.Trim(p.Partition+"/"+p.Namespace, "/"))
	}
	return fmt.Sprintf("%.200q", p.Key)
}

func (p *pair) scoped() bool {
	return (p.Namespace != "" && p.Namespace != "default") || (p.Partition != "" && p.Partition != "default")
}

// losses returns warnings of what the nodes won't have.
func (x *foreign) losses(keysOnly bool) (warnings []string) {
	warn := func(text string, has func(*pair) bool) {
		var keys []string
		for i := range x.pairs {
			if p := &x.pairs[i]; has(p) && !p.isEphemeral() {
				keys = append(keys, p.shown())
			}
		}
		if len(keys) > 0 {
			warnings = append(warnings, fmt.Sprintf(text, phrase.Plural(len(keys), "key"), some(keys)))
		}
	}
	warn("flags don't carry over, so %s will have none: %s", func(p *pair) bool { return p.Flags != "" && p.Flags != "0" })
	warn("namespaces and partitions don't carry over, so %s will be beside the others: %s", (*pair).scoped)
	if x.limited {
		warnings = append(warnings, "etcd has more keys than the "+strconv.Itoa(len(x.pairs))+" of this export, which was made with --limit")
	}
	if keysOnly {
		warnings = append(warnings, "no key has a value, as with etcdctl get --keys-only, so the data of existing nodes stays")
	}
	return warnings
}

// KeysError has the keys of an export of Consul or etcd that can't become nodes.
type KeysError struct{ problems []string }

func (e *KeysError) add(p *pair, why string) { e.problems = append(e.problems, p.shown()+": "+why) }

// Summary says how many keys there are.
func (e *KeysError) Summary() string {
	return phrase.Plural(len(e.problems), "key") + " can't be imported"
}

// Lines returns a line with the reason for each of the first keys, and one that counts the others.
func (e *KeysError) Lines(most int) []string {
	if len(e.problems) <= most {
		return e.problems
	}
	return append(e.problems[:most:most], fmt.Sprintf("and %d more", len(e.problems)-most))
}

func (e *KeysError) Error() string { return e.Summary() + ": " + strings.Join(e.Lines(5), "; ") }
