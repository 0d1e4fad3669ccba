#!/usr/bin/env bash
# Lets a release write the data paths and the backup that every later version must open, as in
# make freeze-data TAG=v1.5.0. The tag must be in the file releases.
source "$(dirname "$0")/common.bash"

go run -C e2e ./cmd/freeze "${TAG:?set TAG to a release, such as v1.5.0}"
