package kube

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// at returns the value at a path of keys and indexes in a manifest, or nil.
func at(manifest string, path ...any) any {
	v := decode[any](manifest)
	for _, step := range path {
		switch step := step.(type) {
		case string:
			m, _ := v.(map[string]any)
			v = m[step]
		case int:
			v = v.([]any)[step]
		}
	}
	return v
}

// releasedFile skips the rest of the test in a source archive or a shallow clone.
func releasedFile(t *testing.T, version, path string) []byte {
	t.Helper()
	content, err := testenv.ReleaseFile(root, version, path)
	if errors.Is(err, testenv.ErrNoCommit) {
		t.Skip(err)
	}
	return must(content, err)
}

func valuesFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "values.yaml")
	must(0, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// everything returns the objects of an installation, a restore and a survivor.
func everything(t *testing.T, args ...string) map[string]string {
	all := objects(t, append([]string{"--set", "members=0,survivor=coord-2"}, args...)...)
	maps.Copy(all, objects(t, append([]string{"--set", "restore=true"}, args...)...))
	maps.Copy(all, objects(t, append([]string{"--set", "monitoring.enabled=true"}, args...)...))
	return all
}

// pods has the path of each pod in its object.
var pods = map[string][]any{
	"StatefulSet/coord": {"spec", "template"}, "Job/coord-first-start": {"spec", "template"}, "Pod/coord-restore": nil, "Pod/coord-2-survivor": nil,
}

func expectAt(t *testing.T, all map[string]string, name string, want any, path ...any) {
	t.Helper()
	if got := at(all[name], path...); !reflect.DeepEqual(got, want) {
		t.Errorf("%s has %#v at %v, want %#v", name, got, path, want)
	}
}

func expectInPods(t *testing.T, all map[string]string, want any, path ...any) {
	t.Helper()
	for name, pod := range pods {
		expectAt(t, all, name, want, append(pod[:len(pod):len(pod)], path...)...)
	}
}

// Kubernetes replaces the pods that stay if their template changes. Together with the deleted ones, these may be all.
func TestMembersLeaveTemplateAlone(t *testing.T) {
	three := at(objects(t)["StatefulSet/coord"], "spec", "template")
	expectAt(t, objects(t, "--set", "members=1"), "StatefulSet/coord", three, "spec", "template")
}

func TestLabelsAndSecurityContexts(t *testing.T) {
	all := everything(t, "--values", valuesFile(t, `
commonLabels: {cost-center: 1000000, service: shop}
commonAnnotations: {owner: "ops: 1"}
podLabels: {scanned: true}
podAnnotations: {port: 7070}
podSecurityContext: {fsGroup: null, runAsUser: 1000620000}
containerSecurityContext: {readOnlyRootFilesystem: false}
`))
	for name := range all {
		expectAt(t, all, name, "1000000", "metadata", "labels", "cost-center")
		expectAt(t, all, name, "ops: 1", "metadata", "annotations", "owner")
	}
	expectAt(t, all, "Service/coord-members", "members", "metadata", "labels", "service")
	expectAt(t, all, "Certificate/coord-members", "shop", "spec", "secretTemplate", "labels", "service")
	expectAt(t, all, "StatefulSet/coord", nil, "spec", "template", "metadata", "annotations", "owner")
	expectInPods(t, all, "1000000", "metadata", "labels", "cost-center")
	expectInPods(t, all, "true", "metadata", "labels", "scanned")
	expectInPods(t, all, "7070", "metadata", "annotations", "port")
	expectInPods(t, all, decode[any](`{runAsNonRoot: true, runAsUser: 1000620000, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}`),
		"spec", "securityContext")
	expectInPods(t, all, decode[any](`{readOnlyRootFilesystem: false, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}`),
		"spec", "containers", 0, "securityContext")

	// Kubernetes refuses an upgrade that changes these.
	old := releasedFile(t, testenv.LastRelease, "deploy/kubernetes/members.yaml")
	_, set, _ := strings.Cut(string(old), "kind: StatefulSet\n")
	for _, field := range []string{"selector", "serviceName", "podManagementPolicy"} {
		expectAt(t, all, "StatefulSet/coord", at(set, "spec", field), "spec", field)
	}

	// The API server adds the type to each claim itself, so naming it changes nothing.
	claims := at(set, "spec", "volumeClaimTemplates").([]any)
	for _, claim := range claims {
		maps.Copy(claim.(map[string]any), fields{"apiVersion": "v1", "kind": "PersistentVolumeClaim"})
	}
	expectAt(t, all, "StatefulSet/coord", claims, "spec", "volumeClaimTemplates")
}

func TestGracePeriod(t *testing.T) {
	for values, want := range map[string]int{
		"":                                       3600,
		"terminationGracePeriodSeconds: null":    3600,
		"terminationGracePeriodSeconds: 600":     600,
		"terminationGracePeriodSeconds: 2000000": 2000000, // Helm would print it as 2e+06
	} {
		all := objects(t, "--values", valuesFile(t, values))
		expectAt(t, all, "StatefulSet/coord", want, "spec", "template", "spec", "terminationGracePeriodSeconds")
		expectAt(t, all, "StatefulSet/coord", fmt.Sprintf("--timeout=%ds", want-300),
			"spec", "template", "spec", "containers", 0, "lifecycle", "preStop", "exec", "command", 4)
	}
}

func TestCertificateCoversEveryAddress(t *testing.T) {
	all := objects(t, "--namespace", "shop", "--set", "tls.clusterDomain=example")
	cert := x509.Certificate{DNSNames: decode[object](all["Certificate/coord-members"]).Spec.DNSNames}

	for _, host := range []string{"coord", "coord-members", "coord-0.coord-members"} {
		for _, domain := range []string{".shop.svc", ".shop.svc.example"} {
			if err := cert.VerifyHostname(host + domain); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestOpenShift(t *testing.T) {
	expectInPods(t, everything(t), 65532, "spec", "securityContext", "fsGroup")
	expectInPods(t, everything(t, "--api-versions", "security.openshift.io/v1"), nil, "spec", "securityContext", "fsGroup")
}

func TestNamesStayText(t *testing.T) {
	for name, text := range everything(t, "--set-string", "image=123,admin.secret=123,tls.secret=123,tls.trust=123,storage.class=123") {
		if bare := regexp.MustCompile(`.*: 123\b.*`).FindString(text); bare != "" {
			t.Errorf("%s has a name as a number: %s", name, bare)
		}
	}
}

func TestMemoryRequest(t *testing.T) {
	for set, want := range map[string]string{
		"resources.limits.memory=4Gi":                               "4Gi",
		"resources.limits.memory=512Mi":                             "512Mi",
		"resources.limits.memory=4Gi,resources.requests.memory=2Gi": "2Gi",
		"resources.limits=null":                                     "1Gi",
	} {
		expectAt(t, objects(t, "--set", set), "StatefulSet/coord", want, "spec", "template", "spec", "containers", 0, "resources", "requests", "memory")
	}
}

// TestFilesOfTheManual renders the example of docs/reference/chart.md.
func TestFilesOfTheManual(t *testing.T) {
	example := regexp.MustCompile("(?s)### Files and variables.*?```yaml\n(.*?)```").FindSubmatch(must(os.ReadFile(root + "/docs/reference/chart.md")))[1]
	all := objects(t, "--values", valuesFile(t, string(example)+"extraEnvFrom: [{secretRef: {name: more}}]"))
	pod := fmt.Sprint(at(all["StatefulSet/coord"], "spec", "template", "spec"))
	for _, want := range []string{
		"--zk-sasl-users=/sasl/users", "map[name:sasl secret:map[secretName:zk-users]]", "map[mountPath:/sasl name:sasl readOnly:true]",
		"map[name:COORD_SUPER valueFrom:map[secretKeyRef:map[key:digest name:zk-super]]]", "map[secretRef:map[name:more]]",
	} {
		if !strings.Contains(pod, want) {
			t.Errorf("the pod lacks %s: %s", want, pod)
		}
	}
}

// With "helm upgrade --reuse-values", the values.yaml of the old chart takes the place of the new one.
func TestValuesOfLastRelease(t *testing.T) {
	want, _ := render(t, "--set", "admin.secret=own")
	chart := filepath.Join(t.TempDir(), "deploy/chart")
	must(0, os.CopyFS(chart, os.DirFS(root+"/deploy/chart")))
	must(0, os.Remove(chart+"/alerts.yml"))
	must(0, os.WriteFile(chart+"/values.yaml", releasedFile(t, testenv.LastRelease, "deploy/chart/values.yaml"), 0o600))
	got, err := exec.Command("helm", "template", "coord", chart, "-n", "coord", "--kube-version=1.30.0", "--set", "admin.secret=own,image="+image).CombinedOutput()
	if err != nil || string(got) != want {
		t.Errorf("with the values of release %s, the chart renders this, with the error %v:\n%s\nwant:\n%s", testenv.LastRelease, err, got, want)
	}
}
