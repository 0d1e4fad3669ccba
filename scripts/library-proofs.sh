#!/usr/bin/env bash
# Checks that hashicorp/raft still has the bugs that we work around. Run it after changing go.mod.
source "$(dirname "$0")/common.bash"

LIBRARY_PROOFS=1 go test -count=1 ./cluster/librarybugs
