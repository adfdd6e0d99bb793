package cli

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

// TestHintsHaveNoCredentials: errors end up in the logs of scripts.
func TestHintsHaveNoCredentials(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, line := range []string{
		"import file /a --user ann:SECRET",
		"get a -e http://ann:SECRET@127.0.0.1:1",
		"get a -e127.0.0.1:1?token=SECRET",
		"get a --token-file " + spec.NewToken() + "SECRET",
		"lock n true --token SECRET",
		"lock n true --password=SECRET",
		"contexts add x -e 127.0.0.1:1 --user ann:SECRET",
		"lock show n --user=ann:SECRET",
	} {
		r := execute(t.Context(), "", strings.Fields(line)...)
		if r.code == 0 || strings.Contains(r.err, "SECRET") || !strings.Contains(r.err, "--help") {
			t.Errorf("coord %s: exit %d\n%swant a hint without the secret", line, r.code, r.err)
		}
	}
}

// The token file is read before the user's name is checked.
func TestAdviceHasNoPassword(t *testing.T) {
	r := execute(t.Context(), "", "get", "/a", "--user", "ann:SECRET", "--token-file", "missing")
	if !strings.Contains(r.err, "contexts explain") || strings.Contains(r.err, "SECRET") {
		t.Errorf("got\n%swant advice without the password", r.err)
	}
}
