package cli

import (
	"strings"
	"testing"
)

// TestTxnShowsRank: the result of rank is an object, of which the table shows the position.
func TestTxnShowsRank(t *testing.T) {
	const create = `{"op":"create","path":"/q/n-","sequence":true,"parents":true},`
	r := execute(t.Context(), `{"ops":[`+create+create+`{"op":"rank","of":2}]}`, "txn", "-e", startMember(t))
	if r.code != 0 || !strings.Contains(r.out, "rank 1") {
		t.Errorf("%+v", r)
	}
}
