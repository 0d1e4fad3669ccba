#!/usr/bin/env bash
# Pushes the image of release TAG for amd64 and arm64. Requires GH_TOKEN or a docker login.
source "$(dirname "$0")/common.bash"

: "${TAG:?set TAG to the tag of the release}"
name=${IMAGE:-ghcr.io/raftlookupd/raftlookupd}:${TAG#v}
read -ra flags <<<"${MANIFESTFLAGS:-}"

if [[ -n ${GH_TOKEN:-} ]]; then
	docker login ghcr.io -u "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
fi
for arch in amd64 arm64; do
	GOARCH=$arch scripts/image-files.sh
	# BuildKit would add an attestation, which docker manifest rejects.
	BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build -q --platform "linux/$arch" -t "$name-$arch" .
	docker push -q "$name-$arch"
done
docker manifest create "${flags[@]}" "$name" "$name-amd64" "$name-arm64"
# Older builders do not record the platform.
docker manifest annotate --arch arm64 "$name" "$name-arm64"
docker manifest push --purge "${flags[@]}" "$name"
