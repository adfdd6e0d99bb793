package bind

import (
	"fmt"
	"testing"

	"github.com/coord-kv/coord/op"
)

// TestRecipeDir: a name is a directory below the base, and a path is the directory itself.
func TestRecipeDir(t *testing.T) {
	for _, test := range []struct{ name, want string }{
		{"nightly", "/locks/nightly"}, {"/app/lock", "/app/lock"}, {"a/b", "/locks/a/b"}, {"", ""}, {"..", ""}, {"/", "/"},
	} {
		o, _ := ParseObject(fmt.Appendf(nil, `{"dir":%q,"token":"1"}`, test.name))
		got, err := o.Operation("holder").Op().(*op.Holder).Dir, o.Finish()
		if (err == nil) != (test.want != "") || (err == nil && got != test.want) {
			t.Errorf("%q became %q, %v", test.name, got, err)
		}
	}
}
