#!/usr/bin/env bash
# Runs the end-to-end tests. E2ESUITES selects suites, as in E2ESUITES=./compat, and E2EPACKAGES runs
# that many at a time.
source "$(dirname "$0")/common.bash"

export E2E_PROGRAMS=$PWD/bin/e2e
cd e2e
go run ./cmd/prepare "$E2E_PROGRAMS"

timeout=30m
[[ ${E2E_LONG:-} != 1 ]] || timeout=60m
run() { go test -count=1 -vet=off -timeout $timeout "$@"; }

if [[ -n ${E2ESUITES:-} ]]; then
	read -ra suites <<<"$E2ESUITES"
	run -p "${E2EPACKAGES:-1}" "${suites[@]}"
	exit
fi

# Other suites would starve this test's containers; see e2e/DESIGN.md.
alone='^TestContainers$'

status=0
packages=$(go list ./...)
# The suites mostly wait, so they run in two lanes. Those that start ten clusters at a time share the
# first lane, because two of them together overload two cores. upgrade is there to even out the lanes.
first=(partitions diagnosis parity environments slowio upgrade)
if [[ ${E2E_LONG:-} == 1 ]]; then
	first+=(manual)
else
	# The manual's recipes take longest by far, so only check that each of them has a test.
	run -run '^TestEveryProcedureIsRun$' ./manual || status=$?
	packages=$(grep -v '/e2e/manual$' <<<"$packages")
fi

if [[ -n ${E2EPACKAGES:-} ]]; then
	mapfile -t suites <<<"$packages"
	run -p "$E2EPACKAGES" -skip "$alone" "${suites[@]}" || status=$?
else
	mapfile -t second < <(grep -vE "/e2e/($(IFS='|' && echo "${first[*]}"))$" <<<"$packages")
	run -p 1 "${first[@]/#/./}" &
	run -p 1 -skip "$alone" "${second[@]}" || status=$?
	wait $! || status=$?
fi
run -run "$alone" ./features || status=$?
exit "$status"
