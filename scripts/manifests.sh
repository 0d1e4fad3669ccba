#!/usr/bin/env bash
# Regenerates the Kubernetes manifests from the Helm chart in deploy/helm.
source "$(dirname "$0")/common.bash"

go test -C deploy/check -count=1 -run '^TestManifestsComeFromTheChart$' . -update
