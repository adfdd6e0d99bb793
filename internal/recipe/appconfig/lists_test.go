package appconfig_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// TestStaleItems checks that a list replaces an earlier one, and that other numbered keys stay.
func TestStaleItems(t *testing.T) {
	withKeys := func(keys string) map[string]string {
		values := map[string]string{}
		for key := range strings.FieldsSeq(keys) {
			values[key] = "x"
		}
		return values
	}

	for _, x := range []struct{ name, earlier, later, stale string }{
		{"a shorter list", "hosts[0] hosts[1] hosts[2]", "hosts[0]", "hosts[1] hosts[2]"},
		{"items with other fields", "db[0].host db[0].port", "db[0].host", "db[0].port"},
		{"one value after a list", "hosts[0] hosts[1]", "hosts", "hosts[0] hosts[1]"},
		{"a list after one value", "hosts", "hosts[0]", "hosts"},
		{"another list", "hosts[0] hosts[1]", "ports[0]", ""},
		{"a single item", "hosts[0] hosts[1]", "hosts[1]", ""},
		{"a list after a map", "pages[404]", "pages[0]", ""},
		{"one value after a map", "pages[404]", "pages", ""},
	} {
		got, want := appconfig.StaleItems(withKeys(x.earlier), withKeys(x.later)), strings.Fields(x.stale)
		if !slices.Equal(got, want) {
			t.Errorf("%s: StaleItems(%q, %q) = %q, want %q", x.name, x.earlier, x.later, got, want)
		}
	}
}
