#!/usr/bin/env bash
# Runs the packages' own benchmarks, in a format for benchstat.
source "$(dirname "$0")/common.bash"

go test -run '^$' -bench . -benchmem ./...
