package bind

import "strings"

// PrefersProgress reports whether Prefer asks for signs of progress during a wait. Accept can't ask
// for them: a program may list all formats there, and would take the stream's 200 for a grant.
func PrefersProgress(lines []string) bool { return prefers(lines, "coord-progress") }

// PrefersLenient reports whether Prefer accepts a result that differs from the request (RFC 7240).
func PrefersLenient(lines []string) bool { return prefers(lines, "handling=lenient") }

func prefers(lines []string, want string) bool {
	for preference := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		if strings.EqualFold(strings.TrimSpace(preference), want) {
			return true
		}
	}
	return false
}
