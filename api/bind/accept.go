package bind

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/api/spec"
)

// Preferred returns the format that the Accept header weights highest (RFC 9110, 12.5.1). The first offer wins a tie. It is also
// the result if the client accepts none of the formats: the client may still be able to use it, but not an error.
func Preferred(h http.Header, offers ...spec.Format) spec.Format {
	lines := h["Accept"]
	if len(lines) == 0 {
		return offers[0]
	}
	best, most := offers[0], 0.0
	for _, offer := range offers {
		if w := acceptWeight(lines, offer); w > most {
			best, most = offer, w
		}
	}
	return best
}

// acceptWeight returns the weight that Accept gives to a format: that of the most specific media range that matches, or 0.
func acceptWeight(lines []string, offer spec.Format) float64 {
	found, closest := 0.0, 0
	for _, line := range lines {
		for element := range strings.SplitSeq(line, ",") {
			kind, params, _ := strings.Cut(element, ";")
			if s := specificity(strings.ToLower(strings.TrimSpace(kind)), offer); s > closest {
				found, closest = quality(params), s
			}
		}
	}
	return found
}

// yamlNames are older names of application/yaml, which clients still use (RFC 9512, 2.1).
var yamlNames = []string{"application/x-yaml", "text/yaml", "text/x-yaml"}

// specificity returns how closely a media range matches a format; 0 if it doesn't match.
func specificity(mediaRange string, offer spec.Format) int {
	if slices.Contains(yamlNames, mediaRange) {
		mediaRange = string(spec.YAML)
	}
	kind, _, _ := strings.Cut(string(offer), "/")
	switch mediaRange {
	case string(offer):
		return 3
	case kind + "/*":
		return 2
	case "*/*", "*": // Java's URLConnection sends a bare *
		return 1
	}
	return 0
}

// quality returns the q parameter of a media range; 1 if it is missing or invalid.
func quality(params string) float64 {
	for p := range strings.SplitSeq(params, ";") {
		name, value, _ := strings.Cut(p, "=")
		if strings.EqualFold(strings.TrimSpace(name), "q") {
			if q, err := strconv.ParseFloat(strings.TrimSpace(value), 64); err == nil && q >= 0 && q <= 1 {
				return q
			}
		}
	}
	return 1
}
