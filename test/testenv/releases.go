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
	"runtime"
	"strings"
	"syscall"

	"github.com/coord-kv/coord/internal/base/atomicfile"
)

// LastRelease is the version of the newest release.
const LastRelease = "0.11"

var commits = map[string]string{
	"0.1":  "220fabb77605012db006b3c324d0bd2a70e0004d",
	"0.2":  "0415c04ccada59d09f70d8eb98417a48e3a63a35",
	"0.3":  "9807bec036d0115439af3450f52a93943f864377",
	"0.4":  "72f6b1ccebb38c5128fb016212f6912b179618bb",
	"0.5":  "815046306f60afac737f83229d5a234f1130fe5b",
	"0.6":  "2cabe2e94c8eb992d6d285d8129e8133b3deaa86",
	"0.7":  "9756a48d93a1c001a7a1824e19bd50b376a58e72",
	"0.8":  "428131c6701bf7cdf1c067e98a422122e3728138",
	"0.9":  "9ef1ccb27e1f5e1b99ce9683d969ff3eb3fdfdef",
	"0.10": "08c04dc7ddcfecd90307253cb839211c5e3cf051",
	"0.11": "03dc86f3bc890fe9245755a0b76d6195df9aac96",
}

// ReleaseCommit returns the hash of an earlier release, or "" if there is no such release.
func ReleaseCommit(version string) string { return commits[version] }

// ErrNoCommit means that the source of a release isn't here.
var ErrNoCommit = errors.New("git isn't installed, or this checkout doesn't have the commit of the release")

// BuildRelease builds an earlier release from the checkout in root. The path of the program must be absolute.
//
// It keeps the program in the user's cache. Go's build cache wouldn't help, because the source is in a new directory each time.
func BuildRelease(ctx context.Context, root, version, program string) error {
	commit, ok := commits[version]
	if !ok {
		return fmt.Errorf("add the commit of release %s to test/testenv/releases.go", version)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return buildCommit(ctx, root, commit, program)
	}
	kept := filepath.Join(cache, "coord-test", strings.Join([]string{commit, runtime.Version(), runtime.GOARCH}, "-"))
	if content, err := os.ReadFile(kept); err == nil {
		return writeProgram(program, content)
	}
	if err := buildCommit(ctx, root, commit, program); err != nil {
		return err
	}
	content, err := os.ReadFile(program)
	if err == nil && os.MkdirAll(filepath.Dir(kept), 0o700) == nil { // a cache that can't be written only costs time
		err = atomicfile.WriteBytes(kept, 0o600, content)
	}
	return err
}

func writeProgram(path string, content []byte) error {
	// A child that starts now would keep the file open for writing until its exec, and meanwhile nobody could run the program.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, 0o755)
}

func buildCommit(ctx context.Context, root, commit, program string) error {
	archive, err := exec.CommandContext(ctx, "git", "-C", root, "archive", "--format=tar", commit).Output()
	if err != nil {
		return ErrNoCommit
	}
	dir := program + "-source"
	defer os.RemoveAll(dir)
	if err := Unpack(bytes.NewReader(archive), dir); err != nil {
		return err
	}
	// Optimization and debug information would take most of a test's time.
	build := exec.CommandContext(ctx, "go", "build", "-C", dir, "-buildvcs=false",
		"-gcflags=./...=-N -l -dwarf=false", "-ldflags=-s", "-o", program, "./cmd/coord")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("couldn't build commit %s: %w\n%s", commit, err, out)
	}
	return nil
}

// ReleaseFile returns a file of an earlier release, from the checkout in root.
func ReleaseFile(root, version, path string) ([]byte, error) {
	if exec.Command("git", "-C", root, "cat-file", "-e", commits[version]).Run() != nil {
		return nil, ErrNoCommit
	}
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
