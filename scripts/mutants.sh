#!/usr/bin/env bash
# Plants N bugs in PKG, one at a time, and lists the bugs that the tests miss. Example:
# PKG=./fsm,./httpapi N=20 SEED=1 scripts/mutants.sh
source "$(dirname "$0")/common.bash"

go build -C tools -o "$PWD/bin/mutants" ./cmd/mutants
exec bin/mutants -pkg "${PKG:-./fsm}" -n "${N:-20}" -seed "${SEED:-1}" "$@"
