package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

const configFile, licenseFile = "/etc/coord.yaml", "share/doc/coord/copyright"

// linuxPackage returns a deb or an rpm, with tree below /usr and the service of deploy/linux.
func (r *release) linuxPackage(format, arch string, tree contents) ([]byte, error) {
	const from = "deploy/linux/"
	const compression = "gzip:6" // the default, 9, is several times slower
	info := &nfpm.Info{
		Name: "coord", Version: r.version, Arch: arch, Platform: "linux", MTime: r.time, Section: "database", Priority: "optional",
		Description: summary + "\n" + details, Homepage: homepage, License: license, Maintainer: "The coord maintainers <" + homepage + ">",
	}
	info.Scripts = nfpm.Scripts{
		PreInstall: from + "preinstall", PostInstall: from + "postinstall", PreRemove: from + "preremove", PostRemove: from + "postremove",
	}
	var packager nfpm.Packager = deb.Default
	places := strings.NewReplacer("/usr/lib/", "/lib/", "zsh/site-functions", "zsh/vendor-completions")
	info.Deb.Predepends = []string{"passwd"}
	info.Deb.Compression = compression
	if format == "rpm" {
		packager, places = rpm.DefaultRPM, strings.NewReplacer()
		info.Depends, info.RPM.BuildHost = []string{"/usr/sbin/useradd"}, "localhost"
		info.RPM.Compression = compression
	}
	add := func(kind, source, name, owner, group string, mode int64) {
		info.Contents = append(info.Contents, &files.Content{
			Type: kind, Source: source, Destination: places.Replace(name),
			FileInfo: &files.ContentFileInfo{Owner: owner, Group: group, Mode: fs.FileMode(mode), MTime: r.time},
		})
	}
	add(files.TypeFile, from+"coord.service", "/usr/lib/systemd/system/coord.service", "root", "root", 0o644)
	add(files.TypeFile, from+"coord.yaml", "/usr/share/coord/coord.yaml", "root", "root", 0o644)
	add(files.TypeConfigNoReplace, from+"logrotate", "/etc/logrotate.d/coord", "root", "root", 0o644)
	add(files.TypeFile, "deploy/zookeeper/move.sh", "/usr/share/coord/zookeeper/move.sh", "root", "root", 0o755)
	add(files.TypeFile, "deploy/zookeeper/site.sh", "/usr/share/coord/zookeeper/site.sh", "root", "root", 0o644)
	tree = maps.Clone(tree)
	if format == "rpm" { // rpm asks no questions. For the deb, postinstall creates both.
		add(files.TypeConfigNoReplace, from+"coord.yaml", configFile, "root", "coord", 0o640)
		add(files.TypeDir, "", "/var/backups/coord", "coord", "coord", 0o700)
		for _, dir := range tree.directories().names() { // rpm removes only the directories that a package lists
			if strings.Contains(dir, "/coord/") {
				add(files.TypeDir, "", "/usr/"+dir, "root", "root", modeOf(dir))
			}
		}
	} else {
		delete(tree, licenseFile)
		add(files.TypeFile, from+"copyright", "/usr/"+licenseFile, "root", "root", 0o644)
		add(files.TypeFile, from+"lintian-overrides", "/usr/share/lintian/overrides/coord", "root", "root", 0o644)
		tree["share/doc/coord/changelog.gz"] = compress(r.changelog(info.Maintainer), gzip.BestCompression)
	}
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

// changelog returns the file that Debian requires, in its format.
func (r *release) changelog(maintainer string) []byte {
	return fmt.Appendf(nil, "coord (%s) stable; urgency=medium\n\n  * See %s/blob/main/CHANGELOG.md\n\n -- %s  %s\n",
		strings.Replace(r.version, "-", "~", 1), homepage, maintainer, r.time.Format(time.RFC1123Z))
}
