package appconfig

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// Latest accepts only newer and different configurations, in whatever order it gets them.
func TestLatest(t *testing.T) {
	var l Latest
	shown := func(zxid op.Zxid, number int64, value string) Config {
		return Config{Number: number, Zxid: zxid, Values: map[string]string{"a": value}}
	}
	for i, x := range []struct {
		c     Config
		taken bool
	}{
		{Config{}, true}, // no configuration yet
		{shown(5, 1, "1"), true},
		{shown(5, 1, "1"), false},
		{shown(9, 1, "1"), false}, // the same configuration at a later position
		{shown(7, 2, "2"), false}, // older than the current one
		{shown(10, 2, "2"), true},
		{shown(11, 2, "by hand"), true},
		{Config{Zxid: 12}, true},
	} {
		if l.Take(x.c) != x.taken {
			t.Errorf("%d: %+v was taken: %t", i, x.c, !x.taken)
		}
	}
	l.Forget()
	if !l.Take(shown(3, 1, "of another cluster")) || l.Take(shown(2, 1, "older")) {
		t.Errorf("after another cluster has come: %+v", l.Config)
	}
}
