package server

import (
	"testing"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/internal/server/config"
)

// TestDevSettings: the members of coord dev say who has configured them.
func TestDevSettings(t *testing.T) {
	from := map[string]api.Setting{}
	for _, s := range (&server{Options: config.New()}).settings(Member{Name: "n2"}, 64<<20) {
		from[s.Name] = s
	}
	if got := from["name"]; got.Value != "n2" || got.From != "coord dev" {
		t.Errorf("the name: %+v", got)
	}
	if got := from["journal-size"]; got.Value != "64MiB" || got.From != "data directory" {
		t.Errorf("the size of the journal: %+v", got)
	}
	if got := from["tick"]; got.Value != "50ms" || got.From != "default" {
		t.Errorf("the tick: %+v", got)
	}
}
