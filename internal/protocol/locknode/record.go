package locknode

import "bytes"

// HistoryDir has a record of each grant: those of /locks/a are in /history/locks/a. Package internal/recipe/lock writes them.
const HistoryDir = "/history"

// Released returns the data of a record for a grant that was released. It returns false unless the grant belongs to this session,
// and hasn't ended. Such a record is a JSON object whose last field is the session.
//
// The state machine calls it, so it compares bytes: decisions must not depend on the JSON decoder of a Go release.
func Released(record []byte, session string) ([]byte, bool) {
	if !bytes.HasSuffix(record, []byte(`,"session":"`+session+`"}`)) {
		return nil, false
	}
	end := len(record) - 1
	return append(record[:end:end], `,"ended":"released"}`...), true
}
