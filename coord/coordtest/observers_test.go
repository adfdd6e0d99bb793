package coordtest_test

import (
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
)

// Observers serve clients, and writes don't depend on them.
func TestObservers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordtest.Start(t, 1, coordtest.InMemory(), coordtest.Observers(2))
		create := func(member int, path string) {
			t.Helper()
			one, err := coord.Dial(t.Context(), coord.WithEndpoints(c.Endpoints()[member]), coord.WithDialer(c.Dialer()))
			if err != nil {
				t.Fatal(err)
			}
			defer one.Close()
			if _, err := one.Create(t.Context(), path, nil); err != nil {
				t.Fatal(err)
			}
		}
		create(1, "/a")
		c.Kill(1)
		c.Kill(2)
		create(0, "/a/b")
		c.Restart(2)
		create(2, "/a/b/c")
	})
}
