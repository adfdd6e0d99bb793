package compat

import (
	"path"
	"regexp"
	"strings"
)

var (
	metricChange  = regexp.MustCompile(`^- metric: \w+ (\w+)`)
	packageChange = regexp.MustCompile(`^- package github\.com/coord-kv/coord/(\S+): `)
	nameChange    = regexp.MustCompile(`^- (.+?)(?:, method set of .+?)?: `)
	routeChange   = regexp.MustCompile(`^(?:error|warning).* in API ([A-Z]+ \S+) (.*)`)

	receiverSyntax = regexp.MustCompile(`[(*)]|\[.*\]`)
	parameterPlace = regexp.MustCompile("`(query|header|path|cookie)` request parameter")

	// Any release may add error codes.
	newErrorCode = regexp.MustCompile("added the new `[a-z_]+` enum value to the `(end/error/)?code` response property")
)

// ParseReport returns the breaks in the output of apidiff and oasdiff, and in lines such as
// "- metric: gauge NAME{LABELS}".
func ParseReport(report string) []Break {
	var breaks []Break
	for line := range strings.Lines(report) {
		line = strings.TrimSpace(line)
		isChange := strings.HasPrefix(line, "- ") || strings.HasPrefix(line, "error") || strings.HasPrefix(line, "warning")
		if isChange && !newErrorCode.MatchString(line) {
			breaks = append(breaks, Break{line, namesInChange(line)})
		}
	}
	return breaks
}

// namesInChange returns the names as a user writes them.
func namesInChange(line string) []string {
	if m := metricChange.FindStringSubmatch(line); m != nil {
		return m[1:]
	}
	if m := packageChange.FindStringSubmatch(line); m != nil {
		return m[1:]
	}
	if m := nameChange.FindStringSubmatch(line); m != nil {
		return []string{path.Base(receiverSyntax.ReplaceAllString(m[1], ""))}
	}
	if m := routeChange.FindStringSubmatch(line); m != nil {
		// Without its field, parameter or status, one step would excuse all changes of a route.
		if part := codeSpan.FindString(parameterPlace.ReplaceAllString(m[2], "")); part != "" {
			return []string{m[1], path.Base(strings.Trim(part, "`"))}
		}
		return []string{m[1]}
	}
	return []string{line}
}
