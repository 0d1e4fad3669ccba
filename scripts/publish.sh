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
notes=$(awk -v version="${TAG#v}" '/^## / {on = $2 == version; next} on' "$changes" |
	sed -E "s#\]\(([^:)]+\))#](https://github.com/raftlookupd/raftlookupd/blob/$TAG/\1#g")
if [[ -z $notes ]]; then
	echo "$changes has no section \"## ${TAG#v}\"" >&2
	exit 1
fi
flags=(--verify-tag --title "$TAG" --notes "$notes")
# GitHub would offer a version such as v1.1.0-rc.1 as the latest release.
[[ $TAG != *-* ]] || flags+=(--prerelease)
gh release create "$TAG" "${flags[@]}" "${DIST:-dist}"/*
