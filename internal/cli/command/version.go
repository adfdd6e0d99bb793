package command

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
)

// Release and Revision identify the build. They are empty unless the linker has set them in package main.
var Release, Revision string

// Version returns the release, or the module version or commit that the binary was built from.
func Version() string {
	recorded, _ := describeBuild(debug.ReadBuildInfo())
	return cmp.Or(Release, recorded)
}

// describeBuild returns the version and the git revision that the go command has recorded.
func describeBuild(info *debug.BuildInfo, ok bool) (version, revision string) {
	if !ok {
		return "devel", "unknown"
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if info.Main.Version != "(devel)" {
		version = info.Main.Version
	}
	if commit := settings["vcs.revision"]; len(commit) >= 12 {
		revision = commit[:12]
		if settings["vcs.modified"] == "true" {
			revision += "+dirty"
		}
		return cmp.Or(version, "devel-"+revision), revision
	}
	// go install records only the module's version: a pseudo-version, which ends with the commit, or a tag.
	if m := regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`).FindStringSubmatch(version); m != nil {
		return version, m[1]
	}
	return cmp.Or(version, "devel"), cmp.Or(version, "unknown")
}

// VersionLine is the output of `coord version` and `coord --version`.
func VersionLine() string {
	_, recorded := describeBuild(debug.ReadBuildInfo())
	return fmt.Sprintf("coord %s %s %s/%s revision %s", Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH, cmp.Or(Revision, recorded))
}
