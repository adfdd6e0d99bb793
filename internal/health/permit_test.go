package health

import (
	"testing"

	"github.com/coord-kv/coord/internal/health/platform"
)

func TestPermitted(t *testing.T) {
	const (
		plain     = "do it: coord members replace n3"
		bySocket  = "do it (on the machine of n1, as root or coord's user): coord members replace n3 --endpoints unix:/d/admin.sock"
		withHints = "do it" + asAdministrator + ": coord members replace n3"
	)
	for name, c := range map[string]struct {
		change func(*Report, *Member)
		want   string
	}{
		"no accounts":         {func(*Report, *Member) {}, bySocket},
		"no quorum":           {func(_ *Report, m *Member) { m.Ready = false }, bySocket},
		"an administrator":    {func(_ *Report, m *Member) { m.Restricted = false }, plain},
		"a team":              {func(_ *Report, m *Member) { m.Socket = "" }, withHints},
		"a pod":               {func(r *Report, _ *Member) { r.Platform.Name = platform.Pod }, withHints},
		"the replaced member": {func(_ *Report, m *Member) { m.Name = "n3" }, withHints},
	} {
		r := &Report{Members: []Member{{Name: "n1", Zxid: "1", Up: true, Ready: true, Restricted: true, Socket: "/d/admin.sock"}}}
		c.change(r, &r.Members[0])

		once := r.Permitted(NewStep("do it", "coord", "members", "replace", "n3"))
		if twice := r.Permitted(once); once.String() != c.want || twice.String() != c.want {
			t.Errorf("%s: the step is %q, and then %q, want %q", name, once, twice, c.want)
		}
	}
}
