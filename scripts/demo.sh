#!/usr/bin/env bash
# Runs the demonstration in e2e/demo, on free loopback ports and in a temporary directory.
source "$(dirname "$0")/common.bash"

export E2E_PROGRAMS=$PWD/bin/demo
echo "Building raftlookupd and nsqd into bin/demo"
go build -o "$E2E_PROGRAMS/" ./cmd/raftlookupd
go build -C e2e -o "$E2E_PROGRAMS/" github.com/nsqio/nsq/apps/nsqd
go test -C e2e -c -vet=off -o "$E2E_PROGRAMS/" ./demo

# An interrupted test does not remove its directories, so this script does.
TMPDIR=$(mktemp -d)
export TMPDIR
clean_up() {
	kill $(jobs -p) || true
	wait
	rm -rf "$TMPDIR"
} 2>/dev/null
trap clean_up EXIT
trap 'exit 130' INT TERM HUP
"$E2E_PROGRAMS/demo.test" -test.run '^TestDemo$' -test.timeout 5m &
wait $!
