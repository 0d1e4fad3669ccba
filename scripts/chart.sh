#!/usr/bin/env bash
# Packages the Helm chart reproducibly into the directory CHARTS (default bin).
source "$(dirname "$0")/common.bash"

charts=${CHARTS:-bin}
version=$(awk '$1 == "version:" {print $2}' deploy/helm/Chart.yaml)
mkdir -p "$charts"
tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --exclude=helm/ci \
	--transform 's|^helm|raftlookupd|' -C deploy -cf - helm | gzip -n9 >"$charts/raftlookupd-$version.tgz"
