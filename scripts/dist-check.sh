#!/usr/bin/env bash
# Checks that builds are reproducible, and installs, upgrades and removes the packages under
# systemd. Requires root, mmdebstrap and systemd-nspawn.
source "$(dirname "$0")/common.bash"

go test -C deploy -count=1 -timeout 30m ./release/...
