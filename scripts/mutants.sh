#!/usr/bin/env bash
# Plants bugs, one at a time, and lists the bugs that the tests miss. With SINCE, it plants every
# possible bug in the shipped code that has changed since that commit. Otherwise it plants N bugs in
# PKG. Examples:
# SINCE=HEAD scripts/mutants.sh
# PKG=./cluster/... TESTED_BY=./simulation/... N=20 SEED=1 scripts/mutants.sh
source "$(dirname "$0")/common.bash"

if [[ -n ${SINCE:-} ]]; then
	: "${PKG:=./cmd/...,./cluster/...,./discovery,./fsm,./httpapi/...,./internal/...,./tcpproto}"
	: "${TESTED_BY=./...}" "${N:=0}"
fi

go build -C tools -o "$PWD/bin/mutants" ./cmd/mutants
exec bin/mutants -pkg "${PKG:-./fsm}" -tested-by "${TESTED_BY:-}" -since "${SINCE:-}" -n "${N:-20}" -seed "${SEED:-1}" "$@"
