package condition

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
)

// A member applies these rules to itself. Each returns nil if there is no condition.

const day = 24 * time.Hour

// Expiry judges a certificate or token by the time that it has left. Tools renew short-lived ones after a half to two thirds of their
// lifetime, so the warning begins with the last fifth, or longest before the end if that is later. A lifetime of 0 is unknown.
func Expiry(left, lifetime, longest time.Duration) (soon, urgent bool) {
	if lifetime <= 0 {
		lifetime = math.MaxInt64
	}
	return left <= min(longest, lifetime/5), left <= min(2*day, lifetime/20)
}

// Validity is the time in which a certificate is valid. From is zero if it is unknown.
type Validity struct{ From, Until time.Time }

// OfCertificates judges a certificate and its CAs, each by its own lifetime, and returns the most serious result.
func OfCertificates(now time.Time, chain ...Validity) (worst *Kind, cause string) {
	order := []*Kind{nil, CertificateExpiring, CertificateUrgent, CertificateExpired}
	for _, v := range chain {
		if k := ofCertificate(v, now); slices.Index(order, k) > slices.Index(order, worst) {
			worst, cause = k, "valid until "+v.Until.UTC().Format("2006-01-02 15:04 MST")
		}
	}
	return worst, cause
}

func ofCertificate(v Validity, now time.Time) *Kind {
	switch soon, urgent := Expiry(v.Until.Sub(now), v.Until.Sub(v.From), 30*day); {
	case !now.Before(v.Until):
		return CertificateExpired
	case urgent:
		return CertificateUrgent
	case soon:
		return CertificateExpiring
	}
	return nil
}

// SoftQuotaCause returns the cause of OverQuota for soft quotas.
func SoftQuotaCause(subtrees int) string {
	return "a soft quota is exceeded in " + phrase.Plural(subtrees, "subtree")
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

// CheckVoters returns an error for a number of voters that a cluster shouldn't keep.
func CheckVoters(n int) error {
	switch {
	case n == 2:
		return errors.New("2 voters tolerate no failure, so a restart of either stops all writes: add a third (see coord members add --help)")
	case n > 0 && n%2 == 0:
		return fmt.Errorf("%d voters tolerate no more failures than %d: use an odd number", n, n-1)
	}
	return nil
}
