package datafile

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/base/userfile"
)

// Values parses a file and returns its values by key. In YAML and JSON, keys of nested mappings are joined by dots, and
// a list becomes JSON text. In an .env file, the values are the assignments. Values have the text as written in the
// file: 010, no and 1.10 don't change.
//
// Each value must be written out: a key without one, a variable in an .env file and a second document are errors.
// [Sections] and [Env] accept these.
func Values(name string, raw []byte) (map[string]string, error) {
	text, err := userfile.Text(raw)
	if err = cmp.Or(checkName(name), err); err != nil {
		return nil, err
	}
	if IsEnv(name, text) {
		return parseEnv(text, unexpanded, duplicateKey)
	}
	root, err := document(name, text)
	if err == nil {
		err = checkMapping(name, text, root)
	}
	if err != nil {
		return nil, err
	}
	return (&flattener{budget: maxExpanded}).flatten(root)
}

// Section is one document of a file.
type Section struct {
	Line   int
	Values map[string]string
	Err    error // why the values are incomplete; the other documents can still be used
}

// Sections returns the values of each document of a YAML or JSON text, like [Values]. A key without a value gets the empty
// text, as in Spring, and an empty mapping the text {}. A key may be there both nested and with dots, if its value is the same.
// There is at least one section.
func Sections(name, text string) ([]Section, error) {
	all, err := documents(name, text)
	if err != nil {
		return nil, err
	}
	f := &flattener{budget: maxExpanded, lenient: true}
	sections := make([]Section, len(all))
	for i, doc := range all {
		s, root := &sections[i], doc.Content[0]
		s.Line = root.Line
		s.Err = checkMapping(name, text, root)
		if s.Err == nil {
			s.Values, s.Err = f.flatten(root)
		}
	}
	return sections, nil
}

func checkMapping(name, text string, root *yaml.Node) error {
	if root.Kind == yaml.MappingNode && (isStructured(name) || !looksLikeEnv(text)) { // YAML would parse a=b: c as a key and a value
		return nil
	}
	what := "it must be a mapping of keys to values"
	if looksLikeEnv(text) {
		what += "; a file with NAME=value lines needs a name such as shop.env"
	}
	return errorAt(root.Line, "%s", what)
}

// maxExpanded is the maximum size of a file with its aliases expanded, in bytes. Each use of an alias counts as at
// least aliasCost.
const (
	maxExpanded = 16 << 20
	aliasCost   = 1 << 10
)

// MaxKey is the maximum length of a key in bytes.
const MaxKey = 255

// flattener joins the keys of nested mappings with dots.
type flattener struct {
	values map[string]string
	lines  map[string]int
	budget int

	lenient bool // as for Sections
}

func (f *flattener) flatten(root *yaml.Node) (map[string]string, error) {
	f.values, f.lines = map[string]string{}, map[string]int{}
	return f.values, f.mapping("", root)
}

// resolve follows an alias, and subtracts the size of the node from the budget.
func (f *flattener) resolve(n *yaml.Node) (*yaml.Node, error) {
	line := n.Line
	if n.Kind == yaml.AliasNode {
		n = n.Alias
		f.budget -= aliasCost
	}
	f.budget -= 1 + len(n.Value)
	if f.budget < 0 {
		return nil, errorAt(line, "its aliases make it larger than %d MiB", maxExpanded>>20)
	}
	if n.Style&yaml.TaggedStyle != 0 && !slices.Contains(plainTags, n.ShortTag()) {
		return nil, errorAt(line, "unknown tag; put quotes around a value that begins with !") // the tag may be a password
	}
	return n, nil
}

var plainTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!map", "!!seq"}

// pair is a key of a mapping with its value.
type pair struct {
	key   string
	line  int
	value *yaml.Node
	lost  error // of CheckLostValue
}

// pairs returns the pairs of a mapping, followed by those that it merges with <<, which have lower precedence.
func (f *flattener) pairs(n *yaml.Node) ([]pair, error) {
	f.budget -= len(n.Content)
	var own []pair
	var merged []*yaml.Node
	first := make(map[string]int, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch {
		case key.Kind != yaml.ScalarNode || key.ShortTag() == "!!null":
			return nil, errorAt(key.Line, "a key must be text")
		case key.ShortTag() == "!!merge":
			merged = append(merged, value)
			continue
		case first[key.Value] != 0:
			return nil, duplicateKey(key.Line, key.Value, first[key.Value])
		}
		first[key.Value] = key.Line
		own = append(own, pair{key.Value, key.Line, value, CheckLostValue(key, value)})
	}
	for _, m := range merged {
		from, err := f.merged(m)
		if err != nil {
			return nil, err
		}
		for _, p := range from {
			if first[p.key] == 0 {
				first[p.key] = m.Line
				own = append(own, pair{p.key, m.Line, p.value, p.lost})
			}
		}
	}
	return own, nil
}

func duplicateKey(line int, key string, first int) error {
	return errorAt(line, "duplicate key %q; it is also in line %d", key, first)
}

// merged returns the pairs of a value of <<, which is a mapping or a list of mappings. Earlier ones have precedence.
func (f *flattener) merged(value *yaml.Node) ([]pair, error) {
	n, err := f.resolve(value)
	switch {
	case err != nil:
		return nil, err
	case n.Kind == yaml.MappingNode:
		return f.pairs(n)
	case n.Kind != yaml.SequenceNode:
		return nil, errorAt(value.Line, "the value of << must be a mapping")
	}
	var all []pair
	for _, each := range n.Content {
		one, err := f.merged(each)
		if err != nil {
			return nil, err
		}
		all = append(all, one...)
	}
	return all, nil
}

func (f *flattener) mapping(prefix string, n *yaml.Node) error {
	pairs, err := f.pairs(n)
	if err != nil {
		return err
	}
	for _, p := range pairs {
		key := prefix + p.key
		if len(key) > MaxKey {
			return errorAt(p.line, "the key %.64q… is longer than %d bytes", key, MaxKey)
		}
		v, err := f.resolve(p.value)
		if err != nil {
			return err
		}
		if v.Kind == yaml.MappingNode && len(v.Content) > 0 {
			if err := f.mapping(key+".", v); err != nil {
				return err
			}
			continue
		}
		first, before := f.lines[key], f.values[key]
		switch {
		case v.Kind == yaml.MappingNode && f.lenient:
			f.values[key] = "{}"
		case v.Kind == yaml.MappingNode:
			return errorAt(p.line, `%q is empty; remove it, or write '{}' with quotes for that text`, key)
		case v.Kind == yaml.SequenceNode:
			list, err := f.appendJSON(nil, v)
			if err != nil {
				return err
			}
			f.values[key] = string(list)
		case p.lost != nil:
			return p.lost
		case v.ShortTag() == "!!null" && f.lenient:
			f.values[key] = ""
		case v.ShortTag() == "!!null":
			return errorAt(p.line, `%q has no value; remove it, or write "" for an empty string`, key)
		default:
			f.values[key] = v.Value
		}
		if first != 0 && (!f.lenient || f.values[key] != before) {
			return duplicateKey(p.line, key, first)
		}
		f.lines[key] = p.line
	}
	return nil
}

// appendJSON appends a node as JSON. Numbers that only YAML has, such as 010 or 1_000, become strings.
func (f *flattener) appendJSON(b []byte, n *yaml.Node) ([]byte, error) {
	n, err := f.resolve(n)
	if err != nil {
		return nil, err
	}
	switch n.Kind {
	case yaml.SequenceNode:
		b = append(b, '[')
		for i, each := range n.Content {
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = f.appendJSON(b, each); err != nil {
				return nil, err
			}
		}
		return append(b, ']'), nil
	case yaml.MappingNode:
		pairs, err := f.pairs(n)
		if err != nil {
			return nil, err
		}
		b = append(b, '{')
		for i, p := range pairs {
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = f.appendJSON(append(appendText(b, p.key), ':'), p.value); err != nil {
				return nil, err
			}
		}
		return append(b, '}'), nil
	}
	switch tag := n.ShortTag(); {
	case tag == "!!null":
		return append(b, "null"...), nil
	case tag == "!!bool":
		return append(b, strings.ToLower(n.Value)...), nil
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)):
		return append(b, n.Value...), nil
	}
	return appendText(b, n.Value), nil
}

func appendText(b []byte, s string) []byte {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil {
		panic("datafile: " + err.Error()) // strings can always be encoded
	}
	return append(b, strings.TrimSuffix(text.String(), "\n")...)
}
