#!/usr/bin/env bash
# Tests the Helm chart in a Kubernetes cluster. Requires kind, kubectl, helm and jq.
source "$(dirname "$0")/common.bash"

make build image image-nsq
kind create cluster --name raftlookupd --kubeconfig bin/kubeconfig --wait 5m
trap 'kind delete cluster --name raftlookupd' EXIT
kind load docker-image --name raftlookupd raftlookupd:latest raftlookupd-nsq:latest
KUBECONFIG=$PWD/bin/kubeconfig bash deploy/check/cluster.sh
