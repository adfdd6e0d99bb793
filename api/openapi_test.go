package api

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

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
