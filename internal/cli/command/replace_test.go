package command

import (
	"os"
	"path/filepath"
	"testing"
)

// TestReplaceFiles: all files are written or none; links, modes and what is there already stay.
func TestReplaceFiles(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	read := func(name string) string {
		text, err := os.ReadFile(at(name))
		if err != nil {
			return "none"
		}
		return string(text)
	}
	os.Mkdir(at("releases"), 0o700)
	os.WriteFile(at("releases/7.conf"), []byte("old"), 0o640)
	os.Symlink("releases/7.conf", at("current"))
	os.Symlink("current", at("a.conf"))
	os.Symlink("releases/8.conf", at("new"))
	if err := ReplaceFiles(map[string][]byte{at("a.conf"): []byte("1"), at("b.conf"): []byte("2"), at("new"): []byte("3")}); err != nil {
		t.Fatal(err)
	}
	if read("releases/7.conf") != "1" || read("b.conf") != "2" || read("releases/8.conf") != "3" {
		t.Errorf("%q %q %q", read("releases/7.conf"), read("b.conf"), read("releases/8.conf"))
	}
	for _, name := range []string{"a.conf", "current", "new"} {
		if _, err := os.Readlink(at(name)); err != nil {
			t.Errorf("%s is no link any more", name)
		}
	}
	for name, mode := range map[string]os.FileMode{"releases/7.conf": 0o640, "b.conf": 0o600} {
		if info, err := os.Stat(at(name)); err != nil || info.Mode().Perm() != mode {
			t.Errorf("%s: %v %v, want %v", name, info.Mode(), err, mode)
		}
	}

	os.Mkdir(at("z.conf"), 0o700) // can't be replaced by a file
	for _, bad := range []string{"z.conf", "nowhere/x"} {
		if err := ReplaceFiles(map[string][]byte{at("a.conf"): []byte("4"), at("c.conf"): []byte("5"), at(bad): nil}); err == nil {
			t.Fatalf("%s was written", bad)
		}
	}
	if read("a.conf") != "1" || read("c.conf") != "none" {
		t.Errorf("a.conf has %q and c.conf %q, although not all could be written", read("a.conf"), read("c.conf"))
	}
	if left, _ := filepath.Glob(at(".*")); len(left) > 0 {
		t.Errorf("files are left: %v", left)
	}
}

// TestRestore: if one file can't be replaced, the files before it are restored.
func TestRestore(t *testing.T) {
	dir := t.TempDir()
	old, fresh := filepath.Join(dir, "old"), filepath.Join(dir, "fresh")
	os.WriteFile(old, []byte("before"), 0o644)
	for _, name := range []string{old, fresh} {
		r, err := stage(name, []byte("after"))
		if err != nil {
			t.Fatal(err)
		}
		if err := r.commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if text, _ := os.ReadFile(name); string(text) != "after" {
			t.Fatalf("%s has %q", name, text)
		}
		if err := r.restore(); err != nil {
			t.Fatal(err)
		}
	}
	if text, _ := os.ReadFile(old); string(text) != "before" {
		t.Errorf("the file has %q", text)
	}
	if _, err := os.Stat(fresh); err == nil {
		t.Error("a file is left that wasn't there")
	}
}
