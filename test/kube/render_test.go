package kube

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/test/testenv"
)

var update = flag.Bool("update", false, "write the plain manifests")

const (
	root  = "../.."
	image = "registry.example.com/coord:VERSION"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// needHelm skips the test unless Helm has the version of .ci/kubernetes. The tests compare its output and its messages.
func needHelm(t *testing.T) {
	testenv.NeedVersion(t, "4", `(?m)^v4\.`, "helm", "version", "--short")
}

// render runs helm template. The error has Helm's message.
func render(t *testing.T, args ...string) (text, failure string) {
	needHelm(t)
	var messages strings.Builder
	cmd := exec.Command("helm", append([]string{"template", "coord", root + "/deploy/chart", "-n", "coord", "--kube-version=1.30.0", "--set", "image=" + image}, args...)...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return "", err.Error() + ": " + messages.String()
	}
	return string(out), ""
}

// plain returns one template as a plain manifest. Helm sorts its objects by kind. Its annotations must go, because Argo CD would follow them.
func plain(t *testing.T, file string) string {
	values := "tls.trust=coord-trust,monitoring.enabled=true"
	if file == "restore.yaml" {
		values += ",restore=true"
	}
	if file == "survivor.yaml" {
		values += ",members=0,survivor=coord-2"
	}
	text, failure := render(t, "--set", values, "--show-only", "templates/"+file)
	if failure != "" {
		t.Fatalf("helm template of %s: %s", file, failure)
	}
	text = regexp.MustCompile(`(?m)^(# Source: .*|  annotations: \{.*"helm\.sh/.*| *)\n`).ReplaceAllString(text, "")
	return "# Rendered from deploy/chart; see \"coord manual kubernetes-manifests\".\n" + strings.TrimPrefix(text, "---\n")
}

func TestPlainManifests(t *testing.T) {
	for _, path := range must(filepath.Glob(root + "/deploy/kubernetes/*.yaml")) {
		want := plain(t, filepath.Base(path))
		if *update {
			must(0, os.WriteFile(path, []byte(want), 0o644))
		}
		if got := string(must(os.ReadFile(path))); got != want {
			t.Errorf("%s isn't what the chart renders. Change the chart, and run go test ./test/kube -run TestPlainManifests -update. Rendered:\n%s", path, want)
		}
	}
}

// objects renders the chart, and returns the objects by "kind/name".
func objects(t *testing.T, args ...string) map[string]string {
	t.Helper()
	text, failure := render(t, args...)
	if failure != "" {
		t.Fatalf("helm template %q: %s", args, failure)
	}
	all := map[string]string{}
	for doc := range strings.SplitSeq(text, "---\n") {
		if o := decode[object](doc); o.Kind != "" {
			all[o.Kind+"/"+o.Metadata.Name] = doc
		}
	}
	return all
}

func decode[T any](text string) (v T) {
	must(0, yaml.Unmarshal([]byte(text), &v))
	return v
}

func TestAlertRules(t *testing.T) {
	type rules struct {
		Groups []struct {
			Name  string
			Rules []map[string]any
		}
	}
	got := decode[struct{ Spec rules }](objects(t, "--set", "monitoring.enabled=true", "-n", "prod")["PrometheusRule/coord"]).Spec
	want := decode[rules](string(must(os.ReadFile(root + "/docs/prometheus/alerts.yml"))))
	for _, group := range want.Groups {
		for _, rule := range group.Rules {
			rule["expr"] = "(" + rule["expr"].(string) + `) and on (namespace) label_replace(vector(1), "namespace", "prod", "", "")`
		}
	}
	if len(want.Groups) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the PrometheusRule has %v; want the rules of docs/prometheus/alerts.yml, limited to the namespace", got)
	}
}

// TestValuesReachMembers reads the options of the rendered pod as a member would.
func TestValuesReachMembers(t *testing.T) {
	values := valuesFile(t, `
members: 5
zookeeper: {plain: true, tls: true}
backups: {enabled: false}
options: {max-connections: 1000000, allow-host: [a, 1000000], fast-http: false, journal-size: 0, log-level: null, audit-log: "/$$/$(COORD_NAME)"}
extraEnv: [{name: COORD_MAX_REQUESTS, value: 1000000}]
`)
	all := objects(t, "--values", values)
	pod := decode[struct{ Spec struct{ Template pod } }](all["StatefulSet/coord"]).Spec.Template.Spec.Containers[0]
	env := imageEnv()
	for _, from := range pod.EnvFrom {
		maps.Copy(env, decode[object](all["ConfigMap/"+from.ConfigMap.Name]).Data)
	}
	pod.addEnv(env, "coord-4")
	c, flags := config.New(), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.Register(flags)
	must(0, flags.Parse(pod.args()[1:]))
	must(0, c.Load(flags, func(name string) (string, bool) { return env[name], true }))
	got := map[string]string{}
	for _, s := range c.Effective() {
		got[s.Name] = s.Value
	}
	for name, want := range map[string]string{
		"max-connections": "1000000", "allow-host": "a,1000000", "fast-http": "false", "journal-size": "0B", "log-level": "info",
		"zk-listen": ":2181", "zk-tls-listen": ":2281", "backup-dir": "", "admin-token-file": "/admin/token",
		"audit-log": "/$$/$(COORD_NAME)", "max-requests": "1000000",
	} {
		if got[name] != want {
			t.Errorf("the member has %s=%q, want %q", name, got[name], want)
		}
	}
	if len(c.Cluster) != 5 {
		t.Errorf("the member has the list %v, want five members", c.Cluster)
	}
	if token := string(decode[object](all["Secret/coord-admin"]).files()["token"]); !spec.IsToken(token) {
		t.Errorf("the Secret has %q, want %s", token, spec.TokenForm)
	}
}

// The members listen on all addresses, so they need one of the two options for a new cluster.
func TestOpenOnlyOnRequest(t *testing.T) {
	for set, want := range map[string]map[string]string{
		"admin.enabled=true":  {"COORD_ADMIN_TOKEN_FILE": "/admin/token"},
		"admin.enabled=false": {"COORD_INSECURE": "true"},
	} {
		if got := decode[object](objects(t, "--set", set)["ConfigMap/coord-access"]).Data; !maps.Equal(got, want) {
			t.Errorf("with %s, the members get %v; want %v", set, got, want)
		}
	}
}

func TestOwnSecrets(t *testing.T) {
	all := objects(t, "--set", "tls.secret=my-tls,admin.secret=my-token,monitoring.enabled=true")
	for name, text := range all {
		own := slices.ContainsFunc([]string{"cert-manager.io", "coord-admin", "kind: Secret"}, func(s string) bool { return strings.Contains(text, s) })
		if own {
			t.Errorf("with the user's own Secrets, %s makes or uses one of the chart:\n%s", name, text)
		}
	}
	if set := all["StatefulSet/coord"]; strings.Count(set, "my-tls") != 2 || !strings.Contains(set, "my-token") {
		t.Errorf("the pods don't mount my-tls and my-token:\n%s", set)
	}
}

// A pod without the Secret for the registry would fail only in a restore, or at the end of the installation.
func TestPodFields(t *testing.T) {
	all := everything(t, "--set", "pod.imagePullSecrets[0].name=my-registry")
	expectInPods(t, all, "my-registry", "spec", "imagePullSecrets", 0, "name")
}

func TestWrongValues(t *testing.T) {
	for set, want := range map[string]string{
		"image=":                            "set the value image",
		"replicas=5":                        "replicas",
		"storage.size=10GB":                 "size",
		"resources.limit.memory=2Gi":        "limit",
		"options.log_level=debug":           "log_level",
		"members=9":                         "members",
		"zookeeper.enabled=true":            "enabled",
		"options.name=x":                    "the chart sets this option itself",
		"members=0,restore=true":            "size of the restored cluster",
		"replicaCount=5":                    "use members",
		"nodeSelector.disk=ssd":             "use pod.nodeSelector",
		"commonLabels.team=a b":             "team",
		"terminationGracePeriodSeconds=30":  "600",
		"survivor=coord-2":                  "needs members=0",
		"members=0,survivor=2":              "survivor",
		"podLabels.app=shop":                "selects its pods",
		"commonLabels.app=shop":             "selects its pods",
		"extraVolumes[0].name=data":         "choose another name",
		"extraEnv[0].name=COORD_CLUSTER":    "sets COORD_CLUSTER itself",
		"extraEnv[0].name=COORD_BACKUP_DIR": "use options.backup-dir",

		"extraVolumes[0].name=a,extraVolumes[0].secret.secretName=456":                             "secretName",
		"extraVolumeMounts[0].name=a,extraVolumeMounts[0].mountPath=/a":                            "no volume named a",
		"extraVolumes[0].name=a,extraVolumeMounts[0].name=a,extraVolumeMounts[0].mountPath=/data/": "choose another path",
	} {
		if _, failure := render(t, "--set", set); !strings.Contains(failure, want) {
			t.Errorf("helm template --set %s: the error is %q, want one with %q", set, failure, want)
		}
	}
}
