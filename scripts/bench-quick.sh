#!/usr/bin/env bash
# Runs the benchmark with small sizes, to check that it works.
source "$(dirname "$0")/common.bash"

exec make bench BENCHFLAGS="-quick ${BENCHFLAGS:-}"
