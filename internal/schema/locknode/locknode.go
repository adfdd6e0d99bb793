// Package locknode reads and builds the names of lock nodes: the sequence nodes by which clients wait for a lock, a semaphore
// or the leadership of an election, and hold it. The state machine reads the same names as the clients, so this package imports
// neither.
package locknode

import (
	"strconv"
	"strings"
)

// Digits is the length of the number at the end of a sequence node's name.
const Digits = 10

// Scheme is a naming scheme, by which clients recognize each other's lock nodes: the name contains one of the marks right before
// the number. Clients with different schemes don't exclude each other.
type Scheme struct {
	Name      string
	Exclusive string
	Shared    string // "" if the scheme has no shared locks
}

// Schemes are those of ZooKeeper's clients. A writer of kazoo's read-write lock has the same mark as a client of its plain lock,
// and excludes it as well.
var Schemes = []Scheme{
	{Name: "curator-mutex", Exclusive: "lock-"},                     // _c_<uuid>-lock-0000000007
	{Name: "curator-rw", Exclusive: "__WRIT__", Shared: "__READ__"}, // _c_<uuid>-__READ__0000000007
	{Name: "curator-latch", Exclusive: "latch-"},                    // _c_<uuid>-latch-0000000007
	{Name: "kazoo-lock", Exclusive: "__lock__"},                     // <uuid>__lock__0000000007
	{Name: "kazoo-rw", Exclusive: "__lock__", Shared: "__rlock__"},  // <uuid>__rlock__0000000007
}

// SchemeOf returns the name of the first scheme that a name follows, and whether the node shares the lock. A name that follows
// none returns "" and is exclusive.
func SchemeOf(name string) (scheme string, shared bool) {
	return schemeOfStem(name[:max(0, len(name)-Digits)])
}

// EndsInMark reports whether a name that has no number yet will follow a scheme.
func EndsInMark(stem string) bool {
	scheme, _ := schemeOfStem(stem)
	return scheme != ""
}

func schemeOfStem(stem string) (scheme string, shared bool) {
	for _, s := range Schemes {
		switch {
		case s.Shared != "" && strings.HasSuffix(stem, s.Shared):
			return s.Name, true
		case strings.HasSuffix(stem, s.Exclusive):
			return s.Name, false
		}
	}
	return "", false
}

// Family returns the scheme of a name or path with a number, or "". Nodes of one family exclude each other: both schemes of
// kazoo are the family "kazoo".
func Family(name string) string {
	scheme, _ := SchemeOf(name)
	switch _, numbered := Number(name); {
	case !numbered:
		return ""
	case strings.HasPrefix(scheme, "kazoo-"):
		return "kazoo"
	}
	return scheme
}

// Shared reports whether the node of that name shares the lock.
func Shared(name string) bool {
	_, shared := SchemeOf(name)
	return shared
}

// Number returns the number at the end of a name, and whether there is one.
func Number(name string) (n uint64, ok bool) {
	if len(name) < Digits {
		return 0, false
	}
	for _, c := range []byte(name[len(name)-Digits:]) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return n, true
}

const slotMark = "-slot"

// SlotMark is what the name of a node that waits for a semaphore of n slots contains before its number.
func SlotMark(n int) string { return slotMark + strconv.Itoa(n) + "-" }

// Slots returns the size of the semaphore that a name contains; 0 if the node isn't one of a semaphore.
func Slots(name string) int {
	stem, ok := strings.CutSuffix(name[:max(0, len(name)-Digits)], "-")
	at := strings.LastIndex(stem, slotMark)
	if !ok || at < 0 {
		return 0
	}
	number := stem[at+len(slotMark):]
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 || strconv.Itoa(n) != number {
		return 0
	}
	return n
}

// MinHold is the name of the node that keeps a lock closed during its minimum hold.
const MinHold = "at-least"

// Blocks reports whether a TTL node of that name keeps a lock closed: it is a minimum hold, or a holder's node during a lock delay.
func Blocks(name string) bool {
	scheme, _ := SchemeOf(name)
	_, numbered := Number(name)
	return name == MinHold || (numbered && scheme != "")
}

// MarkerSuffix follows the name of a semaphore's waiter in the name of its marker.
const MarkerSuffix = ".waits"

// IsMarker reports whether path is that of a waiter's marker.
func IsMarker(path string) bool { return strings.HasSuffix(path, MarkerSuffix) }
