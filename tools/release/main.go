// Command release builds all files of a release. The same commit and Go version give the same bytes.
//
//	go run -C tools/release .                          # everything, into dist/
//	go run -C tools/release . -platforms linux/amd64   # only one platform
//
// It needs only Go and git. The version is the commit's tag, or the value of -version.
//
// Before tagging a release, set version in deploy/chart/Chart.yaml. "helm package deploy/chart" makes an archive of the chart.
//
// The gRPC resolver is a module of its own. After tagging a release, require that release in the resolver's go.mod, and tag that
// commit as coord/discovery/grpcresolver/VERSION.
//
// # Tests of a release
//
//	.ci/install                 go install and go get, from a local git URL
//	.ci/dockerfile              builds the Dockerfile with buildah, without a registry, and runs .ci/image
//	.ci/deb                     the deb with lintian, and under systemd: installation, TLS, upgrade, journal, watchdog, removal
//	.ci/image oci-archive:FILE  the image with several users and addresses, in namespaces instead of a container engine
//	go test -C tools/release    the Kubernetes manifests against their schemas
//	.ci/kubernetes              the Helm chart
//	.ci/release                 builds the release twice, compares the files, and runs .ci/deb, .ci/image and go test -C
//	                            tools/release
//	.ci/windows                 the Windows binary, under Wine
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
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

// contents maps the names of files to their data.
type contents map[string][]byte

func (c contents) names() []string { return slices.Sorted(maps.Keys(c)) }

func main() {
	log.SetFlags(0)
	version := flag.String("version", "", "version, such as v1.2.3 (default: the commit's tag, or a prerelease of 0.0.0)")
	out := flag.String("out", "dist", "output directory, relative to the repository; an earlier release in it is replaced")
	platforms := flag.String("platforms", strings.Join(allPlatforms, ","), "platforms, separated by commas")
	binary := flag.String("binary", "", "absolute path of a binary for this machine, to package without compiling; for tests")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("release: unexpected argument %q; see -help", flag.Arg(0))
	}
	if err := run(*version, *out, *binary, strings.Fields(strings.ToLower(strings.ReplaceAll(*platforms, ",", " ")))); err != nil {
		log.Fatal("release: ", err)
	}
}

func run(version, out, binary string, platforms []string) error {
	if len(platforms) == 0 || slices.ContainsFunc(platforms, func(p string) bool { return !slices.Contains(allPlatforms, p) }) {
		return fmt.Errorf("-platforms %q: choose from %s", platforms, strings.Join(allPlatforms, ","))
	}
	r, err := fromGit(version)
	if err != nil {
		return err
	}
	if r.temp, err = os.MkdirTemp("", "coord-release"); err != nil {
		return err
	}
	defer os.RemoveAll(r.temp)
	if binary != "" {
		platforms = []string{host}
	} else if binary, err = r.compile(host); err != nil {
		return err
	}
	files, err := r.build(binary, platforms)
	if err != nil {
		return err
	}
	return write(out, files)
}

// build returns the files of the release. native is the binary for this machine.
func (r *release) build(native string, platforms []string) (contents, error) {
	shared, err := r.documentation(native)
	if err != nil {
		return nil, err
	}
	files, linux := contents{}, contents{}
	for _, platform := range platforms {
		path := native
		if platform != host {
			if path, err = r.compile(platform); err != nil {
				return nil, err
			}
		}
		binary, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		system, arch, _ := strings.Cut(platform, "/")
		name, tree := fmt.Sprintf("coord_%s_%s_%s", r.version, system, arch), maps.Clone(shared)
		if system == "windows" {
			tree["bin/coord.exe"] = binary
			files[name+".zip"], err = r.zip(tree)
		} else {
			tree["bin/coord"] = binary
			files[name+".tar.gz"], err = r.tarGz(tree)
		}
		if system == "linux" {
			linux[arch] = binary
			for _, format := range []string{"deb", "rpm"} {
				data, failure := r.linuxPackage(format, arch, tree)
				files[name+"."+format], err = data, errors.Join(err, failure)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("couldn't package %s: %w", name, err)
		}
	}
	if len(linux) > 0 {
		files["coord_"+r.version+"_oci.tar"], err = r.images(linux)
	}
	return files, err
}

// write stores the files with their checksums. It removes only files that the previous checksums list.
func write(dir string, files contents) error {
	err := os.MkdirAll(dir, 0o755)
	old, _ := os.ReadFile(filepath.Join(dir, checksums))
	for _, name := range strings.Fields(string(old)) {
		if strings.HasPrefix(name, "coord_") {
			os.Remove(filepath.Join(dir, filepath.Base(name)))
		}
	}
	for _, name := range files.names() {
		files[checksums] = fmt.Appendf(files[checksums], "%x  %s\n", sha256.Sum256(files[name]), name)
	}
	for _, name := range files.names() {
		if err == nil {
			fmt.Println(filepath.Join(dir, name))
			err = os.WriteFile(filepath.Join(dir, name), files[name], 0o644)
		}
	}
	return err
}
