package whole

import (
	"flag"

	"github.com/coord-kv/coord/fsm"
)

// With a low threshold, members have nodes of both forms, and a restarted member has other ones packed than the rest.
func init() {
	flag.IntVar(&fsm.PackFrom, "pack-from", 12, "number of nodes from which leaves are packed")
}
