#!/usr/bin/env bash
# Runs two one-minute torture tests side by side: seed 1 with the race detector, and a random seed.
source "$(dirname "$0")/common.bash"

read -ra flags <<<"${TORTUREFLAGS:-}"
go build -C e2e -o "$PWD/bin/torture" ./cmd/torture
cd e2e

status=0
../bin/torture -seed 1 -race -minutes 1 "${flags[@]}" >../bin/torture-1.log 2>&1 &
../bin/torture -minutes 1 "${flags[@]}" || status=$?
wait $! || status=$?
cat ../bin/torture-1.log
exit "$status"
