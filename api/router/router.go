// Package router finds the route of an HTTP request among those of package spec, and gives hints for requests that are almost
// right. It never redirects: a path that isn't in canonical form is refused.
package router

import (
	"net/http"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Route is a route of package spec. In its path, {path} stands for the path of a node, and any other variable for one segment.
type Route struct {
	*spec.Info
	variants []*Route // with the same method and path; a parameter selects them
}

// resources has the routes of each resource, such as "/v1/nodes".
var resources = func() map[string][]*Route {
	all := map[string][]*Route{}
	for _, i := range spec.All() {
		resource, _ := splitResource(i.Path)
		list := all[resource]
		if i.Switch == "" {
			all[resource] = append(list, &Route{Info: i})
			continue
		}
		first := list[slices.IndexFunc(list, func(x *Route) bool { return x.Method == i.Method && x.Path == i.Path })]
		first.variants = append(first.variants, &Route{Info: i})
	}
	return all
}()

// Select returns the variant of the route that the query selects, or the route itself.
func (rt *Route) Select(q *bind.Query) *Route {
	for _, v := range rt.variants {
		switch value, given := q.Peek(v.Switch); {
		case !given:
		case value != "" && rt.Has(v.Switch): // a parameter of the route itself, as in PUT ?acl=world:anyone:r
		case v.Has(v.Switch), q.Flag(v.Switch):
			return v
		case v.Switch == "quota" && v.Method != http.MethodGet: // DELETE ?quota=false must not delete the node
			q.Fault(v.Switch, "has no value; to change the node itself, leave it out")
		}
	}
	return rt
}

// splitResource splits a path after its resource, which is two segments under /v1 and otherwise one.
func splitResource(path string) (resource, rest string) {
	from := 1
	if strings.HasPrefix(path, "/v1/") {
		from = len("/v1/")
	}
	if len(path) < from {
		return path, ""
	}
	if i := strings.IndexByte(path[from:], '/'); i >= 0 {
		return path[:from+i], path[from+i:]
	}
	return path, ""
}

// Find returns the route for a method and a path as the client sent it, and the values of the variables in the pattern.
func Find(method, path string) (*Route, string, error) {
	resource, rest := splitResource(plainPath(path))
	if method == http.MethodHead {
		method = http.MethodGet
	}
	routes := resources[resource]
	for i := range routes {
		if routes[i].Method != method {
			continue
		}
		v, ok, err := matchRest(resource, routes[i].Path[len(resource):], rest)
		switch {
		case err != nil:
			return nil, "", err
		case ok:
			return routes[i], v, nil
		}
	}
	return nil, "", otherMethod(method, resource, rest)
}

// otherMethod returns the error for a path that has no route for the method.
func otherMethod(method, resource, rest string) error {
	var allowed []string
	for _, rt := range resources[resource] {
		_, ok, err := matchRest(resource, rt.Path[len(resource):], rest)
		switch {
		case err != nil:
			return err
		case ok:
			allowed = append(allowed, rt.Method)
		}
	}
	if len(allowed) == 0 {
		return problem.WithHint(http.StatusNotFound, op.Unsupported, instead(resource, rest), "there is no such resource")
	}
	return methodError(method, allowed)
}

func methodError(method string, allowed []string) error {
	if slices.Contains(allowed, http.MethodGet) {
		allowed = append(allowed, http.MethodHead)
	}
	slices.Sort(allowed)
	list := strings.Join(slices.Compact(allowed), ", ")
	return &problem.Error{
		What:   op.Errorf(op.Unsupported, "%.64q can't be done here, but %s can", method, list),
		Status: http.StatusMethodNotAllowed, Allow: list,
	}
}

// matchRest matches the part of a path after its resource with that of a pattern.
func matchRest(resource, pattern, rest string) (string, bool, error) {
	if pattern == "/{path}" {
		path, err := nodePath(rest)
		return path, err == nil, err
	}
	return matchSegments(pattern, rest, resource == "/v1/locks" || resource == "/v1/elections")
}

// matchSegments compares segment by segment. A variable in braces matches any segment that isn't empty. The values of several
// variables are joined by slashes, because they can't contain one. With paths, the only variable may be the path of a directory.
func matchSegments(pattern, rest string, paths bool) (string, bool, error) {
	want, have := strings.Split(pattern, "/"), strings.Split(rest, "/")
	if len(want) != len(have) {
		return "", false, nil
	}
	var args []string
	for i, seg := range have {
		if !strings.HasPrefix(want[i], "{") {
			if want[i] != seg {
				return "", false, nil
			}
			continue
		}
		if seg == "" {
			return "", false, nil
		}
		args = append(args, seg)
	}
	for i, seg := range args {
		var err error
		if args[i], err = pathSegment(seg, paths); err != nil {
			return "", true, err
		}
	}
	return strings.Join(args, "/"), true, nil
}
