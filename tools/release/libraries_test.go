package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// An installation from git has the version in the sources. test/version compares the chart's with
// the changelog.
func TestLibrariesHaveVersionOfChart(t *testing.T) {
	t.Chdir(root)
	var chart, node struct{ Version string }
	must(0, yaml.Unmarshal(must(os.ReadFile("deploy/chart/Chart.yaml")), &chart))
	must(0, json.Unmarshal(must(os.ReadFile("clients/node/package.json")), &node))

	for file, got := range map[string]string{
		"clients/node/package.json":     node.Version,
		"clients/python/pyproject.toml": must(readProject("clients/python")).Version,
	} {
		if got != chart.Version {
			t.Errorf("%s: version is %s, want %s, as in the chart", file, got, chart.Version)
		}
	}
}

func TestLibrariesGetVersionOfRelease(t *testing.T) {
	t.Chdir(root)
	for version, python := range map[string]string{
		"1.2.3":             "1.2.3",
		"1.2.3-rc.1":        "1.2.3rc1",
		"0.0.0-2030.gabc12": "0.0.0.dev0+2030.gabc12",
	} {
		files := must((&release{version: version}).libraries())
		wheel := files["coordkv-"+python+"-py3-none-any.whl"]
		archive := files["coordkv-"+version+".tgz"]
		if wheel == nil || archive == nil {
			t.Fatalf("release %s has %q, want that version, and %s for Python", version, files.names(), python)
		}

		unzipped := must(zip.NewReader(bytes.NewReader(wheel), int64(len(wheel))))
		metadata := must(fs.ReadFile(unzipped, "coordkv-"+python+".dist-info/METADATA"))
		if !bytes.Contains(metadata, []byte("\nVersion: "+python+"\n")) {
			t.Errorf("the wheel has\n%s\nwant the version %s", metadata, python)
		}

		var manifest struct{ Version string }
		must(0, json.Unmarshal(untar(gunzip(archive))["package/package.json"], &manifest))
		if manifest.Version != version {
			t.Errorf("the npm archive has the version %s, want %s", manifest.Version, version)
		}
	}
}

func TestCompiledFilesStayOut(t *testing.T) {
	t.Chdir(t.TempDir())
	must(0, os.MkdirAll("lib/__pycache__", 0o700))
	must(0, os.WriteFile("lib/__pycache__/a.pyc", nil, 0o600))
	must(0, os.WriteFile("lib/a.py", nil, 0o600))

	got := must(readSources(".", "lib", ".py")).names()
	if want := []string{"lib/a.py"}; !slices.Equal(got, want) {
		t.Errorf("readSources returned %q, want %q", got, want)
	}
}

func TestNewKeyOfProjectIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	must(0, os.WriteFile("pyproject.toml", []byte("[project]\ndependencies = ['a']\n"), 0o600))

	_, err := readProject(".")
	if err == nil || !strings.Contains(err.Error(), "project.dependencies") {
		t.Errorf("readProject returned %v, want an error that names project.dependencies", err)
	}
}
