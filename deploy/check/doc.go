// Package check tests the systemd unit, the Helm chart, the Kubernetes manifests and the compose
// files. It compares them with the program, and with each other. It has no code of its own.
// systemd-analyze and the packages of Helm, Kustomize and Kubernetes judge everything else.
// cluster.sh tries the chart in a real Kubernetes cluster.
//
// It is a module of its own, so that raftlookupd needs nothing of Kubernetes. What a replica does
// when it runs is tested by e2e.
package check
