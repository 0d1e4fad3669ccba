#!/usr/bin/env bash
# Runs all unit, simulation and end-to-end tests with E2E_LONG=1, so that it includes every test that
# takes minutes. Requires root, Docker and `make test-tools`.
source "$(dirname "$0")/common.bash"

export E2E_LONG=1 E2E_STRICT=1
exec make --keep-going --jobs=1 test e2e
