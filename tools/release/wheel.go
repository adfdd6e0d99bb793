package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

const (
	wheelTag    = "py3-none-any"
	wheelHeader = "Wheel-Version: 1.0\nGenerator: coord-release\nRoot-Is-Purelib: true\n" +
		"Tag: " + wheelTag + "\n"
)

// wheel returns the name and the content of the wheel for the project in dir.
func (r *release) wheel(dir string) (string, []byte, error) {
	version := pythonVersion(r.version)
	name := library + "-" + version
	info := name + ".dist-info/"

	files, err := readSources(dir, library, ".py", ".typed")
	if err != nil {
		return "", nil, err
	}
	if files[info+"METADATA"], err = wheelMetadata(dir, version); err != nil {
		return "", nil, err
	}
	if files[info+"licenses/LICENSE"], err = os.ReadFile(path.Join(dir, "LICENSE")); err != nil {
		return "", nil, err
	}
	files[info+"WHEEL"] = []byte(wheelHeader)

	var record []byte
	for _, file := range files.names() {
		sum := sha256.Sum256(files[file])
		digest := base64.RawURLEncoding.EncodeToString(sum[:])
		record = fmt.Appendf(record, "%s,sha256=%s,%d\n", file, digest, len(files[file]))
	}
	files[info+"RECORD"] = fmt.Appendf(record, "%sRECORD,,\n", info)

	data, err := r.zip(files)
	return name + "-" + wheelTag + ".whl", data, err
}

// pythonVersion returns a version in the form that pip accepts. A prerelease stays one.
func pythonVersion(version string) string {
	final, suffix, _ := strings.Cut(version, "-")
	switch {
	case suffix == "":
		return final
	case regexp.MustCompile(`^rc\.\d+$`).MatchString(suffix):
		return final + strings.Replace(suffix, ".", "", 1)
	}
	return final + ".dev0+" + strings.ToLower(suffix)
}

// project is the table of that name in pyproject.toml.
type project struct {
	Name, Version, Description, Readme, License string

	RequiresPython string `toml:"requires-python"`
	URLs           map[string]string
}

// readProject refuses unknown keys. Otherwise the wheel could lack a new dependency.
func readProject(dir string) (project, error) {
	text, err := os.ReadFile(path.Join(dir, "pyproject.toml"))
	if err != nil {
		return project{}, err
	}

	var file struct {
		Project     project
		BuildSystem map[string]any `toml:"build-system"`
		Tool        map[string]any
	}
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&file)
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		key := strings.Join(unknown.Errors[0].Key(), ".")
		err = fmt.Errorf("pyproject.toml has the new key %s; add it to tools/release/wheel.go", key)
	}
	return file.Project, err
}

func wheelMetadata(dir, version string) ([]byte, error) {
	p, err := readProject(dir)
	if err != nil {
		return nil, err
	}
	readme, err := os.ReadFile(path.Join(dir, p.Readme))
	if err != nil {
		return nil, err
	}

	lines := []string{
		"Metadata-Version: 2.4",
		"Name: " + p.Name,
		"Version: " + version,
		"Summary: " + p.Description,
		"License-Expression: " + p.License,
		"License-File: LICENSE",
		"Requires-Python: " + p.RequiresPython,
		"Description-Content-Type: text/markdown",
	}
	for _, label := range slices.Sorted(maps.Keys(p.URLs)) {
		lines = append(lines, "Project-URL: "+label+", "+p.URLs[label])
	}
	return fmt.Appendf(nil, "%s\n\n%s", strings.Join(lines, "\n"), readme), nil
}
