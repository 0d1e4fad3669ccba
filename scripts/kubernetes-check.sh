#!/usr/bin/env bash
# Tests the Helm chart in a Kubernetes cluster. Requires kind, kubectl, helm and jq.
source "$(dirname "$0")/common.bash"

make build image image-nsq
kind create cluster --name raftlookupd --kubeconfig bin/kubeconfig --wait 5m
trap 'kind delete cluster --name raftlookupd' EXIT
kind load docker-image --name raftlookupd raftlookupd:latest raftlookupd-nsq:latest
export KUBECONFIG=$PWD/bin/kubeconfig

# cluster.sh needs one DNS cache of 30 s. kubeadm starts two servers, and exempts the cluster's own names from their caches.
kubectl -n kube-system get configmap coredns -o json |
	jq '.data.Corefile |= gsub(" *disable (success|denial) .*\n"; "")' | kubectl replace -f -
kubectl -n kube-system scale deployment coredns --replicas 1
kubectl -n kube-system rollout restart deployment coredns
kubectl -n kube-system rollout status deployment coredns --timeout 5m

bash deploy/check/cluster.sh
