#!/usr/bin/env bash
# Reports known vulnerabilities in code that the programs can reach. Requires access to vuln.go.dev.
source "$(dirname "$0")/common.bash"

go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/... ./discovery/...
