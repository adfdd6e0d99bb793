package kube

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestScaleDownKeepsMembers lowers members from 7 to 1 against an API server with fixed responses.
func TestScaleDownKeepsMembers(t *testing.T) {
	const (
		pods      = "/api/v1/namespaces/coord/pods/"
		ready     = `"conditions":[{"type":"Ready","status":"True"}]`
		exit      = `"containerStatuses":[{"name":"coord",%q:{"terminated":{"exitCode":%d}}}]`
		annotated = `"annotations":{"coord-member":"false"}`
	)
	pod := func(metadata, status string) string {
		return fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{%s},"status":{%s}}`, metadata, status)
	}
	responses := map[string]string{
		"/version": `{"major":"1","minor":"34","gitVersion":"v1.34.0"}`,
		"/api":     `{"versions":["v1"]}`,
		"/apis":    `{"groups":[{"name":"apps","versions":[{"groupVersion":"apps/v1","version":"v1"}]}]}`,
		"/api/v1":  `{"groupVersion":"v1","resources":[{"name":"pods","kind":"Pod","namespaced":true}]}`,

		"/apis/apps/v1": `{"groupVersion":"apps/v1","resources":[{"name":"statefulsets","kind":"StatefulSet","namespaced":true}]}`,

		"/apis/apps/v1/namespaces/coord/statefulsets/coord": `{"apiVersion":"apps/v1","kind":"StatefulSet","spec":{"replicas":7}}`,

		pods + "coord-1": pod(annotated, ready),
		pods + "coord-2": pod("", fmt.Sprintf(exit, "lastState", 137)),
		pods + "coord-3": pod("", ""),
		pods + "coord-4": pod("", fmt.Sprintf(exit, "lastState", 65)),
		pods + "coord-5": pod("", fmt.Sprintf(exit, "state", 65)),
		pods + "coord-6": pod(annotated, ""),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if responses[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, responses[r.URL.Path])
	}))
	defer server.Close()

	dir := t.TempDir()
	config := filepath.Join(dir, "kubeconfig")
	const format = `{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: %q}}]}`
	must(0, os.WriteFile(config, fmt.Appendf([]byte("---\n"), format, server.URL), 0o600))
	t.Setenv("KUBECACHEDIR", dir)

	_, failure := render(t, "--is-upgrade", "--dry-run=server", "--kubeconfig", config, "--set", "members=1,admin.enabled=false")
	got := regexp.MustCompile(`rm coord-\d`).FindAllString(failure, -1)
	if want := []string{"rm coord-3", "rm coord-2", "rm coord-1"}; !slices.Equal(got, want) {
		t.Errorf("the error has the steps %q, want %q: %s", got, want, failure)
	}
}
