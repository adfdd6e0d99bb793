package main

import (
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"
)

const host = runtime.GOOS + "/" + runtime.GOARCH

// dirty ends the revision of a checkout with uncommitted changes.
const dirty = "+dirty"

// output runs a program with additional variables, and returns its output without the final newline.
func output(env []string, args ...string) (string, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// fromGit changes to the root of the repository, and describes its current commit.
func fromGit(version string) (*release, error) {
	var err error
	git := func(args ...string) (firstLine string) {
		if err == nil {
			firstLine, err = output(nil, append([]string{"git"}, args...)...)
		}
		return strings.Split(firstLine, "\n")[0]
	}
	root, commit := git("rev-parse", "--show-toplevel"), git("rev-parse", "HEAD")
	date, changed := git("log", "-1", "--no-show-signature", "--format=%cI"), git("status", "--porcelain")
	tag := git("-c", "versionsort.suffix=-", "tag", "--points-at=HEAD", "--sort=-version:refname", "--list", "v[0-9]*")
	if err != nil {
		return nil, err
	}
	at, err := time.Parse(time.RFC3339, date)
	r := &release{revision: commit[:12], time: at.UTC()}
	r.version = strings.TrimPrefix(cmp.Or(version, tag, "0.0.0-"+r.time.Format("20060102150405")+".g"+r.revision), "v")
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.]+)?$`).MatchString(r.version) {
		return nil, fmt.Errorf("version %q: use the form v1.2.3 or v1.2.3-rc.1", r.version)
	}
	if changed != "" {
		r.revision += dirty
		log.Print("there are uncommitted changes: the revision is ", r.revision)
	}
	return r, errors.Join(err, os.Chdir(root))
}

// checkGo refuses any Go but that of .go-version. Choosing the compiler here wouldn't be enough, because this program's own Go
// compresses the files. A toolchain line in go.mod would make everyone who builds coord download that version.
func checkGo() error {
	text, err := os.ReadFile(".go-version")
	if err != nil {
		return err
	}
	pinned := "go" + strings.TrimSpace(string(text))
	if runtime.Version() != pinned {
		return fmt.Errorf("this is %s, but .go-version pins releases to %s; set GOTOOLCHAIN=%[2]s", runtime.Version(), pinned)
	}
	return os.Setenv("GOTOOLCHAIN", pinned)
}

// buildEnv selects the platform, and overrides the user's settings that would change the binary.
func buildEnv(platform string) []string {
	system, arch, _ := strings.Cut(platform, "/")
	return []string{
		"GOOS=" + system, "GOARCH=" + arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=", "GOFIPS140=off",
		"GOWORK=off",
		// The linker drops the debug information, so the compiler needn't spend time on it.
		"GOFLAGS=-trimpath -buildvcs=false -gcflags=all=-dwarf=false",
	}
}

// compile builds a static binary and returns its path.
func (r *release) compile(platform string) (string, error) {
	log.Print("compiling ", platform)
	path := filepath.Join(r.temp, strings.ReplaceAll(platform, "/", "-")+".exe")
	ldflags := "-ldflags=-s -w -X main.version=v" + r.version + " -X main.revision=" + r.revision
	_, err := output(buildEnv(platform), "go", "build", "-o", path, ldflags, "./cmd/coord")
	return path, err
}

// documentation returns manual pages, the site, completions and the license, with their names below
// a prefix such as /usr.
func (r *release) documentation(binary string, site contents) (contents, error) {
	man := filepath.Join(r.temp, "man")
	if _, err := output([]string{fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix()), "TZ=UTC"}, binary, "docs", "man", man); err != nil {
		return nil, err
	}
	pages, err := readTree(man)
	if err != nil {
		return nil, err
	}
	files := site.below(manualDir)
	for name, page := range pages {
		files["share/man/man1/"+name+".gz"] = compress(page, gzip.BestCompression)
	}
	for shell, name := range map[string]string{
		"bash": "bash-completion/completions/coord", "zsh": "zsh/site-functions/_coord",
		"fish": "fish/vendor_completions.d/coord.fish", "powershell": "coord/completion.ps1",
	} {
		script, err := output(nil, binary, "completion", shell)
		if err != nil {
			return nil, err
		}
		files["share/"+name] = []byte(script + "\n")
	}
	files[licenseFile], err = os.ReadFile("LICENSE")
	return files, err
}
