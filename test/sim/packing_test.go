package sim

import (
	"flag"

	"github.com/coord-kv/coord/internal/protocol/packing"
)

// With a low threshold, members have nodes of both forms, and a restarted member has other ones packed than the rest.
func init() {
	flag.IntVar(&packing.From, "pack-from", 12, "number of nodes from which leaves are packed")
}
