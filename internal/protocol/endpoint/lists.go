package endpoint

import (
	"path/filepath"
	"slices"
	"strings"
)

// Covers reports whether list has endpoints, and all of them are in own. secure is as for Parse.
//
// The scheme counts, so that credentials for HTTPS never travel in plain text. Names aren't
// resolved, because their addresses can change between the check and the connection.
func Covers(own, list []string, secure bool) bool {
	return len(list) > 0 && !slices.ContainsFunc(list, func(text string) bool { return !Overlap(own, []string{text}, secure) })
}

// Overlap reports whether two lists have an endpoint in common. secure is as for Parse.
func Overlap(a, b []string, secure bool) bool {
	in := map[Endpoint]bool{}
	for i, text := range slices.Concat(a, b) {
		e, err := Parse(text, secure)
		if err != nil {
			continue
		}

		e.Host = strings.ToLower(e.Host)
		if whole, err := filepath.Abs(e.Socket); err == nil && e.Socket != "" {
			e.Socket = whole
		}
		if i < len(a) {
			in[e] = true
		} else if in[e] {
			return true
		}
	}
	return false
}
