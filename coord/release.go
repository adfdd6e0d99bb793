package coord

import (
	"net/http"
	"strconv"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

// checkRelease returns an error if a response with this header is from a member that is older than the support window. A response
// that names no member may be a proxy's, which must not lock a client out.
func checkRelease(header http.Header) *Error {
	member := header.Get("Coord-Served-By")
	version, _ := strconv.Atoi(header.Get(support.VersionHeader)) // 0 from a member that is too old to send it
	if member == "" || version >= support.OldestVersion {
		return nil
	}
	tooOld := op.Errorf(op.Unsupported, "the member %s runs a release before %s, which is too old for this client: %s",
		member, support.OldestRelease, support.WayToUpgrade)
	return tooOld.WithCause(endpoint.TooOld)
}
