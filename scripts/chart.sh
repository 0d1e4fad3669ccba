#!/usr/bin/env bash
# Packages the Helm chart reproducibly into the directory CHARTS (default bin). Requires GNU tar.
source "$(dirname "$0")/common.bash"

is_gnu() { [[ $("$1" --version 2>/dev/null) == *"GNU tar"* ]]; }

tar=tar
is_gnu "$tar" || tar=gtar
if ! is_gnu "$tar"; then
	echo "GNU tar is missing: install it as tar or gtar. Its package is gnu-tar in Homebrew, and gtar in FreeBSD." >&2
	exit 1
fi

charts=${CHARTS:-bin}
version=$(awk '$1 == "version:" {print $2}' deploy/helm/Chart.yaml)
mkdir -p "$charts"
"$tar" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --exclude=helm/ci \
	--transform 's|^helm|raftlookupd|' -C deploy -cf - helm | gzip -n9 >"$charts/raftlookupd-$version.tgz"
