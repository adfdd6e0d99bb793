package appconfig_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
)

// rolledBack commits a value, overwrites its node, and rolls back.
func rolledBack(t *testing.T, direct string) (*appconfig.Settings, appconfig.Committed) {
	t.Helper()
	conn := recipetest.New(1).Guest()
	s := appconfig.New(conn)
	if _, err := s.Commit(t.Context(), "app", appconfig.Change{Values: map[string]*string{"a": new("good")}}); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Do(t.Context(), &op.Set{Path: "/config/app/a", Data: []byte(direct), If: op.Always}); err != nil {
		t.Fatal(err)
	}

	done, err := s.Rollback(t.Context(), "app", appconfig.Previous, appconfig.Change{})
	if err != nil || done.RolledBack != 1 {
		t.Fatalf("Rollback: %+v, %v; want the values of version 1", done.Version, err)
	}
	return s, done
}

// TestLargeDirectWrite: a value that the history can't store doesn't prevent its rollback.
func TestLargeDirectWrite(t *testing.T) {
	if _, done := rolledBack(t, strings.Repeat("\x01", appconfig.MaxBytes)); done.Number != 2 {
		t.Errorf("the rollback is version %d; want 2", done.Number)
	}
}

// TestDirectVersionIsNeverCurrent: one transaction stores a direct write and the next version, but
// a condition tells them apart.
func TestDirectVersionIsNeverCurrent(t *testing.T) {
	s, _ := rolledBack(t, "bad")
	old, err := s.At(t.Context(), "app", 2, op.ReadOptions{})
	if err != nil || old.Values["a"] != "bad" {
		t.Fatalf("version 2 has %v, %v; want the direct write", old.Values, err)
	}

	_, err = s.Commit(t.Context(), "app", appconfig.Change{If: &op.Cond{Version: op.AnyVersion, Mzxid: old.Written}})
	if !errors.Is(err, &op.Error{Code: op.BadVersion}) {
		t.Errorf("a commit that is based on version 2: %v; want bad_version", err)
	}
}
