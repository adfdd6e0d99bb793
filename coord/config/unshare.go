package config

import (
	"reflect"
	"slices"
)

// unshare replaces the maps, slices and pointers in v by copies. It leaves unexported fields, and those with the tag
// config:"-". seen has the copy of each pointer, so that cycles end.
func unshare(v reflect.Value, seen map[any]reflect.Value) {
	t := v.Type()
	copyOf := func(x reflect.Value) reflect.Value {
		c := reflect.New(x.Type()).Elem()
		c.Set(x)
		unshare(c, seen)
		return c
	}
	switch k := t.Kind(); {
	case k == reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.Tag.Get("config") != "-" && (f.IsExported() || (f.Anonymous && f.Type.Kind() == reflect.Struct)) {
				unshare(v.Field(i), seen)
			}
		}
	case v.IsZero():
	case k == reflect.Slice, k == reflect.Array:
		if k == reflect.Slice {
			v.Set(reflect.AppendSlice(reflect.MakeSlice(t, 0, v.Len()), v))
		}
		for i := range v.Len() {
			unshare(v.Index(i), seen)
		}
	case k == reflect.Map:
		m := reflect.MakeMapWithSize(t, v.Len())
		for key, value := range v.Seq2() {
			m.SetMapIndex(key, copyOf(value))
		}
		v.Set(m)
	case k == reflect.Interface:
		v.Set(copyOf(v.Elem()))
	case k == reflect.Pointer && !opaque(t.Elem()):
		old := v.Interface()
		if c, ok := seen[old]; ok {
			v.Set(c)
			return
		}
		c := renew(v)
		seen[old] = c.Addr()
		unshare(c, seen)
	}
}

// opaque reports whether t is a struct without exported fields, such as time.Location. The address of such a value may
// be its identity.
func opaque(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}
