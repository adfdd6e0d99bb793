package router

import (
	"net/url"
	"regexp"
	"strings"
)

// The URL of a renewal had no query up to release 0.6, so programs treat it as a path. They repeat
// it in spec.PathHeader, or give it to a library that escapes its question mark.

var renewal = regexp.MustCompile(`^(/v1/(?:locks|elections|leases|sessions)/[^/]+/(?:renew|keepalive))(?:\?|%3[Ff])(.+)$`)

// SplitRenewal returns the path and the query of a renewal whose whole URL is in path. It returns
// any other path as it is.
func SplitRenewal(path string) (_, query string) {
	if !strings.ContainsAny(path, "?%") {
		return path, ""
	}

	parts := renewal.FindStringSubmatch(path)
	if parts == nil {
		return path, ""
	}
	query, err := url.PathUnescape(parts[2])
	if err != nil {
		return path, ""
	}
	return parts[1], query
}
