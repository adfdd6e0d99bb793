package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/blakesmith/ar"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	spdxjson "github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdxlib"
	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/tools/release/internal/licenses"
)

const (
	root = "../.."
	// The platform of docs/operate/releases.md.
	flags = "-platforms linux/amd64 -version v0.6.0 -image registry.example.com/coord"
	base  = "coord_0.6.0_linux_amd64"
)

func pinnedGo() string {
	return strings.TrimSpace(string(must(os.ReadFile(root + "/.go-version"))))
}

// sh runs a script in dir, and returns all its output.
func sh(t *testing.T, dir, script string, env ...string) string {
	t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func need(t *testing.T, programs ...string) {
	t.Helper()
	if !slices.ContainsFunc(programs, installed) {
		t.Skipf("this needs %s; .ci/run modules installs it", strings.Join(programs, " or "))
	}
}

func installed(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

func gunzip(data []byte) io.Reader { return must(gzip.NewReader(bytes.NewReader(data))) }

func untar(r io.Reader) contents {
	files := contents{}
	for archive := tar.NewReader(r); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		files[strings.TrimPrefix(must(header, err).Name, "./")] = must(io.ReadAll(archive))
	}
}

// offline returns the variables that make cosign use a proxy, which fails the test.
func offline(t *testing.T) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a request went to %s, want no use of the network", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	return []string{"HTTPS_PROXY=" + proxy.URL, "HTTP_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy=", "COSIGN_PASSWORD=throwaway"}
}

// TestRelease builds a real release of this checkout. Its subtests share that build.
func TestRelease(t *testing.T) {
	if testing.Short() || runtime.GOOS != "linux" {
		t.Skip("this builds two releases, with the programs of Linux")
	}
	need(t, "mdbook", "micromamba")
	temp := t.TempDir()
	tool := filepath.Join(temp, "release")
	dist := filepath.Join(temp, "dist")
	t.Setenv("GOTOOLCHAIN", "go"+pinnedGo())
	sh(t, ".", "go build -o "+tool)
	sh(t, ".", tool+" "+flags+" -out "+dist)
	files := must(readTree(dist))
	archive := untar(gunzip(files[base+".tar.gz"]))

	// The second build is signed if possible. The first has downloaded all that it needs.
	second := filepath.Join(temp, "second")
	t.Run("two builds are equal", func(t *testing.T) {
		command := tool + " " + flags + " -out " + second
		if installed("cosign") {
			sh(t, temp, "cosign generate-key-pair", offline(t)...)
			command += " -sign " + filepath.Join(temp, "cosign.key")
		}
		buildInCopy(t, command)
		again := must(readTree(second))
		delete(again, signature)
		if !maps.EqualFunc(files, again, bytes.Equal) {
			t.Errorf("the first build has\n%s\nand the second\n%s", files[checksums], again[checksums])
		}
		if got := strings.Count(sh(t, dist, "sha256sum --check "+checksums), ": OK"); got != len(files)-1 {
			t.Errorf("%s lists %d files, want all others of %q", checksums, got, files.names())
		}
	})
	t.Run("verify", func(t *testing.T) {
		need(t, "cosign")
		download := t.TempDir()
		sh(t, second, "cp ../cosign.pub SHA256SUMS* "+base+".tar.gz "+download)
		followManual(t, download)
	})
	t.Run("licenses", func(t *testing.T) { testLicenses(t, files, archive) })
	t.Run("SBOM", func(t *testing.T) { testSBOM(t, files[base+".spdx.json"], archive["bin/coord"]) })
	t.Run("site", func(t *testing.T) {
		site := untar(gunzip(files["coord_0.6.0_manual.tar.gz"]))
		page := site["coord_0.6.0_manual/operate/releases.html"]
		if !bytes.Contains(page, []byte(signature)) {
			t.Errorf("the site lacks the page of docs/operate/releases.md; it has %q", site.names())
		}
		if !bytes.Equal(archive[manualDir+"operate/releases.html"], page) || !bytes.Equal(debFiles(files)["usr/"+manualDir+"operate/releases.html"], page) {
			t.Errorf("the archive or the deb lacks the site in %s", manualDir)
		}
	})
	t.Run("chart", func(t *testing.T) {
		need(t, "helm")
		if out := sh(t, dist, "helm lint --strict coord-0.6.0.tgz; helm template coord coord-0.6.0.tgz"); !strings.Contains(out, `image: "registry.example.com/coord:0.6.0"`) {
			t.Errorf("the chart doesn't use the image of the release:\n%s", out)
		}
	})
}

// buildInCopy runs a command in a copy of the checkout, with another umask and time zone.
func buildInCopy(t *testing.T, command string) {
	dir := t.TempDir()
	sh(t, root, "umask 077; git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x --no-same-permissions -C "+dir)
	git := strings.TrimSpace(sh(t, root, "git rev-parse --absolute-git-dir"))
	sh(t, dir, "umask 077; "+command, append(offline(t), "TZ=Asia/Tokyo", "GIT_DIR="+git, "GIT_WORK_TREE="+dir, "GIT_OPTIONAL_LOCKS=0")...)
}

// tampering changes the archive, and then hides that in a new list. The checksum finds the first, and the signature the second.
const tampering = "```console" + `
$ echo >> coord_0.6.0_linux_amd64.tar.gz
$ sha256sum --check --ignore-missing SHA256SUMS; echo "exit code $?"
coord_0.6.0_linux_amd64.tar.gz: FAILED
…
exit code 1
$ sha256sum coord_0.6.0_linux_amd64.tar.gz > SHA256SUMS
$ cosign verify-blob --key cosign.pub --private-infrastructure --bundle SHA256SUMS.sigstore.json SHA256SUMS; echo "exit code $?"
Error: failed to verify signature: …
…
exit code 1
` + "```"

// followManual runs the commands of docs/operate/releases.md that verify a release. Then it changes
// a file, and sees it refused.
func followManual(t *testing.T, dir string) {
	_, page, _ := strings.Cut(string(must(os.ReadFile(root+"/docs/operate/releases.md"))), "\n## Download and verify a release\n")
	page, _, _ = strings.Cut(page, "\n## ")
	page += tampering
	var all string
	for _, block := range regexp.MustCompile("(?s)```console[^\n]*(\n.*?)\n```").FindAllStringSubmatch(page, -1) {
		for _, step := range strings.Split(block[1], "\n$ ")[1:] {
			command, want, _ := strings.Cut(step, "\n")
			got := strings.TrimSpace(sh(t, dir, "set +e; "+command, offline(t)...))
			if strings.HasPrefix(command, "cosign ") { // its releases differ in the warnings that come first
				want = "…" + want
			}
			if !regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "$").MatchString(got) {
				t.Errorf("%s printed\n%s\nbut the page shows\n%s", command, got, want)
			}
			all += got
		}
	}
	for _, want := range []string{": OK", "Verified OK", ": FAILED", "failed to verify signature"} {
		if !strings.Contains(all, want) {
			t.Errorf("no command of the page printed %q", want)
		}
	}
}

func debFiles(files contents) contents {
	deb := ar.NewReader(bytes.NewReader(files[base+".deb"]))
	for must(deb.Next()).Name != "data.tar.gz" {
	}
	return untar(must(gzip.NewReader(deb)))
}

func imageFiles(t *testing.T, files contents) contents {
	dir := t.TempDir()
	for name, data := range untar(bytes.NewReader(files["coord_0.6.0_oci.tar"])) {
		must(0, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must(0, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	outer := must(layout.ImageIndexFromPath(dir))
	platforms := must(outer.ImageIndex(must(outer.IndexManifest()).Manifests[0].Digest))
	layers := mutate.Extract(must(platforms.Image(must(platforms.IndexManifest()).Manifests[0].Digest)))
	defer layers.Close()
	return untar(layers)
}

func testLicenses(t *testing.T, files, archive contents) {
	text := archive[licenses.File]
	want := []string{
		"\nGo " + pinnedGo() + "\n", "\npreact 11.", "Jason Miller", "\nhtm 3.", "\ndiff 10.", "Gorilla WebSocket Authors", "Mozilla Public License",
		"--- NOTICE\n\nPrometheus instrumentation library", "--- internal/github.com/golang/gddo/LICENSE",
	}
	for _, module := range must(buildinfo.Read(bytes.NewReader(archive["bin/coord"]))).Deps {
		want = append(want, "\n"+module.Path+" "+module.Version+"\n")
	}
	for _, part := range want {
		if !bytes.Contains(text, []byte(part)) {
			t.Errorf("%s lacks %q", licenses.File, part)
		}
	}
	// The header of an rpm has the checksum of each file.
	if !bytes.Contains(files[base+".rpm"], fmt.Appendf(nil, "%x", sha256.Sum256(text))) {
		t.Error("the rpm lacks the licenses of the archive")
	}
	prefix := t.TempDir()
	sh(t, ".", "go run ./cmd/licenses "+root+" "+prefix+"/usr", "CGO_ENABLED=0")
	for name, tree := range map[string]contents{"deb": debFiles(files), "image": imageFiles(t, files), "Dockerfile's command": must(readTree(prefix))} {
		if !bytes.Equal(tree["usr/"+licenses.File], text) {
			t.Errorf("the %s lacks the licenses of the archive", name)
		}
	}
}

func testSBOM(t *testing.T, sbom, binary []byte) {
	doc := must(spdxjson.Read(bytes.NewReader(sbom)))
	if err := spdxlib.ValidateDocument(doc); err != nil {
		t.Error(err)
	}
	if got, want := doc.Packages[0].PackageChecksums[0].Value, fmt.Sprintf("%x", sha256.Sum256(binary)); got != want {
		t.Errorf("the SBOM has the checksum %s, want that of the binary, %s", got, want)
	}
	var urls []string
	licenseOf := map[string]string{}
	for _, p := range doc.Packages {
		licenseOf[p.PackageName] = p.PackageLicenseDeclared
		if url := p.PackageExternalReferences[0].Locator; !strings.HasPrefix(url, "pkg:npm/") {
			urls = append(urls, url)
		}
	}
	want := []string{"pkg:golang/github.com/coord-kv/coord@v0.6.0", "pkg:golang/stdlib@" + pinnedGo()}
	for _, module := range must(buildinfo.Read(bytes.NewReader(binary))).Deps {
		want = append(want, "pkg:golang/"+module.Path+"@"+strings.ReplaceAll(module.Version, "+", "%2B"))
	}
	if !slices.Equal(urls, want) {
		t.Errorf("the SBOM lists\n%q\nbut the binary has\n%q", urls, want)
	}
	for name, want := range map[string]string{
		"github.com/coord-kv/coord": "Apache-2.0", "stdlib": "BSD-3-Clause", "preact": "MIT", "htm": "Apache-2.0", "diff": "BSD-3-Clause",
		"github.com/hashicorp/go-uuid": "MPL-2.0", "github.com/prometheus/client_golang": "Apache-2.0 AND BSD-3-Clause",
	} {
		if licenseOf[name] != want {
			t.Errorf("the license of %s is %q, want %q", name, licenseOf[name], want)
		}
	}
}

// TestGoVersion: the Dockerfile and the workflows follow .go-version, and no module makes its users download that version.
func TestGoVersion(t *testing.T) {
	dockerfile := string(must(os.ReadFile(root + "/Dockerfile")))
	if want := "FROM golang:" + pinnedGo() + " "; !strings.Contains(dockerfile, want) {
		t.Errorf("the Dockerfile lacks %q", want)
	}
	setups := 0
	for name, file := range must(readTree(root + "/.github")) {
		n := bytes.Count(file, []byte("actions/setup-go@"))
		if n != bytes.Count(file, []byte("go-version-file: .go-version")) {
			t.Errorf(".github/%s: give each setup-go the line go-version-file: .go-version", name)
		}
		setups += n
	}
	if setups == 0 {
		t.Error("no file in .github uses setup-go, so this test doesn't see which Go the workflows use")
	}
	for file := range strings.FieldsSeq(sh(t, root, "git ls-files go.mod '*/go.mod'")) {
		if bytes.Contains(must(os.ReadFile(filepath.Join(root, file))), []byte("\ntoolchain ")) {
			t.Errorf("%s has a toolchain line; only .go-version pins Go", file)
		}
	}
	if !regexp.MustCompile(`\ngo 1\.\d+\.0\n`).Match(must(os.ReadFile(root + "/go.mod"))) {
		t.Error("go.mod requires a patch release of Go; users of an earlier one would have to download it")
	}
}

func TestChartValues(t *testing.T) {
	t.Chdir(root)
	for repository, image := range map[string]string{"": "", "localhost:5000/team/coord": "localhost:5000/team/coord:1.2.3-rc.1"} {
		files := untar(gunzip(must((&release{version: "1.2.3-rc.1"}).chart(repository))))
		var got, source map[string]any
		must(0, yaml.Unmarshal(files["coord/Chart.yaml"], &got))
		if got["version"] != "1.2.3-rc.1" || got["appVersion"] != "1.2.3-rc.1" {
			t.Errorf("Chart.yaml is %v, want the version of the release twice", got)
		}
		clear(got)
		must(0, yaml.Unmarshal(files["coord/values.yaml"], &got))
		must(0, yaml.Unmarshal(must(os.ReadFile("deploy/chart/values.yaml")), &source))
		source["image"] = image
		if fmt.Sprint(got) != fmt.Sprint(source) {
			t.Errorf("with -image %q, the values are\n%v\nwant\n%v", repository, got, source)
		}
	}
}

func TestMistakesAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	must(0, os.WriteFile(".go-version", []byte("1.2.3\n"), 0o600))
	for want, o := range map[string]options{
		"set GOTOOLCHAIN=go1.2.3":            {},
		`-image "example.com/coord:1.0"`:     {binary: "coord", image: "example.com/coord:1.0"},
		`-image "https://example.com/coord"`: {binary: "coord", image: "https://example.com/coord"},
		`-image "example.com/Coord"`:         {binary: "coord", image: "example.com/Coord"},
		`-image "example.com/coord/"`:        {binary: "coord", image: "example.com/coord/"},
		`-image "coord:1.0"`:                 {binary: "coord", image: "coord:1.0"},
		"-sign: ":                            {binary: "coord", key: "missing.key"},
	} {
		o.platforms = allPlatforms
		if err := o.check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("check of %+v returned %v, want an error with %q", o, err, want)
		}
	}
	unknown := licenses.Component{Name: "example.com/m", Texts: contents{"LICENSE": []byte("All rights reserved.")}}
	if got, err := licenseExpression(unknown); err == nil {
		t.Errorf("an unknown license gave %q, want an error", got)
	}
}

// TestWriteReplacesRelease: no file or signature of an earlier release stays, and other files do.
func TestWriteReplacesRelease(t *testing.T) {
	dir := t.TempDir()
	must(0, write(dir, contents{"coord_1_oci.tar": nil, "coord-1.tgz": nil, "coordkv-1.tgz": nil}))
	for _, name := range []string{signature, "coord_notes.txt"} {
		must(0, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	must(0, write(dir, contents{"coord-2.tgz": nil}))
	if got, want := must(readTree(dir)).names(), []string{checksums, "coord-2.tgz", "coord_notes.txt"}; !slices.Equal(got, want) {
		t.Errorf("the directory has %q, want %q", got, want)
	}
}
