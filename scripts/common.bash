# Sourced by every script: strict mode, the repository root as the working directory, and the same
# Go settings as the Makefile, so that each package is compiled once.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

[[ ${GOFLAGS:-} == *-trimpath* ]] || GOFLAGS="${GOFLAGS:-} -trimpath"
export GOFLAGS GOWORK=off CGO_ENABLED=${CGO_ENABLED:-0}

# build_for_image runs go build for Linux, whatever this machine runs.
build_for_image() {
	GOOS=linux CGO_ENABLED=0 go build "$@"
}

compose() {
	if docker compose version >/dev/null 2>&1; then
		docker compose "$@"
	else
		docker-compose "$@"
	fi
}
