#!/usr/bin/env bash
# Validates the systemd units, the Helm chart, the Kubernetes manifests and the Compose files.
source "$(dirname "$0")/common.bash"

go test -C deploy -count=1 -timeout 20m ./check/...
