package kube

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
)

var local = flag.Bool("local", false, "TestLocalCluster serves until it is interrupted")

// TestLocalCluster runs the cluster for a person who wants to try the manual.
func TestLocalCluster(t *testing.T) {
	if !*local {
		t.Skip("needs -local; see .ci/kubernetes")
	}
	interrupted, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c := startCluster(t)
	fmt.Printf(`
Kubernetes is ready. In another terminal:

  export KUBECONFIG=%s/kubeconfig PATH=%s:%s:$PATH

kubectl port-forward doesn't work. The Service coord of the namespace coord is at https://%s.
Stop with Ctrl-C, or: kill %d

`, c.dir, filepath.Dir(must(exec.LookPath("helm"))), filepath.Dir(c.program("VERSION")), c.addr("coord", service), os.Getpid())
	<-interrupted.Done()
}
