#!/usr/bin/env bash
# Fails if package discovery has changed incompatibly since the last release in the file releases.
source "$(dirname "$0")/common.bash"

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
GOBIN=$work go install golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f

read -r tag commit < <(grep '^v' releases | tail -n 1)
mkdir "$work/source"
# The checkout may belong to another user.
git -c safe.directory="$PWD" archive "$commit" | tar -x -C "$work/source"
(cd "$work/source" && "$work/apidiff" -w "$work/released" ./discovery)

# apidiff exits with 0 whatever it finds.
changes=$("$work/apidiff" -incompatible "$work/released" ./discovery)
if [[ $changes ]]; then
	printf 'Package discovery is incompatible with %s:\n%s\n' "$tag" "$changes" >&2
	exit 1
fi
echo "Package discovery is compatible with $tag."
