// Command release builds all files of a release. The same commit and flags give the same bytes, apart from the signature.
//
//	go run -C tools/release .                          # everything, into dist/
//	go run -C tools/release . -platforms linux/amd64   # only one platform
//	go run -C tools/release . -image registry.example.com/coord -sign cosign.key
//
// It needs git, the Go of .go-version, and mdBook (see tools/site/build); -sign needs cosign 3. The version is the commit's tag, or
// the value of -version. It uploads no file of the release.
//
// docs/operate/releases.md describes the files, and docs/internals/releasing.md has the steps of a
// release.
//
// # Tests of a release
//
//	go test -C tools/release    two builds, their licenses, SBOM, chart and signature; the Kubernetes manifests against their schemas
//	.ci/install                 go install and go get, from a local git URL
//	.ci/libraries               the wheel and the npm archive, with the first examples of their guides
//	.ci/dockerfile              builds the Dockerfile with buildah, without a registry, and runs .ci/image
//	.ci/deb                     the deb with lintian, and under systemd: installation, TLS, upgrade, journal, watchdog, removal
//	.ci/image oci-archive:FILE  the image with several users and addresses, in namespaces instead of a container engine
//	.ci/kubernetes              the Helm chart
//	.ci/release                 builds the release twice, compares the files, and tests them
//	.ci/windows                 the Windows binary, under Wine
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/tools/release/internal/licenses"
)

const (
	summary   = "Coordination service with locks, elections, discovery and configuration"
	details   = "coord keeps a small tree of nodes consistent on several machines, with Raft.\nIt serves HTTP, a Go client and the clients of ZooKeeper. This package has\nthe server, the command line and a systemd unit."
	homepage  = "https://github.com/coord-kv/coord"
	license   = "Apache-2.0"
	checksums = "SHA256SUMS"
)

var allPlatforms = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64", "windows/arm64"}

// release describes what is built.
type release struct {
	version  string // without the v
	revision string
	time     time.Time // of the commit, for all timestamps
	temp     string
}

// options has the values of the flags.
type options struct {
	version, out, binary, image, key string
	platforms                        []string
	onlyLibraries                    bool
}

func main() {
	log.SetFlags(0)
	var o options
	flag.StringVar(&o.version, "version", "", "version, such as v1.2.3 (default: the commit's tag, or a prerelease of 0.0.0)")
	flag.StringVar(&o.out, "out", "dist", "output directory, relative to the repository; an earlier release in it is replaced")
	flag.StringVar(&o.image, "image", "", "repository that will have the image, such as registry.example.com/coord (default: the chart's users name one)")
	flag.StringVar(&o.key, "sign", "", "sign "+checksums+" with this cosign `key`: a file, relative to the repository, or a URI; \""+keyless+"\" uses Sigstore's public services")
	flag.StringVar(&o.binary, "binary", "", "absolute path of a binary for this machine, of which to build only the deb; for tests")
	flag.BoolVar(&o.onlyLibraries, "libraries", false, "build only the wheel and the npm archive, which needs no mdBook and accepts any Go")
	platforms := flag.String("platforms", strings.Join(allPlatforms, ","), "platforms, separated by commas")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("release: unexpected argument %q; see -help", flag.Arg(0))
	}
	o.platforms = strings.Fields(strings.ToLower(strings.ReplaceAll(*platforms, ",", " ")))
	if err := run(o); err != nil {
		log.Fatal("release: ", err)
	}
}

// check finds mistakes before the minutes of compiling.
func (o options) check() error {
	if len(o.platforms) == 0 || slices.ContainsFunc(o.platforms, func(p string) bool { return !slices.Contains(allPlatforms, p) }) {
		return fmt.Errorf("-platforms %q: choose from %s", o.platforms, strings.Join(allPlatforms, ","))
	}
	var errs []error
	if o.binary == "" && !o.onlyLibraries {
		errs = append(errs, checkGo())
	}
	if o.image != "" {
		errs = append(errs, checkRepository(o.image))
	}
	if o.key != "" {
		errs = append(errs, checkKey(o.key))
	}
	return errors.Join(errs...)
}

func run(o options) error {
	r, err := fromGit(o.version)
	if err != nil {
		return err
	}
	if err := o.check(); err != nil {
		return err
	}
	if r.temp, err = os.MkdirTemp("", "coord-release"); err != nil {
		return err
	}
	defer os.RemoveAll(r.temp)
	files, err := r.build(o)
	if err != nil {
		return err
	}
	if err := write(o.out, files); err != nil || o.key == "" {
		return err
	}
	return r.sign(o.out, o.key)
}

// build returns the files of the release.
func (r *release) build(o options) (contents, error) {
	if o.binary != "" && !o.onlyLibraries {
		return r.onlyDeb(o.binary)
	}

	files, err := r.libraries()
	if err != nil || o.onlyLibraries {
		return files, err
	}

	site, err := r.site(false)
	if err != nil {
		return nil, err
	}
	native, err := r.compile(host)
	if err != nil {
		return nil, err
	}
	shared, err := r.documentation(native, site)
	if err != nil {
		return nil, err
	}

	roots := map[string]contents{}
	for _, platform := range o.platforms {
		path := native
		if platform != host {
			if path, err = r.compile(platform); err != nil {
				return nil, err
			}
		}
		tree := maps.Clone(shared)
		if err := r.addPlatform(files, tree, platform, path); err != nil {
			return nil, fmt.Errorf("couldn't package %s: %w", platform, err)
		}
		if arch, ok := strings.CutPrefix(platform, "linux/"); ok {
			roots[arch] = imageRoot(tree["bin/coord"], tree[licenses.File])
		}
	}
	if len(roots) > 0 {
		if files["coord_"+r.version+"_oci.tar"], err = r.images(roots); err != nil {
			return nil, err
		}
	}
	manual := "coord_" + r.version + "_manual"
	site["LICENSE"] = shared[licenseFile]
	if files[manual+".tar.gz"], err = r.tarGz(site.below(manual + "/")); err != nil {
		return nil, err
	}
	files["coord-"+r.version+".tgz"], err = r.chart(o.image) // Helm's form of a name
	return files, err
}

// onlyDeb packages a binary for this machine. Tests of the package need no other file.
func (r *release) onlyDeb(path string) (contents, error) {
	site, err := r.site(true)
	if err != nil {
		return nil, err
	}
	tree, err := r.documentation(path, site)
	if err != nil {
		return nil, err
	}

	components, err := licenses.Components(".", buildEnv(host))
	if err != nil {
		return nil, err
	}
	tree[licenses.File] = licenses.Text(components)
	if tree["bin/coord"], err = os.ReadFile(path); err != nil {
		return nil, err
	}

	deb, err := r.linuxPackage("deb", runtime.GOARCH, tree)
	return contents{r.fileName(host) + ".deb": deb}, err
}

// fileName returns the name of a platform's files, without an extension.
func (r *release) fileName(platform string) string {
	return "coord_" + r.version + "_" + strings.ReplaceAll(platform, "/", "_")
}

// addPlatform adds the binary at path and its licenses to tree, and the platform's SBOM, archive and packages to files.
func (r *release) addPlatform(files, tree contents, platform, path string) error {
	binary, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	components, err := licenses.Components(".", buildEnv(platform))
	if err != nil {
		return err
	}
	tree[licenses.File] = licenses.Text(components)
	system, arch, _ := strings.Cut(platform, "/")
	name := r.fileName(platform)
	if files[name+".spdx.json"], err = r.sbom(name, binary, components); err != nil {
		return err
	}
	if system == "windows" {
		tree["bin/coord.exe"] = binary
		files[name+".zip"], err = r.zip(tree)
		return err
	}
	tree["bin/coord"] = binary
	if system == "linux" {
		for _, format := range []string{"deb", "rpm"} {
			if files[name+"."+format], err = r.linuxPackage(format, arch, tree); err != nil {
				return err
			}
		}
	}
	files[name+".tar.gz"], err = r.tarGz(tree)
	return err
}

// write stores the files with their checksums, in place of an earlier release.
func write(dir string, files contents) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := removeRelease(dir); err != nil {
		return err
	}
	for _, name := range files.names() {
		files[checksums] = fmt.Appendf(files[checksums], "%x  %s\n", sha256.Sum256(files[name]), name)
	}
	for _, name := range files.names() {
		fmt.Println(filepath.Join(dir, name))
		if err := os.WriteFile(filepath.Join(dir, name), files[name], 0o644); err != nil {
			return err
		}
	}
	return nil
}

// removeRelease removes only the files that the checksums in dir list, and their signature.
func removeRelease(dir string) error {
	sums, err := os.ReadFile(filepath.Join(dir, checksums))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names := slices.DeleteFunc(strings.Fields(string(sums)), func(word string) bool {
		return !strings.HasPrefix(word, "coord")
	})
	for _, name := range append(names, signature) {
		if err := os.Remove(filepath.Join(dir, filepath.Base(name))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
