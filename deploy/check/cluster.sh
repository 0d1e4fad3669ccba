#!/usr/bin/env bash
# Runs the procedures of docs/kubernetes.md and checks that an nsqd stays listed throughout. It uses the real cluster in
# $KUBECONFIG. Its nodes must have the images raftlookupd:latest and raftlookupd-nsq:latest, and `make build` must have run.
set -euo pipefail
cd "$(dirname "$0")/../.."
namespace=raftlookupd-check
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
trap 'kubectl -n $namespace get pods,events; kubectl -n $namespace logs raftlookupd-0 --tail=50' ERR

k() { kubectl -n $namespace "$@"; }
lookupctl() { k exec raftlookupd-0 -- /lookupctl "$@"; }

# install installs the chart, or upgrades it, with settings such as tls.enabled=true.
install() {
	helm upgrade --install raftlookupd deploy/helm -n $namespace "${@/#/--set=nsqlookupd.}" \
		--set=nsqlookupd.image.repository=raftlookupd --set=nsqlookupd.image.tag=latest >/dev/null
	ready
}

leader() { lookupctl -o json members | jq -r .leader; }

# voters N waits until N replicas vote and are healthy.
voters() {
	local count='.members | map(select((.role == "voter" or .role == "leader") and .health == "healthy")) | length'
	local deadline=$((SECONDS + 120))
	until [[ $(lookupctl -o json members | jq "$count") == "$1" ]]; do
		((SECONDS < deadline)) || return
		sleep 1
	done
}

# post POD PATH [BODY] sends a POST request to a subresource of the pod in the Kubernetes API.
post() { kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1$2" -f - <<<"${3:-}"; }

# evict POD stops a pod as `kubectl drain` does.
evict() { post "$1" /eviction "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}"; }

ready() { k rollout status statefulset/raftlookupd --timeout=5m | tail -1; }

# stays_listed checks that the watch saw the nsqd appear and never disappear.
stays_listed() {
	k logs watch | tee "$work/watched"
	grep -q producer_added "$work/watched"
	! grep -q producer_removed "$work/watched"
}

echo "== install"
kubectl delete namespace $namespace --ignore-not-found
kubectl create namespace $namespace
kubectl label namespace $namespace pod-security.kubernetes.io/enforce=restricted
install
voters 3

echo "== register an nsqd, and watch it"
k apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: nsqd}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: nsqd
    image: raftlookupd-nsq:latest
    imagePullPolicy: Never
    command:
    - /nsqd
    - -lookupd-tcp-address=raftlookupd-0.raftlookupd-peers:4160
    - -lookupd-tcp-address=raftlookupd-1.raftlookupd-peers:4160
    - -lookupd-tcp-address=raftlookupd-2.raftlookupd-peers:4160
    - -broadcast-address=nsqd
    - -data-path=/data
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, emptyDir: {}}]
---
apiVersion: v1
kind: Pod
metadata: {name: watch}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: watch
    image: raftlookupd:latest
    imagePullPolicy: Never
    command: [/lookupctl, --addr=raftlookupd, -o=json, watch]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
END
k wait --for=condition=Ready pod/nsqd pod/watch --timeout=1m
post nsqd:4151 '/proxy/topic/create?topic=greetings'
timeout 60 bash -c "until kubectl -n $namespace logs watch | grep -q producer_added; do sleep 1; done"

echo "== delete the leader's pod"
k delete pod "$(leader)"
ready

echo "== evict two pods: the second one has to wait"
evict raftlookupd-1
if evict raftlookupd-2; then exit 1; fi
ready

echo "== change a setting, which restarts all"
install extraArgs={-tombstone-lifetime=1m}

echo "== five replicas"
install extraArgs={-tombstone-lifetime=1m} replicaCount=5 bootstrapExpect=3
voters 5
for i in 4 3; do
	post raftlookupd-$i:4161 /proxy/cluster/leave
	install extraArgs={-tombstone-lifetime=1m} replicaCount=$i bootstrapExpect=3
	k delete pvc data-raftlookupd-$i
done
voters 3

echo "== lose a volume"
k delete pvc data-raftlookupd-1 --wait=false
k delete pod raftlookupd-1
ready
voters 3

echo "== TLS, while it serves"
peers=raftlookupd-peers.$namespace.svc
bin/lookupctl tls init "replica,raftlookupd,raftlookupd.$namespace,*.$peers" --dir "$work" >/dev/null
k create secret generic certificates --from-file=tls.crt="$work/replica.pem" --from-file=tls.key="$work/replica-key.pem" --from-file=ca.crt="$work/ca.pem"
install tls.{enabled=true,existingSecret=certificates,required=false,cluster=prefer}
stays_listed
install tls.{enabled=true,existingSecret=certificates}
voters 3

echo "== install it again, with the data that is left"
helm uninstall raftlookupd -n $namespace --wait
install tls.{enabled=true,existingSecret=certificates}
lookupctl topics | grep greetings
lookupctl verify
kubectl delete namespace $namespace
