package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
)

// library is the name of the packages for Python and Node.js.
const library = "coordkv"

// libraries returns the wheel and the npm archive. Both only hold sources. With setuptools and npm,
// a release would need those programs, and its bytes would depend on their versions.
func (r *release) libraries() (contents, error) {
	name, wheel, err := r.wheel("clients/python")
	if err != nil {
		return nil, fmt.Errorf("couldn't build the wheel: %w", err)
	}

	archive, err := r.npmArchive("clients/node")
	if err != nil {
		return nil, fmt.Errorf("couldn't build the npm archive: %w", err)
	}
	return contents{name: wheel, library + "-" + r.version + ".tgz": archive}, nil
}

// npmArchive packs the package in dir, with the version of the release.
func (r *release) npmArchive(dir string) ([]byte, error) {
	const manifest = "package.json"
	files, err := readSources(dir, "src", ".js", ".ts")
	if err != nil {
		return nil, err
	}
	for _, name := range []string{manifest, "README.md", "LICENSE", "cjs/index.cjs", "cjs/index.d.cts"} {
		if files[name], err = os.ReadFile(path.Join(dir, name)); err != nil {
			return nil, err
		}
	}

	// Editing the text keeps the order of the keys, which matters in "exports".
	version := regexp.MustCompile(`(?m)^  "version": "[^"]*"`)
	if !version.Match(files[manifest]) {
		return nil, fmt.Errorf("%s has no line that matches %#q", manifest, version)
	}
	line := fmt.Appendf(nil, `  "version": %q`, r.version)
	files[manifest] = version.ReplaceAllLiteral(files[manifest], line)
	return r.tarGz(files.below("package/"))
}

// readSources returns the files of dir/sub, with names relative to dir. The extensions keep out
// what git ignores, such as Python's compiled files.
func readSources(dir, sub string, extensions ...string) (contents, error) {
	files, err := readTree(path.Join(dir, sub))
	maps.DeleteFunc(files, func(name string, _ []byte) bool {
		return !slices.Contains(extensions, path.Ext(name))
	})
	return files.below(sub + "/"), err
}
