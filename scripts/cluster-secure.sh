#!/usr/bin/env bash
# Runs three local replicas with TLS, authentication and limits.
source "$(dirname "$0")/common.bash"

scripts/build.sh
exec bash deploy/secure/cluster.sh
