package kube

import (
	"encoding/base64"
	"os"
	"regexp"
	"strings"
	"time"
)

// These types have the fields of Kubernetes' objects that the tests use. YAML's decoder reads both manifests and the API's JSON.

type metadata struct {
	Name, Namespace, UID string
	Labels               map[string]string
	Deadline             time.Time `yaml:"deletionTimestamp"`
}

func (m metadata) deleted() bool { return !m.Deadline.IsZero() }

// object is anything but a pod.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	Spec     struct {
		Unschedulable bool // of a Node

		SecretName  string   `yaml:"secretName"` // of a Certificate, like the following
		CommonName  string   `yaml:"commonName"`
		DNSNames    []string `yaml:"dnsNames"`
		IPAddresses []string `yaml:"ipAddresses"`
		IsCA        bool     `yaml:"isCA"`
	}
	Status struct {
		Phase      string
		Conditions []any
	}
}

// files returns the content of a Secret or ConfigMap.
func (o object) files() map[string][]byte {
	files := map[string][]byte{}
	for key, value := range o.Data {
		files[key] = []byte(value)
		if o.Kind == "Secret" {
			files[key] = must(base64.StdEncoding.DecodeString(value))
		}
	}
	return files
}

type pod struct {
	Metadata metadata
	Spec     struct {
		Node          string `yaml:"nodeName"`
		RestartPolicy string `yaml:"restartPolicy"`
		Containers    []container
		Volumes       []volume
	}
}

type container struct {
	Name, Image string
	Args        []string
	Env         []struct {
		Name, Value string
		From        map[string]any `yaml:"valueFrom"`
	}
	EnvFrom []struct {
		ConfigMap source `yaml:"configMapRef"`
	} `yaml:"envFrom"`
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Lifecycle struct {
		PreStop struct {
			Exec  struct{ Command []string }
			Sleep struct{ Seconds int }
		} `yaml:"preStop"`
	}
	Readiness struct {
		Get struct{ Path string } `yaml:"httpGet"`
	} `yaml:"readinessProbe"`
}

// args returns the arguments as the kubelet passes them on. The chart has no $(NAME) for it to expand.
func (c container) args() (args []string) {
	for _, arg := range c.Args {
		args = append(args, strings.ReplaceAll(arg, "$$", "$"))
	}
	return args
}

// addEnv adds the container's own variables. The only one that comes from a field is the name of the pod.
func (c container) addEnv(env map[string]string, pod string) {
	for _, v := range c.Env {
		env[v.Name] = v.Value
		if v.From != nil {
			env[v.Name] = pod
		}
	}
}

type volume struct {
	Name  string
	Claim struct {
		Name string `yaml:"claimName"`
	} `yaml:"persistentVolumeClaim"`
	Projected struct{ Sources []map[string]source }
}

// source names a Secret or ConfigMap.
type source struct {
	Name     string
	Optional bool
	Items    []struct{ Key, Path string }
}

// imageEnv returns the variables of the image.
func imageEnv() map[string]string {
	env := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^ENV (\w+)=(.*)$`).FindAllStringSubmatch(string(must(os.ReadFile(root+"/Dockerfile"))), -1) {
		env[m[1]] = m[2]
	}
	return env
}
