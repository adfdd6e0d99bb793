package zk

import (
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

func TestACLOfConfigKey(t *testing.T) {
	run(t, nil, func(w *world) {
		for _, path := range []string{"/config/shop/.history", "/config/shop/key", "/config/users/ann"} {
			w.admin(&op.Create{Path: path, Parents: true})
		}
		hide := func(path string) []byte {
			return jute.AppendInt(jute.AppendACL(text(path), []op.ACL{{Perms: op.AllPerm, Scheme: "ip", ID: "10.0.0.1"}}), -1)
		}

		c := w.connect()
		c.call(jute.InvalidACL, jute.OpSetACL, hide("/config/shop/key"))
		w.expectLogged("protect /config/shop as a whole")
		c.call(jute.OK, jute.OpSetACL, hide("/config/users/ann"))
	})
}
