package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

// linuxPackage returns a deb or an rpm, with tree below /usr and the service of deploy/linux.
func (r *release) linuxPackage(format, arch string, tree contents) ([]byte, error) {
	const from = "deploy/linux/"
	info := &nfpm.Info{
		Name: "coord", Version: r.version, Arch: arch, Platform: "linux", MTime: r.time, Section: "database", Priority: "optional",
		Description: summary, Homepage: homepage, License: license, Maintainer: "The coord maintainers <" + homepage + ">",
	}
	info.Scripts = nfpm.Scripts{
		PreInstall: from + "preinstall", PostInstall: from + "postinstall", PreRemove: from + "preremove", PostRemove: from + "postremove",
	}
	var packager nfpm.Packager = deb.Default
	places := strings.NewReplacer("/usr/lib/", "/lib/", "zsh/site-functions", "zsh/vendor-completions")
	info.Deb.Predepends = []string{"passwd"}
	if format == "rpm" {
		packager, places = rpm.DefaultRPM, strings.NewReplacer()
		info.Depends, info.RPM.BuildHost = []string{"/usr/sbin/useradd"}, "localhost"
	}
	add := func(kind, source, name, owner, group string, mode int64) {
		info.Contents = append(info.Contents, &files.Content{
			Type: kind, Source: source, Destination: places.Replace(name),
			FileInfo: &files.ContentFileInfo{Owner: owner, Group: group, Mode: fs.FileMode(mode), MTime: r.time},
		})
	}
	add(files.TypeFile, from+"coord.service", "/usr/lib/systemd/system/coord.service", "root", "root", 0o644)
	add(files.TypeConfigNoReplace, from+"coord.yaml", "/etc/coord.yaml", "root", "coord", 0o640)
	add(files.TypeDir, "", "/var/backups/coord", "coord", "coord", 0o700)
	for i, name := range tree.names() {
		source := filepath.Join(r.temp, fmt.Sprint("file", i)) // nfpm reads only from disk
		if err := os.WriteFile(source, tree[name], 0o600); err != nil {
			return nil, err
		}
		add(files.TypeFile, source, "/usr/"+name, "root", "root", modeOf(name))
	}
	var b bytes.Buffer
	err := packager.Package(nfpm.WithDefaults(info), &b)
	return b.Bytes(), err
}
