package treefile

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/op"
)

// Format is the syntax of a file.
type Format string

// The formats.
const (
	JSON Format = "json"
	YAML Format = "yaml"
)

// Check returns the error that Write would return for this subtree, without writing anything.
func Check(src Source) error {
	for _, err := range exported(src) {
		if err != nil {
			return err
		}
	}
	return nil
}

// exported yields the nodes that a file has. A file is complete or isn't written: importing one with a gap could delete
// nodes, or shut out their owners.
func exported(src Source) iter.Seq2[*Node, error] {
	return func(yield func(*Node, error) bool) {
		for n, err := range src.nodes() {
			switch {
			case err != nil:
			case n.Unreadable():
				err = denied(n.Path, "no permission to read %s, so the file would be incomplete")
			case n.foreign():
				continue
			case slices.ContainsFunc(n.ACL, acltext.Masked):
				err = denied(n.Path, "the ACL of %s has the hash of a password, and reading that needs the admin permission")
			}
			if !yield(n, err) || err != nil {
				return
			}
		}
	}
}

func denied(path, format string) error {
	return &op.Error{Code: op.Denied, Path: path, Detail: fmt.Sprintf(format, path)}
}

// Write writes the subtree at root as a file, with constant memory. The error is that of w or src, or denied if the
// caller may not read everything.
//
// It doesn't use the encoder of the YAML library, which needs the whole document, and whose style may change.
func Write(w io.Writer, root string, src Source, f Format) error {
	out, empty := bufio.NewWriterSize(w, 64<<10), true
	for n, err := range exported(src) {
		if err != nil {
			return err
		}
		name, text := relative(root, n.Path), ""
		switch {
		case f == YAML:
			text = yamlNode(name, fieldsOf(n))
		case empty:
			text = "{\n" + jsonNode(name, fieldsOf(n))
		default:
			text = ",\n" + jsonNode(name, fieldsOf(n))
		}
		if _, err := out.WriteString(text); err != nil {
			return err
		}
		empty = false
	}
	if empty {
		out.WriteString("{}\n")
	} else if f != YAML {
		out.WriteString("\n}\n")
	}
	return out.Flush()
}

// field is a property of a node. Its value is nil, a string, a []string, a uint64, an op.Quota or
// PrefixQuotas.
type field struct {
	name  string
	value any
}

// fieldsOf returns the data of a node, and the settings that differ from the default.
func fieldsOf(n *Node) []field {
	fields := []field{{"data", nil}}
	if !isText(n.Data) {
		fields[0] = field{"data_base64", base64.StdEncoding.EncodeToString(n.Data)}
	} else if n.Data != nil {
		fields[0].value = string(n.Data)
	}
	if n.Stat.Kind != op.Persistent {
		fields = append(fields, field{"kind", n.Stat.Kind.String()})
	}
	if n.Stat.Kind == op.TTL {
		fields = append(fields, field{"ttl", n.Stat.TTL.String()})
	}
	if acl := n.OwnACL(); acl != nil {
		fields = append(fields, field{"acl", aclTexts(acl)})
	}
	if names := n.zooKeeperFields(); names != nil {
		fields = append(fields, field{"zookeeper", names})
	}
	if n.Quota != (op.Quota{}) {
		fields = append(fields, field{"quota", n.Quota})
	}
	if len(n.prefixQuotas) > 0 {
		fields = append(fields, field{prefixField, n.prefixQuotas})
	}
	switch {
	case !n.forRestore:
	case n.UnknownSequence:
		fields = append(fields, field{"next_sequence", unknownSequence})
	case n.NextSequence > 0:
		fields = append(fields, field{"next_sequence", n.NextSequence})
	}
	return fields
}

// zooKeeperFields returns the names of the fields that follow ZooKeeper's rules, or nil.
func (n *Node) zooKeeperFields() (names []string) {
	if n.ZooKeeperKind {
		names = append(names, "kind")
	}
	if n.ZooKeeperACL {
		names = append(names, "acl")
	}
	return names
}

// WithoutZooKeeper returns the subtree for a file without the field zookeeper.
func (src Source) WithoutZooKeeper() Source {
	return func(after string) ([]Node, bool, error) {
		page, more, err := src(after)
		for i := range page {
			page[i].ZooKeeperKind, page[i].ZooKeeperACL = false, false
		}
		return page, more, err
	}
}

func isText(data []byte) bool { return utf8.Valid(data) && bytes.IndexByte(data, 0) < 0 }

func onlyData(fields []field) bool { return len(fields) == 1 && fields[0].name == "data" }

func aclTexts(acl []op.ACL) (list []string) {
	for _, a := range acl {
		list = append(list, acltext.Format(a))
	}
	return list
}

// quotaTexts formats the name and the value of each limit that is set.
func quotaTexts(q op.Quota, format string) (list []string) {
	for i, limit := range limitsOf(&q) {
		if *limit != 0 {
			list = append(list, fmt.Sprintf(format, quotaNames[i], *limit))
		}
	}
	return list
}

func jsonNode(name string, fields []field) string {
	if onlyData(fields) {
		return "  " + jsonValue(name) + ": " + jsonValue(fields[0].value)
	}
	var lines []string
	for _, f := range fields {
		lines = append(lines, "    "+jsonValue(f.name)+": "+jsonValue(f.value))
	}
	return "  " + jsonValue(name) + ": {\n" + strings.Join(lines, ",\n") + "\n  }"
}

func jsonValue(value any) string {
	switch v := value.(type) {
	case string:
		return userfile.Quote(v)
	case uint64:
		return fmt.Sprint(v)
	case []string:
		var quoted []string
		for _, s := range v {
			quoted = append(quoted, userfile.Quote(s))
		}
		return "[" + strings.Join(quoted, ", ") + "]"
	case op.Quota:
		return "{" + strings.Join(quotaTexts(v, "%q: %d"), ", ") + "}"
	case PrefixQuotas:
		var lines []string
		for _, prefix := range v.names() {
			lines = append(lines, "      "+userfile.Quote(prefix)+": "+jsonValue(v[prefix]))
		}
		return "{\n" + strings.Join(lines, ",\n") + "\n    }"
	}
	return "null"
}

// longestKey is the maximum length of a key that YAML allows without a question mark before it.
const longestKey = 1000

func yamlNode(name string, fields []field) string {
	key := name
	if name != top {
		key = yamlString(name)
	}
	if len(key) > longestKey {
		key = "? " + key + "\n"
	}
	if onlyData(fields) {
		return key + ":" + yamlValue(fields[0].value, "  ")
	}
	text := key + ":\n"
	for _, f := range fields {
		text += "  " + f.name + ":" + yamlValue(f.value, "    ")
	}
	return text
}

// yamlValue returns what follows the colon of a key. indent begins each further line.
func yamlValue(value any, indent string) string {
	var b strings.Builder
	lines := func(head, bullet string, list []string) string {
		b.WriteString(head + "\n")
		for _, line := range list {
			if line != "" {
				b.WriteString(indent + bullet + line)
			}
			b.WriteByte('\n')
		}
		return b.String()
	}
	switch v := value.(type) {
	case string:
		switch body, ends := strings.CutSuffix(v, "\n"); {
		case !strings.Contains(v, "\n") || !fitsBlock(body):
			return " " + yamlString(v) + "\n"
		case ends:
			return lines(" |", "", strings.Split(body, "\n"))
		default:
			return lines(" |-", "", strings.Split(body, "\n"))
		}
	case uint64:
		return fmt.Sprintf(" %d\n", v)
	case []string:
		for i, s := range v {
			v[i] = yamlString(s)
		}
		return lines("", "- ", v)
	case op.Quota:
		return lines("", "", quotaTexts(v, "%s: %d"))
	case PrefixQuotas:
		var list []string
		for _, prefix := range v.names() {
			list = append(list, yamlString(prefix)+": {"+strings.Join(quotaTexts(v[prefix], "%s: %d"), ", ")+"}")
		}
		return lines("", "", list)
	}
	return " null\n"
}

// fitsBlock reports whether lines can be written as they are, and survive an editor that trims their ends.
func fitsBlock(s string) bool {
	return s != "" && s == strings.TrimSpace(s) && !strings.Contains(s, " \n") && !strings.Contains(s, "\t\n") &&
		!strings.ContainsFunc(s, func(r rune) bool { return userfile.Invisible(r) && r != '\n' && r != '\t' })
}

var (
	// plain matches text that needs no quotes. It leaves out numbers and dates, which other tools would rewrite.
	plain    = lazy.Regexp(`^[\pL/_](?:[: ]?[\pL\pN/_.@+=,-])*$`)
	keywords = []string{"null", "true", "false", "yes", "no", "on", "off", "y", "n"}
)

func yamlString(s string) string {
	switch {
	case len(s) <= longestKey && plain().MatchString(s) && !slices.Contains(keywords, strings.ToLower(s)):
		return s
	case strings.ContainsAny(s, `"\`) && !strings.ContainsFunc(s, userfile.Invisible):
		return "'" + strings.ReplaceAll(s, "'", "''") + "'"
	}
	return userfile.Quote(s)
}
