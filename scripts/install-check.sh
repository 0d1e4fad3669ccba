#!/usr/bin/env bash
# Checks that go install works with an empty module cache. Run it after changing go.mod.
source "$(dirname "$0")/common.bash"

cd e2e
E2E_LONG=1 go test -count=1 -run '^TestGoInstall$' ./features
