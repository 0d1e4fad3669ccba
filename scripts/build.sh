#!/usr/bin/env bash
# Builds the programs into bin/ and shows progress, because the first build takes a minute or two.
source "$(dirname "$0")/common.bash"

export CGO_ENABLED=0
total=$(go list -buildvcs=false -deps ./cmd/... | wc -l)
go build -buildvcs=false -v -o bin/ ./cmd/... 2>&1 | awk -v total="$total" -v tty="$([[ -t 1 ]] && echo 1)" '
	/^[A-Za-z0-9.\/_~+-]+$/ {
		n++
		if (tty) printf "\rcompiled %d of up to %d packages", n, total
		else if (n % 50 == 1) print "compiled " n " of up to " total " packages"
		fflush()
		next
	}
	{ print }
	END { if (tty && n) print "" }'
