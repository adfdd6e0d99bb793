package recipecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// maxTemplate is the maximum size of a template in bytes.
const maxTemplate = 4 << 20

// readTemplate reads the template of a flag FILE:DEST.
func readTemplate(spec string) (m renderedFile, err error) {
	at := strings.LastIndexByte(spec, ':')
	if at > 2 && spec[at-2] == ':' && filepath.VolumeName(spec[at-1:]) != "" { // DEST has a drive letter
		at -= 2
	}
	if at < 1 || at == len(spec)-1 {
		return m, fmt.Errorf("%q: it is FILE:DEST", spec)
	}
	if m.source, err = userfile.Path(spec[:at]); err != nil {
		return m, err
	}
	if m.dest, err = userfile.Path(spec[at+1:]); err != nil {
		return m, err
	}
	raw, err := userfile.Read(m.source, maxTemplate)
	if err != nil {
		return m, err
	}
	text, err := userfile.Text(raw)
	if err == nil && text == "" {
		err = errors.New("it is empty")
	}
	if err != nil {
		return m, fmt.Errorf("%s: %w", m.source, err)
	}
	m.parsesJSON = strings.Contains(text, "parseJSON")
	m.template, err = template.New(filepath.Base(m.source)).Option("missingkey=error").Funcs(m.functions(nil, nil)).Parse(text)
	return m, err
}

// functions returns the functions for templates. Those for lists have the names and the order of
// arguments of consul-template. Their errors don't quote values, which may be secret.
func (m renderedFile) functions(values map[string]string, service func(name string, tags ...string) ([]discovery.Instance, error)) template.FuncMap {
	var lists map[string]map[string]string
	if m.parsesJSON {
		lists = indexedLists(values)
	}

	valueOr := func(key, other string) (string, error) {
		if lists[key] != nil {
			return listAsJSON(key, lists[key])
		}
		if v, ok := values[key]; ok {
			return v, nil
		}
		return other, nil
	}

	return template.FuncMap{
		"service": service,
		"value": func(key string) (string, error) {
			if _, ok := values[key]; !ok && lists[key] == nil {
				return "", fmt.Errorf("there is no key %q", key)
			}
			return valueOr(key, "")
		},
		"valueOr":   valueOr,
		"tree":      func(key string) []keyValue { return valuesBelow(values, key) },
		"parseJSON": parseJSON,
		"split":     splitList,
		"join":      joinList,
		"trimSpace": strings.TrimSpace,
	}
}

type keyValue struct{ Key, Value string }

// valuesBelow returns the entries of a mapping, sorted by key.
func valuesBelow(values map[string]string, mapping string) (entries []keyValue) {
	prefix := strings.TrimSuffix(mapping, ".") + "."
	for key, value := range values {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			entries = append(entries, keyValue{rest, value})
		}
	}

	slices.SortFunc(entries, func(a, b keyValue) int { return strings.Compare(a.Key, b.Key) })
	return entries
}

// indexedLists groups keys such as hosts[0] by their list, unless that has a value of its own.
func indexedLists(values map[string]string) map[string]map[string]string {
	lists := map[string]map[string]string{}
	for key, value := range values {
		if list, i, _ := appconfig.CutIndex(key); i >= 0 && appconfig.IsPlaceholder(values[list]) {
			addPart(lists, list, key[len(list):], value)
		}
	}

	maps.DeleteFunc(lists, func(_ string, parts map[string]string) bool {
		isFirst := func(rest string) bool { return strings.HasPrefix(rest, "[0]") }
		return !slices.ContainsFunc(slices.Collect(maps.Keys(parts)), isFirst) // a map such as pages[404]
	})
	return lists
}

func addPart(groups map[string]map[string]string, name, rest, value string) {
	if groups[name] == nil {
		groups[name] = map[string]string{}
	}
	groups[name][rest] = value
}

// listAsJSON returns a list as a YAML file would have stored it, so that one template fits both.
func listAsJSON(key string, parts map[string]string) (string, error) {
	list, err := assemble(key, parts)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(list)
	return string(text), err
}

// assemble builds a value from its parts, whose keys are like "", "[0]" and ".port".
func assemble(key string, parts map[string]string) (any, error) {
	if text, ok := parts[""]; ok && (len(parts) == 1 || !appconfig.IsPlaceholder(text)) {
		n, _ := strconv.ParseInt(text, 10, 64)
		if text == "true" || text == "false" || text == strconv.FormatInt(n, 10) {
			return json.RawMessage(text), nil
		}
		return text, nil
	}

	items, err := appconfig.Items(key, parts)
	if err != nil {
		return nil, err
	}
	if len(items) == 0 {
		return assembleObject(key, parts)
	}

	list := make([]any, len(items))
	for i, item := range items {
		if list[i], err = assemble(fmt.Sprintf("%s[%d]", key, i), item); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func assembleObject(key string, parts map[string]string) (_ any, err error) {
	fields := map[string]map[string]string{}
	for rest, value := range parts {
		if rest == "" {
			continue
		}
		rest = strings.TrimPrefix(rest, ".")
		name, _, _ := strings.Cut(rest, ".")
		name, _, _ = appconfig.CutIndex(name)
		addPart(fields, name, rest[len(name):], value)
	}

	object := map[string]any{}
	for name, field := range fields {
		if object[name], err = assemble(key+"."+name, field); err != nil {
			return nil, err
		}
	}
	return object, nil
}

// parseJSON parses a value. The empty text is an empty list, because a file's null is stored so.
func parseJSON(text string) (any, error) {
	if strings.TrimSpace(text) == "" {
		return []any{}, nil
	}
	if !json.Valid([]byte(text)) {
		return nil, errors.New(`the value isn't JSON such as ["a","b"]; for a,b use split ","`)
	}

	var value any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err := d.Decode(&value)
	return printable(value), err
}

// null prints nothing, is false in a condition, and has no items. nil would print "<no value>".
type null []any

func (null) String() string { return "" }

// printable prepares a JSON value for a template. Integers can then be compared, and other numbers
// keep their text, while a float64 would print a million as 1e+06.
func printable(value any) any {
	switch v := value.(type) {
	case nil:
		return null{}
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
	case []any:
		for i := range v {
			v[i] = printable(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = printable(v[key])
		}
	}
	return value
}

func splitList(separator, text string) []string {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil
	}
	return strings.Split(text, separator)
}

func joinList(separator string, list any) (string, error) {
	switch items := list.(type) {
	case []string:
		return strings.Join(items, separator), nil
	case []any:
		texts := make([]string, len(items))
		for i, item := range items {
			switch item.(type) {
			case []any, map[string]any:
				return "", errors.New("the items are lists or mappings; use range")
			}
			texts[i] = fmt.Sprint(item)
		}
		return strings.Join(texts, separator), nil
	}

	if fmt.Sprint(list) == "" { // null, or an empty value of a properties file
		return "", nil
	}
	return "", errors.New("it needs a list; use parseJSON or split first")
}
