// Package kube tests the Helm chart in deploy/chart, and the plain manifests that are rendered from it.
//
// The tests of the rendering need helm. The others need -kubernetes, and start the real API server and controllers on loopback. The
// package stands in for the rest of a cluster: scheduler, kubelet, volumes, Services and cert-manager. A container is a process, and a
// volume a directory. .ci/kubernetes installs the programs.
//
//	.ci/kubernetes local                     # a cluster in which to try the manual, until Ctrl-C
//	.ci/kubernetes cluster                   # follows the manual on Kubernetes; CI leaves it out, because it takes 20 minutes
//	.ci/kubernetes cluster -run TestChart    # installation, upgrades, a pod that is down, a wrong image, scaling and a restore
//
// The script installs Helm, etcd and Kubernetes 1.34 with micromamba, unless they are in PATH. Without these programs, TestKubernetesPods
// in test/e2e runs the pods of the plain manifests.
//
// # The local cluster
//
// ".ci/kubernetes local" prints the line that points kubectl and helm at the cluster. It differs from a real one:
//
//   - Every image runs the code of the checkout. The tag of the last release runs that release, and a tag with the word "wrong"
//     can't be pulled.
//   - The pod coord-N runs on node-N. "kubectl drain node-0" takes it down until "kubectl uncordon node-0".
//   - kubectl exec and logs work, but not port-forward. Use the address that the script prints.
//   - There is no DNS, NetworkPolicy, resource limit or liveness probe, and mounted files aren't updated.
package kube
