package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// This file decodes the three forms of a list: JSON, a key for each item, and items between commas.

// isList reports whether a type is a slice or an array, or points to one, and doesn't decode itself.
func isList(t reflect.Type) bool {
	t = pointee(t)
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && !isBytes(t) && !decodesItself(t)
}

// jsonList decodes a valid JSON array. Like encoding/json, it drops the items that an array can't hold.
func (f filler) jsonList(to reflect.Value, text string) error {
	var items []json.RawMessage
	_ = json.Unmarshal([]byte(text), &items)
	resize(to, len(items))
	for i := range min(len(items), to.Len()) {
		if err := f.fill(to.Index(i), strconv.Itoa(i), parts{"": string(items[i])}); err != nil {
			return err
		}
	}
	return nil
}

// indexedList decodes parts such as [0] and [1].port.
func (f filler) indexedList(to reflect.Value, key string, ps parts) error {
	items, err := appconfig.Items(strings.TrimPrefix(key, "."), ps)
	if err != nil {
		return err
	}
	resize(to, len(items))
	if len(items) > to.Len() {
		return fmt.Errorf("the list %s has %d items, which don't fit %s", quoted(key), len(items), to.Type())
	}

	f.inList = true
	for i, item := range items {
		if err := f.fill(to.Index(i), fmt.Sprintf("%s[%d]", key, i), item); err != nil {
			return err
		}
	}
	return nil
}

// resize replaces a list by one of n zero values. An array keeps its length.
func resize(list reflect.Value, n int) {
	list.SetZero()
	if list.Kind() == reflect.Slice {
		list.Set(reflect.MakeSlice(list.Type(), n, n))
	}
}

// commaList returns the parts of a list such as "a, b", or nil if the text isn't one. A text with
// quotes, several lines, or a bracket or dash first is more likely JSON or YAML with a mistake.
func commaList(t reflect.Type, text string) parts {
	text = strings.TrimSpace(text)
	if !isList(t) || !scalar(pointee(pointee(t).Elem())) || text == "" || text == "null" {
		return nil
	}
	if strings.ContainsAny(text, "\"\n") || strings.ContainsAny(text[:1], "[{'") || strings.HasPrefix(text, "- ") {
		return nil
	}

	ps := parts{}
	for i, item := range strings.Split(text, ",") {
		ps[fmt.Sprintf("[%d]", i)] = strings.TrimSpace(item)
	}
	return ps
}
