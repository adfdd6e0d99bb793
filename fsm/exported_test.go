package fsm

import (
	"reflect"
	"strings"
	"testing"
)

// TestNoGenericFields keeps the build fast: see exported.go. It follows fields and the signatures of methods, as the
// compiler does, from the types through which all others are reached.
func TestNoGenericFields(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(x reflect.Type, path string)
	visit = func(x reflect.Type, path string) {
		if seen[x] {
			return
		}
		seen[x] = true
		if strings.Contains(x.Name(), "[") && strings.Contains(x.PkgPath(), "/fsm") {
			t.Errorf("%s has the generic type %s; hold it through an interface", path, x)
			return
		}
		for m := range x.Methods() {
			visit(m.Type, path+"."+m.Name)
		}
		switch x.Kind() {
		case reflect.Struct:
			for f := range x.Fields() {
				visit(f.Type, path+"."+f.Name)
			}
		case reflect.Func:
			for in := range x.Ins() {
				visit(in, path)
			}
			for out := range x.Outs() {
				visit(out, path)
			}
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(x.Elem(), path)
		}
	}
	visit(reflect.TypeFor[*Machine](), "Machine")
	if !seen[reflect.TypeFor[Session]()] || !seen[reflect.TypeFor[Access]()] || !seen[reflect.TypeFor[LockEvent]()] {
		t.Error("the test doesn't reach all exported types")
	}
}
