{{- if .Values.nsqlookupd.networkPolicy.enabled -}}
# Only replicas may use the cluster and gossip ports, because access to them gives full control of the cluster.
# This takes effect only if the cluster's network plugin enforces policies. It blocks Istio's ambient mode: see
# https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#istio
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "raftlookupd.fullname" . }}
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "raftlookupd.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: tcp
    - port: http
  - from:
    - podSelector:
        matchLabels:
          {{- include "raftlookupd.labels" . | nindent 10 }}
    ports:
    - port: cluster
    - port: gossip
    - port: gossip-udp
      protocol: UDP
{{- end }}
