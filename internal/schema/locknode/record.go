package locknode

import (
	"bytes"
	"strings"
	"time"
)

// HistoryDir has a record of each grant: those of /locks/a are in /history/locks/a. Package internal/recipe/lock writes them.
const HistoryDir = "/history"

const (
	// RecordPrefix is the name of a record without its number.
	RecordPrefix = "t-"
	// RecordTTL is the time for which a record stays after the start or end of its grant.
	RecordTTL = 7 * 24 * time.Hour
)

// IsRecord reports whether a TTL node with this path and time to live is a record. Decisions of the
// state machine depend on it.
func IsRecord(path string, ttl time.Duration) bool {
	if ttl != RecordTTL || !strings.HasPrefix(path, HistoryDir+"/") {
		return false
	}
	_, numbered := Number(path)
	return numbered && strings.HasSuffix(path[:len(path)-Digits], "/"+RecordPrefix)
}

// SessionOf returns the session of a record whose grant has no recorded end, or nil. Like Released,
// it compares bytes.
func SessionOf(record []byte) []byte {
	rest, closed := bytes.CutSuffix(record, []byte(`"}`))
	start := bytes.LastIndexByte(rest, '"') + 1
	if !closed || !bytes.HasSuffix(rest[:start], []byte(`,"session":"`)) {
		return nil
	}
	return rest[start:]
}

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
