#!/bin/bash
# Rebuilds a cluster of three pods that has lost two volumes for good.
#
#   recover.sh raftlookupd-0        checks that the recovery can finish, shows the survivor, and changes nothing
#   recover.sh raftlookupd-0 -yes   recovers the survivor, and deletes the other two pods' claims
#
# The recovery stops all pods, so lookups fail until it ends. If a step fails, the pods stay stopped.
# The checks need permission to get nodes. Set NAMESPACE if the cluster is not in the namespace nsq.
set -euo pipefail

namespace=${NAMESPACE:-nsq}
survivor=${1:-}
confirm=${2:-}
if [[ $survivor != raftlookupd-[012] || ($confirm != "" && $confirm != -yes) ]]; then
	echo "usage: $0 raftlookupd-0|raftlookupd-1|raftlookupd-2 [-yes]" >&2
	exit 2
fi

k() { kubectl -n "$namespace" "$@"; }

refuse() {
	echo "Nothing was changed, because $*" >&2
	exit 1
}

replicas=$(k get statefulset raftlookupd -o jsonpath='{.spec.replicas}')
((replicas <= 3)) || refuse "this script is for three pods, and the StatefulSet has $replicas."

# This fails without persistence, where stopping the survivor would delete its data.
deleted=$(k get pvc "data-$survivor" -o jsonpath='{.metadata.deletionTimestamp}')
[[ -z $deleted ]] || refuse "the claim data-$survivor is being deleted, and would vanish with its pod."

deletion_of() { k get pod "$1" --ignore-not-found -o jsonpath='{.metadata.deletionTimestamp}'; }

# Nothing stops a pod on an unreachable node, so its replica may go on running with the old data.
lost_pods=()
for pod in raftlookupd-{0,1,2}; do
	[[ $pod == "$survivor" ]] || lost_pods+=("$pod")
	node=$(k get pod "$pod" --ignore-not-found -o jsonpath='{.spec.nodeName}')
	if [[ $node ]]; then
		ready=$(k get node "$node" --ignore-not-found -o jsonpath='{.status.conditions[?(@.type=="Ready")].status}')
		if [[ $ready != True ]]; then
			[[ $pod != "$survivor" ]] || refuse "the survivor's node $node is not ready."
			refuse "$pod cannot be stopped while its node $node is not ready. Make sure that the node is gone" \
				"for good, run this command, and try again: kubectl -n $namespace delete pod $pod --force"
		fi
	fi
done
lost_claims=("${lost_pods[@]/#/data-}")
deleted=$(deletion_of "$survivor")
[[ -z $deleted ]] || refuse "$survivor is terminating. Try again once it is gone."

# The recovery pod gets the replicas' settings, so that it can run wherever the survivor ran.
setting() { k get statefulset raftlookupd -o jsonpath="{.spec.template.spec.$1}"; }
image=$(setting 'containers[0].image')
resources=$(setting 'containers[0].resources')
account=$(setting serviceAccountName)
grace=$(setting terminationGracePeriodSeconds)
settings='"serviceAccountName": "'$account'",'
for key in securityContext imagePullSecrets nodeSelector tolerations; do
	value=$(setting "$key")
	settings+=${value:+" \"$key\": $value,"}
done
recovery=(run recover --restart=Never --image="$image" --override-type=strategic --overrides='{
  "metadata": {"labels": {"sidecar.istio.io/inject": "false"}},
  "spec": {
    '"$settings"'
    "containers": [{
      "name": "recover",
      "command": ["/raftlookupd", "recover", "-data-path", "/data"'"${confirm:+, \"-yes\"}"'],
      "resources": '"${resources:-null}"',
      "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
      "volumeMounts": [{"name": "data", "mountPath": "/data"}]
    }],
    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-'"$survivor"'"}}]
  }
}')
k "${recovery[@]}" --dry-run=server >/dev/null

if [[ -z $confirm ]]; then
	echo "With -yes, this stops all pods, makes $survivor the only voter, deletes the claims"
	echo "${lost_claims[*]}, and starts three pods. The survivor's status is:"
	k exec "$survivor" -- /lookupctl status || echo "unknown, which does not prevent the recovery."
	exit
fi

k scale statefulset raftlookupd --replicas=0
trap 'echo "The pods stay stopped. Run this script again, or, if nothing was recovered, start them:" \
	"kubectl -n $namespace scale statefulset raftlookupd --replicas=3" >&2' EXIT
# A pod whose volume hangs stays Terminating and keeps its claim, so nothing waits for the lost pods or claims.
# No new pod can start with a claim that is being deleted.
k wait --for=delete --timeout=$((grace + 80))s "pod/$survivor"
k "${recovery[@]}" --rm -i --pod-running-timeout=5m
for claim in "${lost_claims[@]}"; do
	k delete pvc "$claim" --ignore-not-found --wait=false
done
k scale statefulset raftlookupd --replicas=3
trap - EXIT

for pod in "${lost_pods[@]}"; do
	deleted=$(deletion_of "$pod")
	if [[ $deleted ]]; then
		echo "$survivor is recovered, but $pod cannot be replaced while it is terminating. If that lasts more than" \
			"$((grace + 5)) s, run: kubectl -n $namespace delete pod $pod --force" >&2
	fi
done
