// Package kube tests the Helm chart in deploy/chart, and the plain manifests that are rendered from it.
//
// The tests of the rendering need helm. The others need -kubernetes, and start the real API server and controllers on loopback. The
// package stands in for the rest of a cluster: scheduler, kubelet, volumes, Services and cert-manager. A container is a process, and a
// volume a directory. .ci/kubernetes installs the programs.
package kube
