#!/usr/bin/env bash
# Builds the files that the Dockerfile copies from bin/linux: the programs for GOARCH, and the licenses
# of the modules in them.
source "$(dirname "$0")/common.bash"

build_for_image -buildvcs=false -o bin/linux/ ./cmd/...
GOOS= GOARCH= go build -C tools -buildvcs=false -o "$PWD/bin/licences" ./cmd/licences
GOOS=linux CGO_ENABLED=0 bin/licences >bin/linux/THIRD-PARTY-LICENSES.txt
