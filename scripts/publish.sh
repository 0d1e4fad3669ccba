#!/usr/bin/env bash
# Creates the GitHub release TAG (such as v0.4.0) from the output of `make dist`. Requires gh.
source "$(dirname "$0")/common.bash"

: "${TAG:?set TAG to the tag of the release}"
changes=${CHANGES:-CHANGELOG.md}

if ! grep -q "^const Binary = \"${TAG#v}\"" internal/version/version.go; then
	echo "TAG is '$TAG', but internal/version has another version" >&2
	exit 1
fi

# The notes are the release's section of the changelog, with its relative links made absolute.
notes=$(awk -v heading="## ${TAG#v}" '/^## / {on = index($0, heading) == 1; next} on' "$changes" |
	sed -E "s#\]\(([^:)]+\))#](https://github.com/raftlookupd/raftlookupd/blob/$TAG/\1#g")
if [[ -z $notes ]]; then
	echo "$changes has no section \"## ${TAG#v}\"" >&2
	exit 1
fi
gh release create "$TAG" --verify-tag --title "$TAG" --notes "$notes" "${DIST:-dist}"/*
