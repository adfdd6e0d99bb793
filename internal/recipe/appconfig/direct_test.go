package appconfig_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// TestDirectWritesTakeLittleSpace: the history gets no value that a commit overwrites, and only a few
// names. Without the names, a rollback needs a number.
func TestDirectWritesTakeLittleSpace(t *testing.T) {
	ctx, conn := t.Context(), recipetest.New(1).Guest()
	s := appconfig.New(conn)
	commit := func(value string) {
		t.Helper()
		if _, err := s.Commit(ctx, "app", appconfig.Change{Values: map[string]*string{"a": &value}}); err != nil {
			t.Fatal(err)
		}
	}
	write := func(key, value string) {
		t.Helper()
		if _, err := conn.Do(ctx, &op.Create{Path: "/config/app/" + key, Data: []byte(value), Replace: true}); err != nil {
			t.Fatal(err)
		}
	}

	commit("first")
	write("a", "secret")
	for i := range 100 {
		write(fmt.Sprint("key", i), "")
	}
	commit("second")

	res, err := conn.Read(ctx, &op.Subtree{Path: "/config/app"}, op.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range res.Nodes {
		if strings.Contains(string(n.Data), "secret") || (op.Base(n.Path) != "values" && len(n.Data) > 400) {
			t.Errorf("%s has %s", n.Path, n.Data)
		}
	}

	if _, err := s.Rollback(ctx, "app", appconfig.Previous, appconfig.Change{}); !errors.Is(err, &op.Error{Code: op.BadRequest}) {
		t.Errorf("a rollback without a number: %v; want bad_request", err)
	}
	if done, err := s.Rollback(ctx, "app", 1, appconfig.Change{}); err != nil || done.Number != 3 {
		t.Errorf("a rollback to version 1: %+v, %v; want version 3", done.Version, err)
	}
}

// TestRollbackAfterRepairByHand: a rollback without a number doesn't bring the bad value back.
func TestRollbackAfterRepairByHand(t *testing.T) {
	ctx, conn := t.Context(), recipetest.New(1).Guest()
	s := appconfig.New(conn)
	breakAndRepair := func(bad string) {
		if _, err := s.Commit(ctx, "app", appconfig.Change{Values: map[string]*string{"limit": &bad}}); err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Do(ctx, &op.Set{Path: "/config/app/limit", Data: []byte("25"), If: op.Always}); err != nil {
			t.Fatal(err)
		}
	}

	breakAndRepair("0")
	if _, err := s.Rollback(ctx, "app", appconfig.Previous, appconfig.Change{}); !errors.Is(err, &op.Error{Code: op.NoNode}) {
		t.Errorf("a rollback of the first version: %v; want no_node", err)
	}

	breakAndRepair("-1")
	for _, keys := range [][]string{nil, {"limit"}} {
		_, err := s.Rollback(ctx, "app", appconfig.Previous, appconfig.Change{Keys: keys})
		if !errors.Is(err, &op.Error{Code: op.BadRequest}) || !strings.Contains(err.Error(), "2 or 1") {
			t.Errorf("a rollback of the keys %q: %v; want bad_request with both versions", keys, err)
		}
	}
}
