#!/usr/bin/env bash
# Runs each fuzz target for FUZZTIME (default 30s).
source "$(dirname "$0")/common.bash"

git grep -Eo '^func Fuzz[A-Za-z]+' -- '*_test.go' | while IFS=': ' read -r file _ target; do
	echo "fuzz $(dirname "$file") $target"
	go test -C "$(dirname "$file")" -run '^$' -fuzz "^$target\$" \
		-fuzztime "${FUZZTIME:-30s}" -fuzzminimizetime 5x </dev/null
done
