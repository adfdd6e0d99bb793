package main

import (
	"bytes"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/coord-kv/coord/tools/release/internal/licenses"
)

const imageBinary, imageVolume = "coord", "data/"

// imageRoot returns the files of the image, as the Dockerfile creates them.
func imageRoot(binary, licenseText []byte) contents {
	files := contents{imageBinary: binary, imageVolume: nil, "usr/" + licenses.File: licenseText}
	maps.Copy(files, files.directories())
	return files
}

// images returns an OCI archive with one multi-platform image. roots has the files for each architecture.
func (r *release) images(roots map[string]contents) ([]byte, error) {
	dockerfile, err := os.ReadFile("Dockerfile")
	if err != nil {
		return nil, err
	}
	config, err := imageConfig(string(dockerfile))
	if err != nil {
		return nil, err
	}
	const oci = "org.opencontainers.image."
	config.Labels = map[string]string{
		oci + "version": r.version, oci + "revision": r.revision, oci + "source": homepage, oci + "licenses": license, oci + "description": summary,
	}
	var index v1.ImageIndex = empty.Index
	for _, arch := range slices.Sorted(maps.Keys(roots)) {
		file := &v1.ConfigFile{OS: "linux", Architecture: arch, Created: v1.Time{Time: r.time}, Config: config, RootFS: v1.RootFS{Type: "layers"}}
		image, err := r.image(file, roots[arch])
		if err != nil {
			return nil, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Platform: file.Platform()})
	}
	names := map[string]string{oci + "ref.name": r.version, "io.containerd.image.name": "docker.io/library/coord:" + r.version}
	dir, err := layout.Write(filepath.Join(r.temp, "oci"),
		mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index, Annotations: names}))
	if err != nil {
		return nil, err
	}
	files, err := readTree(string(dir))
	if err != nil {
		return nil, err
	}
	return r.tar(files)
}

func (r *release) image(config *v1.ConfigFile, files contents) (v1.Image, error) {
	root, err := r.tarGz(files)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(root)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	image, err := mutate.ConfigFile(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON), config)
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: config.Created}})
}
