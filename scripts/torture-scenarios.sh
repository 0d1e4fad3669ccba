#!/usr/bin/env bash
# Runs each of the fixed torture scenarios.
source "$(dirname "$0")/common.bash"

exec make torture TORTUREFLAGS="-scenario all ${TORTUREFLAGS:-}"
