#!/usr/bin/env bash
# Runs the manual's recipes twice, with real nsqds and counted messages. This includes the longer
# ones that need E2E_LONG=1. Requires root, Docker and `make test-tools`.
source "$(dirname "$0")/common.bash"

# lifecycle-check.sh runs the first, and the others repeat nothing.
skip='Lifecycle|ImageRunsAsNsqlookupd|BackupOfAReplica|BackupsOnAFullVolume|OverlayLists|KeyRotationWaits'
E2E_LONG=1 go test -C e2e -count=1 -vet=off -timeout 30m -skip "^Test($skip)" ./manual
