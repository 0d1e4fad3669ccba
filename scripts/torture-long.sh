#!/usr/bin/env bash
# Runs torture for eight hours with occasional faults, to check that nothing grows. It restarts no
# replica, because a leak only shows in a long-lived process.
source "$(dirname "$0")/common.bash"

exec make torture TORTUREFLAGS="-minutes 480 -longest 60s -calm 90s -faults f2,f3,f4,f5,f6,f7,f9,f18 ${TORTUREFLAGS:-}"
