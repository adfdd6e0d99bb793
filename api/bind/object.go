package bind

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
)

// maxJSONDepth is how deep a body may nest. Valid requests need five levels.
const maxJSONDepth = 16

// Limits of a body, so that neither its decoded form nor the errors in it take many times as much memory.
const (
	maxFaults   = 32
	MaxFields   = 100_000       // of one object
	MaxElements = op.MaxTextOps // of one array
)

// Object is a JSON object that is being read. Each method removes one field. A null field counts as absent.
//
// encoding/json would accept "PATH" for "path", use the last of two fields with the same name, and read half a surrogate pair
// as U+FFFD. These are errors here.
type Object struct {
	at     string // its place in the body, such as "ops[2]."; "" for the body itself
	Fields map[string]json.RawMessage
	Faults *Faults
}

// NewObject returns an object without fields.
func NewObject() *Object { return &Object{Faults: new(Faults)} }

// ParseObject reads a body that must be one JSON object.
func ParseObject(body []byte) (*Object, error) {
	if err := CheckJSON(body); err != nil {
		return nil, err
	}
	o := &Object{Faults: new(Faults)}
	if !o.Open(body) {
		return nil, op.Errorf(op.BadRequest, "the body must be a JSON object")
	}
	return o, o.Faults.Err()
}

// CheckJSON reports whether text is exactly one valid JSON value.
func CheckJSON(body []byte) error {
	switch {
	case len(bytes.TrimSpace(body)) == 0:
		return op.Errorf(op.BadRequest, "the body is empty: it must be a JSON object")
	case !utf8.Valid(body):
		return op.Errorf(op.BadRequest, "the body is not valid UTF-8; bytes that are not text belong into a field that ends in _base64")
	case bytes.HasPrefix(body, []byte("\ufeff")):
		return op.Errorf(op.BadRequest, "the body begins with a byte order mark")
	}
	if depth := jsonDepth(body); depth > maxJSONDepth {
		return op.Errorf(op.BadRequest, "the body nests deeper than %d", maxJSONDepth)
	}
	if json.Valid(body) {
		return nil
	}
	err := json.Unmarshal(body, new(json.RawMessage))
	if at, ok := errors.AsType[*json.SyntaxError](err); ok {
		return op.Errorf(op.BadRequest, "the body is not JSON: %s, at byte %d", at.Error(), at.Offset)
	}
	return op.Errorf(op.BadRequest, "the body is not JSON: %s", err)
}

// jsonDepth returns how deep brackets nest, outside of strings.
func jsonDepth(body []byte) int {
	depth, most := 0, 0
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '"':
			i = closingQuote(body, i)
		case '{', '[':
			depth++
			most = max(most, depth)
		case '}', ']':
			depth--
		}
	}
	return most
}

// Open reads the fields of raw, which must be valid JSON, and reports whether it is an object. Fields points into raw.
func (o *Object) Open(raw []byte) bool {
	raw = bytes.TrimSpace(raw)
	if raw[0] != '{' {
		return false
	}
	o.Fields = make(map[string]json.RawMessage)
	o.eachField(raw, func(name string, value []byte) (isNew bool) {
		n := len(o.Fields)
		o.Fields[name] = value
		return len(o.Fields) > n
	})
	return true
}

// eachField calls add for the fields of the object raw, and records if there are too many or one isn't new.
func (o *Object) eachField(raw []byte, add func(name string, value []byte) (isNew bool)) {
	name, n := "", 0
	for part := range split(raw) {
		n++
		switch {
		case n%2 == 1:
			name, _ = jsonString(part)
		case n > 2*MaxFields:
			o.Fault(name, "is one of more than %d fields of one object", MaxFields)
			return
		case !add(name, part):
			o.Fault(name, "is given twice")
		}
	}
}

// Take removes a field and returns it; nil if it is absent or null.
func (o *Object) Take(name string) json.RawMessage {
	raw, ok := o.Fields[name]
	delete(o.Fields, name)
	if !ok || string(raw) == "null" {
		return nil
	}
	return raw
}

// Fault records what is wrong with a field.
func (o *Object) Fault(name, format string, args ...any) {
	o.Faults.Add(o.at+name, format, args...)
}

// done records the fields that are left as unknown.
func (o *Object) done() {
	if len(o.Fields) == 0 || o.Faults.full() {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(o.Fields)) {
		o.Faults.Unknown(o.at+name, "there is no such field here")
	}
}

// Finish returns what was wrong, including unknown fields; nil if nothing.
func (o *Object) Finish() error {
	o.done()
	return o.Faults.Err()
}

// Has reports whether the field is given and not null.
func (o *Object) Has(name string) bool {
	raw, ok := o.Fields[name]
	return ok && string(raw) != "null"
}

// Text reads a string.
func (o *Object) Text(name string) string {
	raw := o.Take(name)
	if raw == nil {
		return ""
	}
	s, ok := jsonString(raw)
	switch {
	case !ok && raw[0] == '"':
		o.Fault(name, "has half of a surrogate pair, which is no character")
	case !ok:
		o.Fault(name, "must be a string")
	}
	return s
}

// jsonString decodes a string literal. It refuses half a surrogate pair, which no UTF-8 text can hold.
func jsonString(raw []byte) (string, bool) {
	if raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1]), true
	}
	var s string
	err := json.Unmarshal(raw, &s)
	return s, err == nil && !halfSurrogate(raw)
}

// halfSurrogate reports whether a well-formed string literal escapes one half of a surrogate pair without the other.
func halfSurrogate(raw []byte) bool {
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			continue
		}
		r, size := escapedRune(raw[i:])
		if utf16.IsSurrogate(r) {
			low, lowSize := escapedRune(raw[i+size:])
			if utf16.DecodeRune(r, low) == utf8.RuneError {
				return true
			}
			size += lowSize
		}
		i += size - 1
	}
	return false
}

// escapedRune returns the UTF-16 unit that a \uXXXX at the start of b stands for, and how long the escape is: for
// another one 0 and 2, for none 0 and 0.
func escapedRune(b []byte) (rune, int) {
	switch {
	case len(b) < 2 || b[0] != '\\':
		return 0, 0
	case b[1] != 'u' || len(b) < 6:
		return 0, 2
	}
	v, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	if err != nil {
		return 0, 2
	}
	return rune(v), 6
}

// Require reads a string that must be there.
func (o *Object) Require(name string) string {
	if !o.Has(name) {
		o.Take(name)
		o.Fault(name, "is required")
		return ""
	}
	return o.Text(name)
}

// Flag reads true or false.
func (o *Object) Flag(name string) bool {
	switch raw := o.Take(name); string(raw) {
	case "", "false":
		return false
	case "true":
		return true
	}
	o.Fault(name, "must be true or false")
	return false
}

// Number reads a whole number from lo to hi, or returns def. A size may be a string with a unit.
func (o *Object) Number(name string, lo, hi, def int64) int64 {
	raw := o.Take(name)
	if raw == nil {
		return def
	}
	if raw[0] == '"' && units.IsSize(name) {
		text, _ := jsonString(raw)
		return parseNumber(o, name, text, lo, hi, def)
	}

	v, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil || v < lo || v > hi {
		o.Fault(name, "must be a whole number from %d to %d", lo, hi)
		return def
	}
	return v
}

// Zxid reads a zxid, which is a string.
func (o *Object) Zxid(name string) (z op.Zxid) {
	s := o.Text(name)
	if s == "" {
		return 0
	}
	if err := z.UnmarshalText([]byte(s)); err != nil {
		o.Fault(name, "must be a zxid: a decimal number, as a string")
	}
	return z
}

// Duration reads a positive duration of whole milliseconds, 0 if the field is absent.
func (o *Object) Duration(name string) time.Duration {
	if !o.Has(name) {
		o.Take(name)
		return 0
	}
	d, why := parseDuration(o.Text(name))
	if why != "" {
		o.Fault(name, "%s", why)
	}
	return d
}

// parseDuration returns why s is not a positive duration of whole milliseconds, "" if it is.
func parseDuration(s string) (time.Duration, string) {
	d, err := units.Duration(s)
	switch {
	case err != nil:
		return 0, err.Error()
	case d <= 0:
		return 0, "must be longer than nothing"
	case d%time.Millisecond != 0:
		return 0, "must be in whole milliseconds"
	}
	return d, ""
}

// Value reads bytes: text from the field called name, or any bytes from name_base64; nil if neither is there.
func (o *Object) Value(name string) []byte {
	coded := name + "_base64"
	switch text, any := o.Has(name), o.Has(coded); {
	case text && any:
		o.Fault(coded, "can't be given together with %s", o.at+name)
	case any:
		o.Take(name) // a null beside it, as generated clients send
		return o.base64(coded)
	case text:
		return []byte(o.Text(name))
	}
	o.Take(name)
	o.Take(coded)
	return nil
}

func (o *Object) base64(name string) []byte {
	b, err := base64.StdEncoding.Strict().DecodeString(o.Text(name))
	if err != nil {
		o.Fault(name, "must be standard base64 with padding")
	}
	return b
}

// List reads an array of objects and calls read for each.
func (o *Object) List(name string, read func(*Object)) {
	raw := o.Take(name)
	if raw == nil {
		return
	}
	items, ok := o.elements(name, raw)
	if !ok {
		o.Fault(name, "must be an array of objects")
		return
	}
	for i, item := range items {
		if o.Faults.full() {
			return
		}
		o.Nested(fmt.Sprintf("%s[%d]", name, i), item, read)
	}
}

// elements reads an array, and reports whether it is one. If it has too many elements, it returns none.
func (o *Object) elements(name string, raw json.RawMessage) (items []json.RawMessage, ok bool) {
	if raw[0] != '[' {
		return nil, false
	}
	for item := range split(raw) {
		if len(items) >= MaxElements {
			o.Fault(name, "has more than %d elements", MaxElements)
			return nil, true
		}
		items = append(items, item)
	}
	return items, true
}

// Nested reads the object raw, which is the value of the field name.
func (o *Object) Nested(name string, raw json.RawMessage, read func(*Object)) {
	in := &Object{at: o.at + name + ".", Faults: o.Faults}
	if !in.Open(raw) {
		o.Fault(name, "must be an object")
		return
	}
	read(in)
	in.done()
}

// Strings reads an array of strings.
func (o *Object) Strings(name string) []string {
	raw := o.Take(name)
	if raw == nil {
		return nil
	}
	items, ok := o.elements(name, raw)
	if !ok {
		o.Fault(name, "must be an array of strings")
	}
	list := make([]string, len(items))
	for i, item := range items {
		var ok bool
		list[i], ok = jsonString(item)
		if !ok || string(item) == "null" {
			o.Fault(fmt.Sprintf("%s[%d]", name, i), "must be a string")
		}
	}
	return list
}

// texts reads an object whose fields are all strings; nil if it is absent.
func (o *Object) texts(name string) map[string]string {
	return readMap(o, name, func(raw []byte) (string, bool) {
		s, ok := jsonString(raw)
		return s, ok && string(raw) != "null"
	})
}

// textsOrNull is texts for fields that may be null too.
func (o *Object) textsOrNull(name string) map[string]*string {
	return readMap(o, name, func(raw []byte) (*string, bool) {
		if string(raw) == "null" {
			return nil, true
		}
		s, ok := jsonString(raw)
		return &s, ok
	})
}

func readMap[V any](o *Object, name string, decode func(raw []byte) (V, bool)) map[string]V {
	raw := o.Take(name)
	if raw == nil {
		return nil
	}
	if raw[0] != '{' {
		o.Fault(name, "must be an object")
		return nil
	}
	in := &Object{at: o.at + name + ".", Faults: o.Faults}
	m := map[string]V{}
	in.eachField(raw, func(name string, value []byte) (isNew bool) {
		v, ok := decode(value)
		if !ok {
			in.Fault(name, "must be a string")
		}
		n := len(m)
		m[name] = v
		return len(m) > n
	})
	return m
}
