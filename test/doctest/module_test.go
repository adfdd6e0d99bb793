package doctest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// cloneName is the directory in which a page expects its clone of coord.
const cloneName = "coord"

// provideClone puts a link to this checkout into the page's directory. Go keeps using the caches of
// the checkout, although the page has another HOME.
func (p *page) provideClone() {
	checkout, err := filepath.Abs(root)
	if err == nil {
		err = os.Symlink(checkout, filepath.Join(p.dir, cloneName))
	}
	if err != nil {
		p.t.Fatal(err)
	}

	out, err := exec.Command("go", "env", "GOMODCACHE", "GOPROXY", "GOCACHE", "GOFLAGS").Output()
	if err != nil {
		p.t.Fatal(err)
	}
	is := strings.Split(string(out), "\n")
	p.env = append(p.env,
		"GOMODCACHE="+is[0], "GOPROXY="+is[1], "GOCACHE="+is[2], "GOSUMDB=off",
		"GOFLAGS="+is[3]+" -trimpath", // so that the path of the link doesn't force a new build
	)
}

// checkRequired makes sure that a program with the Go client needs only modules that it links.
func checkRequired(t *testing.T, dir string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range regexp.MustCompile(`(?m)^(?:require)?\s+(\S+) v`).FindAllStringSubmatch(string(text), -1) {
		got = append(got, m[1])
	}
	want := []string{"github.com/coord-kv/coord", "github.com/gorilla/websocket", "golang.org/x/sys", "golang.org/x/text"}
	if !slices.Equal(got, want) {
		t.Errorf("the program needs the modules %q, not %q:\n%s", got, want, text)
	}
}
