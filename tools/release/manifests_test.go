package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"
)

// The modules that publish the schemas.
const (
	kubernetes  = "k8s.io/kubernetes@v1.33.0"
	certManager = "github.com/cert-manager/cert-manager@v1.19.1"
	prometheus  = "github.com/prometheus-operator/prometheus-operator@v0.85.0"

	builtIn = "/components/schemas/io.k8s.api."
	custom  = "/spec/versions/0/schema/openAPIV3Schema"
)

var schemas = map[string]struct{ module, file, pointer string }{
	"v1 Service":                              {kubernetes, "api/openapi-spec/v3/api__v1_openapi.json", builtIn + "core.v1.Service"},
	"v1 Pod":                                  {kubernetes, "api/openapi-spec/v3/api__v1_openapi.json", builtIn + "core.v1.Pod"},
	"v1 ConfigMap":                            {kubernetes, "api/openapi-spec/v3/api__v1_openapi.json", builtIn + "core.v1.ConfigMap"},
	"v1 PersistentVolumeClaim":                {kubernetes, "api/openapi-spec/v3/api__v1_openapi.json", builtIn + "core.v1.PersistentVolumeClaim"},
	"apps/v1 StatefulSet":                     {kubernetes, "api/openapi-spec/v3/apis__apps__v1_openapi.json", builtIn + "apps.v1.StatefulSet"},
	"policy/v1 PodDisruptionBudget":           {kubernetes, "api/openapi-spec/v3/apis__policy__v1_openapi.json", builtIn + "policy.v1.PodDisruptionBudget"},
	"networking.k8s.io/v1 NetworkPolicy":      {kubernetes, "api/openapi-spec/v3/apis__networking.k8s.io__v1_openapi.json", builtIn + "networking.v1.NetworkPolicy"},
	"cert-manager.io/v1 Issuer":               {certManager, "deploy/crds/cert-manager.io_issuers.yaml", custom},
	"cert-manager.io/v1 Certificate":          {certManager, "deploy/crds/cert-manager.io_certificates.yaml", custom},
	"monitoring.coreos.com/v1 ServiceMonitor": {prometheus, "example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml", custom},
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func schemaOf(t *testing.T, kind string) *jsonschema.Schema {
	source, ok := schemas[kind]
	if !ok {
		t.Fatalf("add the schema of %s to this test", kind)
	}
	var module struct{ Dir string }
	must(0, json.Unmarshal([]byte(must(output(nil, "go", "-C", t.TempDir(), "mod", "download", "-json", source.module))), &module))
	var doc any
	must(0, yaml.Unmarshal(must(os.ReadFile(filepath.Join(module.Dir, source.file))), &doc))
	refuseUnknownFields(doc)
	c := jsonschema.NewCompiler()
	must(0, c.AddResource("schema.json", doc))
	return must(c.Compile("schema.json#" + source.pointer))
}

// refuseUnknownFields makes a schema as strict as kubectl apply.
func refuseUnknownFields(node any) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			refuseUnknownFields(child)
		}
	case map[string]any:
		for _, child := range node {
			refuseUnknownFields(child)
		}
		if node["type"] == "object" && node["properties"] != nil {
			node["additionalProperties"] = false
		}
	}
}

// TestManifestSchemas: each object in deploy/kubernetes is valid, and wouldn't be with a misspelt field.
func TestManifestSchemas(t *testing.T) {
	kinds := map[string]*jsonschema.Schema{}
	for file, text := range must(readTree("../../deploy/kubernetes")) {
		if filepath.Ext(file) != ".yaml" {
			continue
		}
		for doc := range strings.SplitSeq(string(text), "---\n") {
			var object map[string]any
			must(0, yaml.Unmarshal([]byte(doc), &object))
			kind := object["apiVersion"].(string) + " " + object["kind"].(string)
			if kinds[kind] == nil {
				kinds[kind] = schemaOf(t, kind)
			}
			if err := kinds[kind].Validate(object); err != nil {
				t.Errorf("%s: %s: %v", file, kind, err)
			}
			fields, ok := object["spec"].(map[string]any)
			if !ok {
				fields = object
			}
			fields["misspelt"] = true
			if kinds[kind].Validate(object) == nil {
				t.Errorf("the schema of %s accepts an unknown field", kind)
			}
		}
	}
	if len(kinds) != len(schemas) {
		t.Errorf("found %d kinds, want %d", len(kinds), len(schemas))
	}
}
