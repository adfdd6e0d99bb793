package testenv

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// LastRelease is the version of the newest release.
const LastRelease = "0.4"

var commits = map[string]string{
	"0.1": "220fabb77605012db006b3c324d0bd2a70e0004d",
	"0.2": "0415c04ccada59d09f70d8eb98417a48e3a63a35",
	"0.3": "9807bec036d0115439af3450f52a93943f864377",
	"0.4": "72f6b1ccebb38c5128fb016212f6912b179618bb",
}

// ErrNoCommit means that a release can't be built here.
var ErrNoCommit = errors.New("git isn't installed, or this checkout doesn't have the commit of the release")

// BuildRelease builds an earlier release from the checkout in root. The path of the program must be absolute.
func BuildRelease(ctx context.Context, root, version, program string) error {
	commit, ok := commits[version]
	if !ok {
		return fmt.Errorf("add the commit of release %s to test/testenv/releases.go", version)
	}
	archive, err := exec.CommandContext(ctx, "git", "-C", root, "archive", "--format=tar", commit).Output()
	if err != nil {
		return ErrNoCommit
	}
	dir := program + "-source"
	defer os.RemoveAll(dir)
	if err := Unpack(bytes.NewReader(archive), dir); err != nil {
		return err
	}
	// Optimization would take most of a test's time.
	build := exec.CommandContext(ctx, "go", "build", "-C", dir, "-gcflags=./...=-N -l", "-buildvcs=false", "-o", program, "./cmd/coord")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("couldn't build release %s: %w\n%s", version, err, out)
	}
	return nil
}

// ReleaseFile returns a file of an earlier release, from the checkout in root.
func ReleaseFile(root, version, path string) ([]byte, error) {
	return exec.Command("git", "-C", root, "show", commits[version]+":"+path).Output()
}

// Unpack writes the files of an archive below dir.
func Unpack(r io.Reader, dir string) error {
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			return err
		}
		if err := os.WriteFile(path, content, h.FileInfo().Mode()); err != nil {
			return err
		}
	}
}
