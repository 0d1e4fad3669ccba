#!/usr/bin/env bash
# Tests the release binaries on this platform, and those for linux/arm64 if QEMU is installed.
source "$(dirname "$0")/common.bash"

SMOKE=1 go test -count=1 -timeout 30m ./internal/lib/platform ./cluster/internal/storage ./cmd/raftlookupd
