package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// The linker sets these for a release.
var version, revision string

// buildVersion returns the release, or the module version or commit that the binary was built from.
func buildVersion() string {
	recorded, _ := describeBuild(debug.ReadBuildInfo())
	return cmp.Or(version, recorded)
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

// versionLine is the output of `coord version` and `coord --version`.
func versionLine() string {
	_, recorded := describeBuild(debug.ReadBuildInfo())
	return fmt.Sprintf("coord %s %s %s/%s revision %s", buildVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH, cmp.Or(revision, recorded))
}

func newVersion(io stdio) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		GroupID: "other",
		Args:    noArgs,
		Run: func(*cobra.Command, []string) {
			fmt.Fprintln(io.out, versionLine())
		},
	}
}
