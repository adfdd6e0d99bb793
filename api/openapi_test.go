package api

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"

	"github.com/coord-kv/coord/api/spec"
)

// TestOpenAPIIsValid: the document that a member serves is valid OpenAPI 3.1.
func TestOpenAPIIsValid(t *testing.T) {
	if _, err := openAPIDoc(); err != nil {
		t.Fatal(err)
	}
	f := newFixture(t)
	r := f.must("GET", "/openapi.json", "")
	doc, err := openapi3.NewLoader().LoadFromData(r.body)
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(context.Background(), openapi3.IsOpenAPI31OrLater()); err != nil {
		t.Error(err)
	}
}

// TestEveryRouteIsServed: each route of package spec has exactly one function that answers it.
func TestEveryRouteIsServed(t *testing.T) {
	s := newFixture(t).s
	for _, i := range spec.All() {
		if s.routes[i] == nil {
			t.Errorf("%s %s %s is described, but missing in routes.go", i.Method, i.Path, i.Switch)
		}
	}
	if len(s.newRoutes()) != len(s.routes)-len(s.console) {
		t.Error("routes.go has a route twice")
	}
}

// TestOpenAPIHasNoUnusedComponents: every component of the document is referenced.
func TestOpenAPIHasNoUnusedComponents(t *testing.T) {
	var doc struct {
		Components map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal(openAPI(), &doc); err != nil {
		t.Fatal(err)
	}
	for kind, parts := range doc.Components {
		for name := range parts {
			ref := `"#/components/` + kind + `/` + name + `"`
			if kind != "securitySchemes" && !strings.Contains(string(openAPI()), ref) {
				t.Errorf("nothing refers to %s", ref)
			}
		}
	}
}

// TestOpenAPIAllowsNewFields: a response with a further field is valid, also where it must match only one of several schemas.
func TestOpenAPIAllowsNewFields(t *testing.T) {
	doc, err := openapi3.NewLoader().LoadFromData(openAPI())
	if err != nil {
		t.Fatal(err)
	}
	f := newFixture(t)
	f.must("PUT", "/v1/nodes/a", "x")
	schema := doc.Paths.Value("/v1/nodes/{path}").Get.Responses.Status(200).Value.Content["application/json"].Schema.Value
	for _, query := range []string{"", "?children", "?depth=1", "?acl", "?quota"} {
		var body map[string]any
		if err := json.Unmarshal(f.must("GET", "/v1/nodes/a"+query, "").body, &body); err != nil {
			t.Fatal(err)
		}
		body["added_later"] = true
		if err := schema.VisitJSON(body); err != nil {
			t.Errorf("%q: %v", query, err)
		}
	}
}

// The document names some media types only in the description of a response, and the validator
// can't decode some others. The copy that validates all exchanges lists both without a schema, so
// it still refuses a media type that the route doesn't declare.
func listAllFormats(doc *openapi3.T) {
	for _, i := range spec.All() {
		for _, format := range i.Formats {
			r := doc.Paths.Value(i.Path).GetOperation(i.Method).Responses.Status(i.Status).Value
			if r.Content[format] == nil || openapi3filter.RegisteredBodyDecoder(format) == nil {
				r.Content[format] = openapi3.NewMediaType()
			}
		}
	}
}

// TestOpenAPIResultsHaveTypes: each media type of a response has a schema, and no successful result
// mixes JSON with strings. Otherwise a generated TypeScript client couldn't access any field.
func TestOpenAPIResultsHaveTypes(t *testing.T) {
	for i, o := range describedOperations(t) {
		var hasJSON, hasString bool
		for status, r := range o.Responses.Map() {
			for format, media := range r.Value.Content {
				if media.Schema == nil || media.Schema.Value.IsEmpty() {
					t.Errorf("%s: %s with status %s has no schema", i.ID, format, status)
				} else if status[0] == '2' {
					hasJSON = hasJSON || format == "application/json"
					hasString = hasString || media.Schema.Value.Type.Includes("string")
				}
			}
		}

		if hasJSON && hasString {
			t.Errorf("%s: the result is JSON or a string, want only one of them", i.ID)
		}
	}
}

// TestOpenAPINamesAllFormats: a media type that a response doesn't list is in its description.
func TestOpenAPINamesAllFormats(t *testing.T) {
	for i, o := range describedOperations(t) {
		formats := slices.Clone(i.Formats)
		if i.Event != "" {
			formats = append(formats, "application/x-ndjson")
		}

		for _, format := range formats {
			r := o.Responses.Status(200).Value
			if r.Content[format] == nil && !strings.Contains(*r.Description, format) {
				t.Errorf("%s: the response %q doesn't name %s", i.ID, *r.Description, format)
			}
		}
	}
}

// TestOpenAPIFlags: a flag takes booleans, and the strings that the reference shows.
func TestOpenAPIFlags(t *testing.T) {
	for i, o := range describedOperations(t) {
		for _, p := range o.Parameters {
			takes := func(value any) bool { return p.Value.Schema.Value.VisitJSON(value) == nil }
			isFlag := takes(true) || (takes("true") && !takes("other text"))

			for _, value := range []any{true, false, "", "true", "false"} {
				if isFlag && !takes(value) {
					t.Errorf("%s: the flag %s refuses %#v", i.ID, p.Value.Name, value)
				}
			}
		}
	}
}

// describedOperations returns the operation of each route, as the served document has it.
func describedOperations(t *testing.T) map[*spec.Info]*openapi3.Operation {
	t.Helper()
	doc, err := openapi3.NewLoader().LoadFromData(openAPI())
	if err != nil {
		t.Fatal(err)
	}

	operations := map[*spec.Info]*openapi3.Operation{}
	for _, i := range spec.All() {
		operations[i] = doc.Paths.Value(i.Path).GetOperation(i.Method)
	}
	return operations
}
