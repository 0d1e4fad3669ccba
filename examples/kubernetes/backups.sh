#!/bin/bash
# Takes, lists or restores backups by running a copy of the backup CronJob, which has the volume and the
# credentials. It needs kubectl and jq. Set NAMESPACE if the cluster is not in the namespace nsq.
#
#   backups.sh save
#   backups.sh list
#   backups.sh restore FILE [FLAG...]   takes the flags of `lookupctl snapshot restore`. A backup from
#                                       before a reinstall or a recovery needs --force.
set -euo pipefail

namespace=${NAMESPACE:-nsq}
case ${1:-} in
save) changes='{}' ;;
list) changes='{image: "busybox", command: ["ls"], args: ["/backups"]}' ;;
restore)
	args='"snapshot", "restore"' file=
	for arg in "${@:2}"; do
		if [[ -z $file && $arg != -* ]]; then
			file=$arg arg=/backups/$arg
		fi
		args+=", \"$arg\""
	done
	: "${file:?name a file that list shows}"
	changes="{args: [$args]}"
	;;
*)
	echo "usage: $0 save | list | restore FILE [FLAG...]" >&2
	exit 2
	;;
esac

name=raftlookupd-backup-$1
job=$(kubectl -n "$namespace" create job "$name" --from=cronjob/raftlookupd-backup --dry-run=client -o json)
job=$(jq ".spec.template.spec.containers[0] += $changes" <<<"$job")
kubectl -n "$namespace" create -f - <<<"$job"
echo "Waiting for job/$name. If it fails, read its log and then delete it." >&2
if [[ $job == *'"OnFailure"'* ]]; then
	# When a job that retries in the same pod gives up, Kubernetes deletes the pod together with its log.
	saved=$(mktemp)
	while sleep 1; do
		if log=$(kubectl -n "$namespace" logs "job/$name") && [[ $log ]]; then
			echo "$log" >"$saved"
		fi
	done &>/dev/null &
	trap '(($? == 0)) || cat "$saved" >&2; kill $!; rm "$saved"' EXIT
fi
kubectl -n "$namespace" wait --for=condition=complete --timeout=5m "job/$name"
kubectl -n "$namespace" logs "job/$name"
kubectl -n "$namespace" delete job "$name"
