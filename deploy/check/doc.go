// Package check tests the systemd unit, the Helm chart, the Kubernetes manifests and the compose
// files against the program and against each other. The package consists only of tests, which leave
// syntax and schema validation to systemd-analyze and to the Helm, Kustomize and Kubernetes
// libraries. cluster.sh tests the chart in a real Kubernetes cluster.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The package is outside the root module, so that raftlookupd does not depend on Kubernetes. The
// runtime behavior of replicas is tested in e2e.
package check
