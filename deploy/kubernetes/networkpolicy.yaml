# Generated from deploy/helm by `make manifests`. Do not edit.
# Only replicas may use the cluster and gossip ports, because access to them gives full control of the cluster.
# This takes effect only if the cluster's network plugin enforces policies. It blocks Istio's ambient mode: see
# https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#istio
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: raftlookupd
  labels:
    app.kubernetes.io/name: raftlookupd
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftlookupd
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: tcp
    - port: http
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: raftlookupd
    ports:
    - port: cluster
    - port: gossip
    - port: gossip-udp
      protocol: UDP
