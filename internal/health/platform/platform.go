// Package platform tells what runs a process, so that advice names the tools that exist there.
package platform

import (
	"os"
	"regexp"
	"strconv"
)

// The names of the platforms.
const (
	Pod       = "pod"
	Container = "container"
	Systemd   = "systemd"
	Process   = "process"
)

// Platform is what runs a process. The zero value is unknown.
type Platform struct {
	Name      string `json:"name" enum:"pod,container,systemd,process"`
	Namespace string `json:"namespace,omitempty" doc:"of the pod, if it is known"`
}

// Current returns the platform of this process.
//
// A file such as /.dockerenv would mislead in a container that is used like a machine, and the variables of systemd alone would in a
// terminal that systemd has started.
func Current() Platform {
	main := os.Getenv("SYSTEMD_EXEC_PID") // from systemd 248 on
	switch {
	case os.Getenv("KUBERNETES_SERVICE_HOST") != "":
		return Platform{Pod, namespace()}
	case os.Getenv("INVOCATION_ID") != "" && (main == "" || main == strconv.Itoa(os.Getpid())):
		return Platform{Name: Systemd}
	case os.Getenv("container") != "" || os.Getpid() == 1:
		return Platform{Name: Container}
	}
	return Platform{Name: Process}
}

// namespace reads the pod's search domain, because coord's pods mount no service account.
func namespace() string {
	text, _ := os.ReadFile("/etc/resolv.conf")
	if m := regexp.MustCompile(`(?m)^search\s+([a-z0-9-]+)\.svc\.`).FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return ""
}

// Isolated reports whether the process has a file system of its own. In coord's image, that is read-only and has no other program.
func (p Platform) Isolated() bool { return p.Name == Pod || p.Name == Container }

// The following methods return a program and its arguments, or nil if the platform has none for the purpose. A member has the name
// of its pod, or of its service in Compose.

// Start returns the command that starts a member. Kubernetes does that itself, so the command shows what prevents it.
func (p Platform) Start(member string) []string {
	return p.choose([]string{"systemctl", "start", "coord"}, []string{"start", member}, []string{"describe", "pod", member})
}

// Restart returns the command that restarts a member.
func (p Platform) Restart(member string) []string {
	return p.choose([]string{"systemctl", "restart", "coord"}, []string{"restart", member}, []string{"delete", "pod", member})
}

// Log returns the command that shows the end of a member's log.
func (p Platform) Log(member string) []string {
	logs := []string{"logs", "--tail", "100", member}
	return p.choose([]string{"journalctl", "-u", "coord", "-n", "100"}, logs, logs)
}

// EarlierLog is like Log, for a member that has started again. Kubernetes keeps the log of each start apart.
func (p Platform) EarlierLog(member string) []string {
	if p.Name == Pod {
		return append(p.Log(member), "--previous")
	}
	return p.Log(member)
}

// Exec returns the words that run coord in the pod or container with this host name. Without a terminal, the output can be binary.
func (p Platform) Exec(host string, terminal bool) []string {
	words := []string{"exec", host}
	if terminal {
		words = []string{"exec", "-it", host}
	}
	if p.Name == Pod {
		return p.kubectl(append(words, "--", "/coord"))
	}
	return append(append([]string{"docker"}, words...), "/coord")
}

func (p Platform) choose(systemd, compose, kubectl []string) []string {
	switch p.Name {
	case Systemd:
		return systemd
	case Container:
		return append([]string{"docker", "compose"}, compose...)
	case Pod:
		return p.kubectl(kubectl)
	}
	return nil
}

func (p Platform) kubectl(args []string) []string {
	if p.Namespace == "" {
		return append([]string{"kubectl"}, args...)
	}
	return append([]string{"kubectl", "-n", p.Namespace}, args...)
}
