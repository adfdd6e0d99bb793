package doctest

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goGet returns an environment in which `go get` installs this checkout as the latest release of coord. Other modules
// come from the module cache of this checkout.
func goGet(t *testing.T) []string {
	t.Helper()
	proxy := t.TempDir()
	if err := publish("../..", filepath.Join(proxy, "github.com/coord-kv/coord/@v")); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("go", "env", "GOMODCACHE", "GOPROXY", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	is := strings.Split(string(out), "\n")
	return []string{
		"GOPROXY=file://" + proxy + ",file://" + is[0] + "/cache/download," + is[1], "GOCACHE=" + is[2],
		"GOSUMDB=off", "GOPATH=", "GOMODCACHE=", // below HOME
		"GOFLAGS=-modcacherw -trimpath", // so that the test can delete that cache, and its path doesn't force a new build
	}
}

// publish writes the module in root in the format of a Go module proxy, without the modules below it.
func publish(root, dir string) error {
	const version = "v0.999.0"
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		return err
	}
	err = os.MkdirAll(dir, 0o700)
	for name, text := range map[string]string{
		"list": version + "\n", version + ".mod": string(mod), version + ".info": fmt.Sprintf(`{"Version":%q}`, version),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	file, e := os.Create(filepath.Join(dir, version+".zip"))
	if err = errors.Join(err, e); err != nil {
		return err
	}
	defer file.Close()
	archive := zip.NewWriter(file)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil || strings.HasPrefix(d.Name(), ".") {
				return fs.SkipDir
			}
		}
		if !d.Type().IsRegular() {
			return nil
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(root, path)
		w, err := archive.Create("github.com/coord-kv/coord@" + version + "/" + filepath.ToSlash(name))
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	})
	return errors.Join(err, archive.Close())
}

// checkRequired makes sure that a program with the Go client needs only modules that it links.
func checkRequired(t *testing.T, dir string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range regexp.MustCompile(`(?m)^\s+(\S+) v`).FindAllStringSubmatch(string(text), -1) {
		got = append(got, m[1])
	}
	if want := []string{"github.com/coord-kv/coord", "github.com/gorilla/websocket", "golang.org/x/sys"}; !slices.Equal(got, want) {
		t.Errorf("the program needs the modules %q, not %q:\n%s", got, want, text)
	}
}
