#!/usr/bin/env bash
# Plants N bugs in PKG, one at a time, and lists the bugs that the tests miss. Example:
# PKG=./cluster/... TESTED_BY=./simulation/... N=20 SEED=1 scripts/mutants.sh
source "$(dirname "$0")/common.bash"

go build -C tools -o "$PWD/bin/mutants" ./cmd/mutants
exec bin/mutants -pkg "${PKG:-./fsm}" -tested-by "${TESTED_BY:-}" -n "${N:-20}" -seed "${SEED:-1}" "$@"
