package command

import (
	"runtime/debug"
	"testing"
)

func TestDescribeBuild(t *testing.T) {
	const commit, pseudo = "0123456789abcdef0123456789abcdef01234567", "v1.2.4-0.20260102030405-0123456789ab"
	for _, test := range []struct{ module, commit, modified, want string }{
		{"v1.2.3", commit, "false", "v1.2.3 0123456789ab"},
		{"v1.2.3+dirty", commit, "true", "v1.2.3+dirty 0123456789ab+dirty"},
		{"(devel)", commit, "false", "devel-0123456789ab 0123456789ab"},
		{pseudo, "", "", pseudo + " 0123456789ab"},
		{"v1.2.3", "", "", "v1.2.3 v1.2.3"},
		{"(devel)", "", "", "devel unknown"},
	} {
		version, revision := describeBuild(&debug.BuildInfo{
			Main:     debug.Module{Version: test.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: test.commit}, {Key: "vcs.modified", Value: test.modified}},
		}, true)
		if got := version + " " + revision; got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
