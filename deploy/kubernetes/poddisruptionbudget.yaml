# Generated from deploy/helm by `make manifests`. Do not edit.
# Node drains may evict only one replica at a time, which preserves quorum with three or five replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: raftlookupd
  labels:
    app.kubernetes.io/name: raftlookupd
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: raftlookupd
