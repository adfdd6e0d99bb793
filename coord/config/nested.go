package config

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// This file decodes values that consist of other values. coord config set -f stores a mapping as keys with dots, and a
// list as JSON whose scalars have the types of YAML, not those of the program.

// parts are the texts of one value, by the rest of their keys: "" for the value's own key, and
// ".a.b" or "[0].a" for a key below it.
type parts map[string]string

// filler decodes parts.
type filler struct {
	strict bool // a key without a field is an error
	json   bool // the parts are the members of a JSON value
	inList bool // required has no effect
}

// composite reports whether a value of the type can be decoded from the keys below its own.
func composite(t reflect.Type) bool {
	t = pointee(t)
	p, k := reflect.PointerTo(t), t.Kind()
	return !p.Implements(textual) && (p.Implements(jsonable) || k == reflect.Map || k == reflect.Struct || k == reflect.Interface)
}

func pointee(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// fill decodes the value with this key. Its own text has precedence over the keys below it, unless
// it is a placeholder. fill never writes to memory that to refers to, because the defaults and
// earlier versions may refer to it too.
func (f filler) fill(to reflect.Value, key string, ps parts) error {
	t := to.Type()
	text, hasText := ps[""]
	below, unknown := parts{}, parts{}
	for rest, value := range ps {
		switch {
		case rest == "":
		case accepts(t, rest) && appconfig.IsPlaceholder(text):
			below[rest] = value
		default:
			unknown[rest] = value
		}
	}

	var errs []error
	var err error
	switch {
	case hasText && len(below) == 0:
		err = f.fromText(to, key, text)
	case len(below) > 0 || nests(t):
		err = f.fromKeys(to, key, below)
	}
	if err != nil {
		errs = append(errs, err)
	}
	return together(append(errs, f.unknown(key, unknown)...))
}

// accepts reports whether a value of the type can have a part with this rest of a key.
func accepts(t reflect.Type, rest string) bool {
	if rest == "" || rest[0] == '.' {
		return rest == "" || composite(t)
	}
	before, _, _ := appconfig.CutIndex(rest)
	return before == "" && isList(t)
}

// fromText decodes a value from its own key. A file's null is stored as the empty text. That stays
// invalid for a number or a boolean, so that a script's unset variable can't make a limit 0.
func (f filler) fromText(to reflect.Value, key, text string) error {
	t := to.Type()
	switch items := commaList(t, text); {
	case f.json:
	case items != nil:
		if slices.Contains(slices.Collect(maps.Values(items)), "") { // it would match every prefix
			return fmt.Errorf("the list %s has an empty item; remove the comma, or write the list as JSON", quoted(key))
		}
		return f.fromKeys(to, key, items)
	case text != "":
	case nests(t):
		return f.fromKeys(to, key, nil)
	case isList(t), isMap(t), f.isNull(t, parts{"": text}):
		to.SetZero()
		return nil
	}

	err := f.parse(to, text)
	switch {
	case err == nil:
		return nil
	case text == "":
		return fmt.Errorf("the value of %s %w: it is empty", quoted(key), err)
	}
	return fmt.Errorf("the value of %s %w", quoted(key), err)
}

// isNull reports whether a pointer has only an empty text, which isn't a value of its type. Such a
// key counts as missing, so a program that relies on required or on a default never gets nil.
func (f filler) isNull(t reflect.Type, ps parts) bool {
	text, ok := ps[""]
	isEmpty := ok && text == "" && len(ps) == 1
	return isEmpty && t.Kind() == reflect.Pointer && f.parse(reflect.New(t).Elem(), "") != nil
}

// fromKeys decodes a value from the keys below its own.
func (f filler) fromKeys(to reflect.Value, key string, ps parts) error {
	switch t := to.Type(); {
	case t.Kind() == reflect.Pointer:
		return f.fromKeys(renew(to), key, ps)
	case nests(t):
		return f.structure(to, key, innerFields(t), ps)
	case isMap(t):
		return f.mapping(to, key, ps)
	case isList(t):
		return f.indexedList(to, key, ps)
	}
	text, _ := json.Marshal(ps.tree()) // can't fail: the values are strings and valid JSON
	return f.fromText(to, key, string(text))
}

func isMap(t reflect.Type) bool { return t.Kind() == reflect.Map && !decodesItself(t) }

func quoted(key string) string { return strconv.Quote(strings.TrimPrefix(key, ".")) }

// renew makes a pointer point to a new value, which it returns. The value is a copy of the old one, if there is one.
func renew(pointer reflect.Value) reflect.Value {
	fresh := reflect.New(pointer.Type().Elem())
	if !pointer.IsNil() {
		fresh.Elem().Set(pointer.Elem())
	}
	pointer.Set(fresh)
	return fresh.Elem()
}

func (f filler) parse(to reflect.Value, text string) error {
	if f.json {
		return f.document(to, text)
	}
	parse, err := parserOf(to.Type(), f.strict)
	if err != nil {
		return fmt.Errorf("can't be decoded: %w", err)
	}
	return parse(to, text)
}

var errNoField = errors.New("there is no field for the key")

func (f filler) unknown(key string, ps parts) (errs []error) {
	if !f.strict {
		return nil
	}
	for _, rest := range slices.Sorted(maps.Keys(ps)) {
		errs = append(errs, fmt.Errorf("%w %s", errNoField, quoted(key+rest)))
	}
	return errs
}

// structure decodes the fields of a struct. A field without a key keeps its value.
func (f filler) structure(to reflect.Value, key string, fields []field, ps parts) error {
	byField, unknown := make([]parts, len(fields)), parts{}
	for rest, text := range ps {
		i, below := find(fields, rest)
		switch {
		case i < 0 && (text == "" || text == "{}") && !f.json && isSection(fields, rest):
		case i < 0 || (f.json && below != ""):
			unknown[rest] = text
		case byField[i] == nil:
			byField[i] = parts{below: text}
		default:
			byField[i][below] = text
		}
	}
	var errs []error
	for i, x := range fields {
		var err error
		required := x.required && !f.json && !f.inList
		switch at := key + "." + x.key; {
		case f.isNull(x.typ, byField[i]):
			if required {
				err = fmt.Errorf("the key %s is required, but empty", quoted(at))
			}
		case byField[i] != nil || nests(x.typ):
			err = f.fill(x.in(to), at, byField[i])
		case required:
			err = fmt.Errorf("the key %s is missing", quoted(at))
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	return together(append(errs, f.unknown(key, unknown)...))
}

// isSection reports whether some fields have keys below this one, as those of a nested struct do.
func isSection(fields []field, key string) bool {
	return slices.ContainsFunc(fields, func(x field) bool { return strings.HasPrefix(x.key, key[1:]+".") })
}

// find returns the index of the field that a key belongs to, or -1, and the rest of the key. The longest name wins.
func find(fields []field, key string) (int, string) {
	for end := len(key); end > 0; end = strings.LastIndexAny(key[:end], ".[") {
		name := key[1:end]
		i := slices.IndexFunc(fields, func(x field) bool { return x.key == name })
		if i < 0 {
			i = slices.IndexFunc(fields, func(x field) bool { return x.alias != "" && strings.EqualFold(x.alias, name) })
		}
		if i >= 0 && accepts(fields[i].typ, key[end:]) {
			return i, key[end:]
		}
	}
	return -1, ""
}

// innerFields returns the fields of a struct in a map, a list or a pointer. They need no config tag, because their names
// in JSON work too.
func innerFields(t reflect.Type) (fields []field) {
	for _, x := range reflect.VisibleFields(t) {
		name, option, _ := strings.Cut(x.Tag.Get("config"), ",")
		alias, _, _ := strings.Cut(x.Tag.Get("json"), ",")
		promotes := x.Anonymous && name == "" && alias == "" && nests(pointee(x.Type))
		if promotes || !settable(t, x.Index) || name == "-" || (name == "" && alias == "-") {
			continue
		}
		if alias == "" || alias == "-" {
			alias = x.Name
		}
		fields = append(fields, field{cmp.Or(name, alias), alias, x.Index, option == "required", x.Type})
	}
	return fields
}

// settable reports whether the field is exported, and so is every embedded pointer on the way to it.
func settable(t reflect.Type, index []int) bool {
	for n := range index {
		x := t.FieldByIndex(index[:n+1])
		if !x.IsExported() && (n == len(index)-1 || x.Type.Kind() == reflect.Pointer) {
			return false
		}
	}
	return true
}

// in returns the field of a struct.
func (x field) in(v reflect.Value) reflect.Value {
	for _, i := range x.index {
		if v.Kind() == reflect.Pointer {
			v = renew(v)
		}
		v = v.Field(i)
	}
	return v
}

// mapping decodes a map, which replaces the old one.
func (f filler) mapping(to reflect.Value, key string, ps parts) error {
	t := to.Type()
	entries, unknown := f.entries(ps, t.Elem())
	to.Set(reflect.MakeMapWithSize(t, len(entries)))
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if f.isNull(t.Elem(), entries[name]) {
			continue
		}
		k, v := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		if err := (filler{}).parse(k, name[1:]); err != nil {
			errs = append(errs, fmt.Errorf("the last part of the key %s %w", quoted(key+name), err))
		} else if err := f.fill(v, key+name, entries[name]); err != nil {
			errs = append(errs, err)
		} else {
			to.SetMapIndex(k, v)
		}
	}
	return together(append(errs, f.unknown(key, unknown)...))
}

// entries groups the parts of a map by the names of its entries. A name may contain dots, such as example.com, if the
// type of the elements shows where it ends.
func (f filler) entries(ps parts, elem reflect.Type) (entries map[string]parts, unknown parts) {
	entries, unknown = map[string]parts{}, parts{}
	isStruct := nests(pointee(elem))
	var fields []field
	if isStruct {
		fields = innerFields(pointee(elem))
	}
	for key, text := range ps {
		end := nextDot(key, 0)
		own, hasOwn := ps[key[:end]]
		isText := hasOwn && own == "" && !isMap(pointee(elem)) // for any, log= stays beside log.level
		taken := isText || !appconfig.IsPlaceholder(own)
		switch {
		case !f.json && isList(elem):
			list, _, _ := appconfig.CutIndex(key)
			end = len(list)
		case f.json || !composite(elem) || (taken && !isStruct):
			end = len(key)
		case isStruct && (end < len(key) || text != ""): // an empty key with a dot may be an unknown field
			for ; end < len(key); end = nextDot(key, end) {
				if i, _ := find(fields, key[end:]); i >= 0 {
					break
				}
			}
			if end == len(key) && !strings.HasPrefix(text, "{") {
				unknown[key] = text
				continue
			}
		}
		if entries[key[:end]] == nil {
			entries[key[:end]] = parts{}
		}
		entries[key[:end]][key[end:]] = text
	}
	return entries, unknown
}

// nextDot returns the index of the first dot after the index i, or the length of the key.
func nextDot(key string, i int) int {
	name, _, _ := strings.Cut(key[i+1:], ".")
	return i + 1 + len(name)
}

// tree returns the parts as a value for encoding/json. A text that is a number, a boolean, a list or an object in JSON
// becomes that, because the keys don't store the types of YAML.
func (ps parts) tree() any {
	if text, ok := ps[""]; ok && len(ps) == 1 {
		if json.Valid([]byte(text)) && text == strings.TrimSpace(text) && text[0] != '"' && text != "null" {
			return json.RawMessage(text)
		}
		return text
	}

	delete(ps, "") // a placeholder
	object := map[string]any{}
	entries, _ := filler{}.entries(ps, reflect.TypeFor[any]())
	for name, below := range entries {
		object[name[1:]] = below.tree()
	}
	return object
}

// document decodes a JSON value. If encoding/json can't, it decodes each part like the text of a key.
func (f filler) document(to reflect.Value, text string) error {
	t := to.Type()
	fresh := reflect.New(t)
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(fresh.Interface())
	if !json.Valid([]byte(text)) {
		return notJSON(t, cmp.Or(err, errors.New("unexpected data after the value")))
	}
	if err == nil {
		to.Set(fresh.Elem())
		return nil
	}
	to.SetZero()
	text, f.json = strings.TrimSpace(text), true
	switch k := t.Kind(); {
	case k == reflect.Pointer:
		return f.document(renew(to), text)
	case text[0] != '[' && text[0] != '{' && scalar(t):
		_ = json.Unmarshal([]byte(text), &text) // numbers and booleans stay as they are written
		return filler{}.parse(to, text)
	case decodesItself(t):
	case text[0] == '[' && (k == reflect.Slice || k == reflect.Array):
		return within(t, f.jsonList(to, text))
	case text[0] == '{' && (k == reflect.Map || k == reflect.Struct):
		var members map[string]json.RawMessage
		_ = json.Unmarshal([]byte(text), &members) // the text is a valid object
		ps := parts{}
		for name, member := range members {
			ps["."+name] = string(member)
		}
		return within(t, f.fromKeys(to, "", ps))
	}
	return notJSON(t, err)
}

// scalar reports whether the text of a key with this type is plain text, and not JSON.
func scalar(t reflect.Type) bool {
	k := t.Kind()
	return !composite(t) && (reflect.PointerTo(t).Implements(textual) || isBytes(t) || (k != reflect.Slice && k != reflect.Array))
}

func within(t reflect.Type, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("isn't a valid %s: %w", t, err)
}

// notJSON describes an error of the JSON decoder without quoting the document.
func notJSON(t reflect.Type, err error) error {
	if at, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("isn't valid JSON for %s, at byte %d", t, at.Offset)
	}
	return fmt.Errorf("isn't valid JSON for %s", t)
}
