#!/bin/bash
# Rebuilds a cluster of three pods that has lost two volumes for good.
#
#   recover.sh raftlookupd-0        shows what the survivor's volume holds, and changes no data
#   recover.sh raftlookupd-0 -yes   recovers the survivor, and deletes the other two pods' claims
#
# Both stop all pods, so lookups fail until the script ends. If a step fails, the pods stay stopped.
# Set NAMESPACE if the cluster is not in the namespace nsq.
set -euo pipefail

namespace=${NAMESPACE:-nsq}
survivor=${1:-}
confirm=${2:-}
if [[ $survivor != raftlookupd-[012] || ($confirm != "" && $confirm != -yes) ]]; then
	echo "usage: $0 raftlookupd-0|raftlookupd-1|raftlookupd-2 [-yes]" >&2
	exit 2
fi

image=$(kubectl -n "$namespace" get statefulset raftlookupd -o jsonpath='{.spec.template.spec.containers[0].image}')
kubectl -n "$namespace" scale statefulset raftlookupd --replicas=0
kubectl -n "$namespace" wait --for=delete --timeout=2m pod/raftlookupd-{0,1,2}

kubectl -n "$namespace" run recover --rm -i --restart=Never --image="$image" --override-type=strategic \
	--overrides='{"spec": {
  "securityContext": {
    "runAsNonRoot": true, "runAsUser": 65532, "runAsGroup": 65532, "seccompProfile": {"type": "RuntimeDefault"}
  },
  "containers": [{
    "name": "recover",
    "command": ["/raftlookupd", "recover", "-data-path", "/data"'"${confirm:+, \"-yes\"}"'],
    "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
    "volumeMounts": [{"name": "data", "mountPath": "/data"}]
  }],
  "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-'"$survivor"'"}}]
}}'

if [[ $confirm ]]; then
	for pod in raftlookupd-{0,1,2}; do
		if [[ $pod != "$survivor" ]]; then
			kubectl -n "$namespace" delete pvc "data-$pod" --ignore-not-found
		fi
	done
fi
kubectl -n "$namespace" scale statefulset raftlookupd --replicas=3
