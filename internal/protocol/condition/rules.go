package condition

import (
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
)

// A member applies these rules to itself. They are here because package health applies them for members of old releases. Each
// returns nil if there is no condition.

// OfCertificate judges a certificate by the end of its validity.
func OfCertificate(end, now time.Time) (_ *Kind, cause string) {
	const day = 24 * time.Hour
	cause = "valid until " + end.UTC().Format("2006-01-02 15:04 MST")
	switch left := end.Sub(now); {
	case left <= 0:
		return CertificateExpired, cause
	case left <= 2*day:
		return CertificateUrgent, cause
	case left <= 30*day:
		return CertificateExpiring, cause
	}
	return nil, ""
}

// OfMemory judges the size of the state. A limit of 0 is none.
func OfMemory(used, limit int64) *Kind {
	switch {
	case limit == 0 || used < limit/5*4:
		return nil
	case used < limit:
		return MemoryNearlyFull
	}
	return MemoryFull
}

// OfServing judges a member by whether it is ready, and by the reason in its status.
func OfServing(ready bool, reason string) *Kind {
	switch {
	case !ready:
		return NotServing
	case reason != "":
		return ServesPartly
	}
	return nil
}

// MemoryCause returns the cause of the kinds of OfMemory. It is the same on all members, so that a report has it once.
func MemoryCause(limit int64) string {
	return "the lowest limit of a member is " + phrase.Mebibytes(limit)
}
