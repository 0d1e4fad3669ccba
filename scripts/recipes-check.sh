#!/usr/bin/env bash
# Runs the manual's longer recipes with real nsqds and counted messages: the enroll timer, and the
# migrations from Compose and without a lost machine. Requires root, Docker and `make test-tools`.
source "$(dirname "$0")/common.bash"

tests='NsqdsFollowTheReplicas|EnrollTimerIsHarmless|MigratingAComposeFile|MigratingWithoutALostMachine'
E2E_LONG=1 go test -C e2e -count=1 -vet=off -timeout 20m -run "^Test($tests)\$" ./manual
