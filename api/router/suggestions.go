package router

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/suggest"
)

// Hints for requests that are almost right. They don't affect what the server does.

// otherNames maps names that users may try to the URLs of resources.
var otherNames = map[string]string{
	"kv": problem.NodesURL, "keys": problem.NodesURL, "leader": "/v1/cluster/leader", "members": "/v1/cluster/members", "status": "/v1/cluster",
}

// maxEcho is the maximum length of a path that a hint repeats.
const maxEcho = 100

// instead returns a hint for a path that doesn't exist.
func instead(resource, rest string) string {
	if routes := resources[resource]; len(routes) > 0 {
		return below(resource, rest, routes)
	}
	byName := make(map[string]string)
	for url := range resources {
		if url == "/debug" {
			continue // hints don't advertise the profiles
		}
		byName[strings.TrimPrefix(strings.TrimPrefix(url, "/v1"), "/")] = url
	}
	name := strings.ToLower(strings.TrimPrefix(strings.TrimPrefix(resource, "/v1"), "/"))
	switch name {
	case "health", "healthz", "ready", "ping":
		return "Ask /livez if the process serves, /readyz if requests should be sent here, and /v1/cluster how the cluster is."
	}
	url := otherNames[name]
	if url == "" {
		url = byName[suggest.Nearest(name, slices.Sorted(maps.Keys(byName)))]
	}
	if url != "" && len(rest) <= maxEcho {
		return "Is " + url + rest + " meant? /openapi.json describes all routes."
	}
	return "There are " + strings.Join(slices.Sorted(maps.Values(byName)), ", ") + "; /openapi.json describes them."
}

// below returns a hint that lists the paths below a resource. If the path looks like a key of a configuration, the hint explains
// how to read and write keys.
func below(resource, rest string, routes []*Route) string {
	if app, key, ok := strings.Cut(strings.TrimPrefix(rest, "/"), "/"); resource == configURL && ok && len(rest) <= maxEcho {
		return fmt.Sprintf(`Keys are read with their application, by GET %s/%s, and written by PUT %[1]s/%[2]s?merge with {"values":{%[3]q:"…"}}.`,
			configURL, app, key)
	}
	patterns := make([]string, len(routes))
	for i := range routes {
		patterns[i] = routes[i].Path
	}
	slices.Sort(patterns)
	return "There are " + strings.Join(slices.Compact(patterns), ", ") + "."
}

// NoParameter returns why the route doesn't accept the parameter, and suggests another one.
func (rt *Route) NoParameter(name string) string {
	const none = "there is no such parameter here"
	all := parameters()
	here := all[rt.Method+" "+rt.Path]
	if slices.Contains(here, name) {
		return "needs another parameter, or can't be combined with one that is given"
	}
	if methods := methodsWith(all, rt.Path, name); len(methods) > 0 {
		return fmt.Sprintf("belongs to %s, not to %s", strings.Join(methods, " and "), rt.Method)
	}
	other, known := otherWith(all, rt.Path, name)
	if other != "" {
		return fmt.Sprintf("belongs to %s, not to this request", other)
	}
	meant := ""
	switch {
	case name == "timeout" && slices.Contains(here, "wait"):
		meant = "wait"
	case !known: // a name that exists elsewhere isn't misspelt
		meant = suggest.Nearest(strings.ToLower(name), here)
	}
	switch {
	case meant != "":
		return none + "; did you mean " + meant + "?"
	case len(here) > 0:
		return none + "; this route has " + strings.Join(here, ", ")
	}
	return "there are no parameters here"
}

// methodsWith returns the methods of a pattern that accept the parameter.
func methodsWith(all map[string][]string, pattern, name string) []string {
	var methods []string
	for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
		if slices.Contains(all[method+" "+pattern], name) {
			methods = append(methods, method)
		}
	}
	return methods
}

// otherWith returns an operation on the same resource that accepts the parameter, and whether any operation accepts it.
func otherWith(all map[string][]string, pattern, name string) (other string, known bool) {
	resource, _ := splitResource(pattern)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if !slices.Contains(all[id], name) {
			continue
		}
		known = true
		_, path, _ := strings.Cut(id, " ")
		if r, _ := splitResource(path); r == resource {
			return id, true
		}
	}
	return "", known
}

// parameters returns the names of the query parameters of each method and path, such as "GET /v1/nodes/{path}".
var parameters = sync.OnceValue(func() map[string][]string {
	all := make(map[string][]string)
	for _, i := range spec.All() {
		id := i.Method + " " + i.Path
		names := append(all[id], i.QueryNames()...)
		slices.Sort(names)
		all[id] = slices.Compact(names)
	}
	return all
})
