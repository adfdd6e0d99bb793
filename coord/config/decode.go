package config

import (
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/units"
)

// decoder decodes the values of an application into one type. Its errors contain keys but never values, because values
// may be secrets and errors are often logged.
type decoder struct {
	fields []field // of a struct; nil for a map, which gets all keys
	strict bool    // a key without a field is an error
}

// field is a field of the struct, or of a struct inside it.
type field struct {
	key      string
	alias    string // another name in any case; may be empty
	index    []int
	required bool
	typ      reflect.Type
}

// parser decodes a text into a value. It replaces the value, and never writes to memory that the old one refers to.
type parser func(to reflect.Value, text string) error

// newDecoder returns a decoder for the type.
func newDecoder(t reflect.Type, strict bool) (*decoder, error) {
	d := &decoder{strict: strict}
	switch {
	case t.Kind() == reflect.Map:
		return d, nil
	case t.Kind() != reflect.Struct:
		return nil, fmt.Errorf("can't bind an application to the type %s; use a struct or a map", t)
	}
	if err := d.add(t, "", nil); err != nil {
		return nil, err
	}
	if len(d.fields) == 0 {
		return nil, fmt.Errorf(`%s has no field with a tag such as config:"key"`, t)
	}
	return d, nil
}

// add adds the fields of a struct type, whose keys begin with prefix.
func (d *decoder) add(t reflect.Type, prefix string, index []int) error {
	for i := range t.NumField() {
		f := t.Field(i)
		tag, tagged := f.Tag.Lookup("config")
		at := append(slices.Clone(index), i)
		switch {
		case f.Anonymous && !tagged && f.Type.Kind() == reflect.Struct:
			if err := d.add(f.Type, prefix, at); err != nil {
				return err
			}
		case tag == "-", !f.IsExported() && !tagged:
		case !f.IsExported():
			return fmt.Errorf("the field %s.%s has a config tag, but isn't exported", t, f.Name)
		case !tagged:
			return fmt.Errorf(`the field %s.%s has no tag; add config:"key", or config:"-" to ignore it`, t, f.Name)
		default:
			if err := d.field(t, f, prefix, tag, at); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *decoder) field(t reflect.Type, f reflect.StructField, prefix, tag string, at []int) error {
	name, option, _ := strings.Cut(tag, ",")
	if name == "" || (option != "" && option != "required") {
		return fmt.Errorf(`the field %s.%s has the invalid tag config:%q; use config:"key" or config:"key,required"`, t, f.Name, tag)
	}
	key := prefix + name
	if nests(f.Type) {
		if option != "" {
			return fmt.Errorf("the field %s.%s is a struct, which can't be required; its fields can be required", t, f.Name)
		}
		return d.add(f.Type, key+".", at)
	}
	if i := slices.IndexFunc(d.fields, func(o field) bool { return o.key == key }); i >= 0 {
		return fmt.Errorf("the field %s.%s has the same key as another field: %q", t, f.Name, key)
	}
	if _, err := parserOf(f.Type, d.strict); err != nil {
		return fmt.Errorf("the field %s.%s: %w", t, f.Name, err)
	}
	d.fields = append(d.fields, field{key, "", at, option == "required", f.Type})
	return nil
}

// nests reports whether t is a struct whose fields have their own keys, and not a struct that is decoded from one text.
func nests(t reflect.Type) bool { return t.Kind() == reflect.Struct && !decodesItself(t) }

func decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(textual) || p.Implements(jsonable)
}

// decode decodes the values into a value that already has the defaults. A field without a key keeps its default.
func (d *decoder) decode(to reflect.Value, values map[string]string) error {
	ps := make(parts, len(values))
	for key, text := range values {
		ps["."+key] = text
	}
	f := filler{strict: d.strict}
	if d.fields == nil {
		return f.mapping(to, "", ps)
	}
	return f.structure(to, "", d.fields, ps)
}

// together joins errors in one line.
func together(errs []error) error {
	if len(errs) < 2 {
		return errors.Join(errs...)
	}
	return &several{errs}
}

type several struct{ errs []error }

func (e *several) Error() string {
	return strings.ReplaceAll(errors.Join(e.errs...).Error(), "\n", "; ")
}

func (e *several) Unwrap() []error { return e.errs }

var (
	textual  = reflect.TypeFor[encoding.TextUnmarshaler]()
	jsonable = reflect.TypeFor[json.Unmarshaler]()
)

// parserOf returns the parser for a type. Plain text is used for numbers, booleans, durations and strings, and for
// types that implement encoding.TextUnmarshaler. All other types are JSON.
func parserOf(t reflect.Type, strict bool) (parser, error) {
	if reflect.PointerTo(t).Implements(textual) {
		return func(to reflect.Value, text string) error {
			to.SetZero() // UnmarshalText may add to a map
			if t == reflect.TypeFor[time.Time]() {
				text = timestamp(text)
			}
			if err := to.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(text)); err != nil {
				return fmt.Errorf("isn't a valid %s", t)
			}
			return nil
		}, nil
	}
	document := filler{strict: strict}.document
	if reflect.PointerTo(t).Implements(jsonable) || (t.Kind() == reflect.Interface && t.NumMethod() == 0) {
		return func(to reflect.Value, text string) error {
			if t.Kind() == reflect.Interface || (!json.Valid([]byte(text)) && !strings.ContainsAny(text, `{["`)) {
				value, _ := json.Marshal(parts{"": text}.tree()) // a string of YAML is stored without quotes
				text = string(value)
			}
			return document(to, text)
		}, nil
	}
	switch k := t.Kind(); {
	case t == reflect.TypeFor[time.Duration]():
		return func(to reflect.Value, text string) error {
			d, err := units.Duration(text)
			to.SetInt(int64(d))
			return says(err, "isn't a duration such as 1m30s")
		}, nil
	case k == reflect.Pointer:
		return pointer(t, strict)
	case isBytes(t):
		return func(to reflect.Value, text string) error { to.SetBytes([]byte(text)); return nil }, nil
	case k == reflect.Slice, k == reflect.Array, k == reflect.Map, k == reflect.Struct:
		return document, nil
	}
	return plain(t)
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// spellings has words of YAML, in lower case, and the words that package strconv reads instead.
var spellings = map[string]string{
	"yes": "true", "on": "true", "no": "false", "off": "false", ".inf": "inf", "+.inf": "inf", "-.inf": "-inf", ".nan": "nan",
}

func respelled(text string) string { return cmp.Or(spellings[strings.ToLower(text)], text) }

// integer returns the arguments of strconv.ParseInt for an integer of YAML, such as 1_000 or 0x1f. 010 is decimal.
func integer(text string, t reflect.Type) (digits string, base, bits int) {
	if strings.ContainsAny(text, "xXoObB") {
		return text, 0, t.Bits()
	}
	return strings.ReplaceAll(text, "_", ""), 10, t.Bits()
}

// timestamp converts the other timestamps of YAML, which are in UTC, to RFC 3339.
func timestamp(text string) string {
	for _, layout := range []string{time.DateOnly, time.DateTime} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.Format(time.RFC3339Nano)
		}
	}
	return text
}

func says(err error, what string) error {
	if err == nil {
		return nil
	}
	return errors.New(what)
}

// plain returns the parser for strings, booleans and numbers.
func plain(t reflect.Type) (parser, error) {
	switch k := t.Kind(); k {
	case reflect.String:
		return func(to reflect.Value, text string) error { to.SetString(text); return nil }, nil
	case reflect.Bool:
		return func(to reflect.Value, text string) error {
			b, err := strconv.ParseBool(respelled(text))
			to.SetBool(b)
			return says(err, "is neither true nor false")
		}, nil
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return func(to reflect.Value, text string) error {
			n, err := strconv.ParseInt(integer(text, t))
			to.SetInt(n)
			return says(err, fmt.Sprintf("isn't an integer of %d bits", t.Bits()))
		}, nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return func(to reflect.Value, text string) error {
			n, err := strconv.ParseUint(integer(text, t))
			to.SetUint(n)
			return says(err, fmt.Sprintf("isn't a non-negative integer of %d bits", t.Bits()))
		}, nil
	case reflect.Float32, reflect.Float64:
		return func(to reflect.Value, text string) error {
			x, err := strconv.ParseFloat(respelled(text), t.Bits())
			to.SetFloat(x)
			return says(err, "isn't a number")
		}, nil
	}
	return nil, fmt.Errorf("the type %s isn't supported", t)
}

// pointer returns a parser that allocates a new value. If the key doesn't exist, the pointer stays nil.
func pointer(t reflect.Type, strict bool) (parser, error) {
	parse, err := parserOf(t.Elem(), strict)
	if err != nil {
		return nil, err
	}
	return func(to reflect.Value, text string) error {
		fresh := reflect.New(t.Elem())
		to.Set(fresh)
		return parse(fresh.Elem(), text)
	}, nil
}
