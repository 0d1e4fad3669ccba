{{- $m := .Values.metrics.serviceMonitor -}}
{{- if and .Values.metrics.enabled $m.enabled -}}
# It scrapes through the headless Service, which also includes the replicas that are not ready.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "raftlookupd.fullname" . }}
  {{- with $m.namespace }}
  namespace: {{ . }}
  {{- end }}
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
    {{- with $m.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  jobLabel: {{ $m.jobLabel }}
  namespaceSelector:
    matchNames: [{{ .Release.Namespace }}]
  selector:
    matchLabels:
      {{- include "raftlookupd.labels" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
  - port: http
    path: /metrics
    {{- range $key := list "interval" "scrapeTimeout" "honorLabels" "relabelings" "metricRelabelings" "authorization" }}
    {{- with get $m $key }}
    {{- toYaml (dict $key .) | nindent 4 }}
    {{- end }}
    {{- end }}
    {{- if include "raftlookupd.https" . }}
    scheme: https
    tlsConfig:
      serverName: {{ include "raftlookupd.fullname" . }}
      ca:
        secret:
          name: {{ include "raftlookupd.certificates" . }}
          key: ca.crt
    {{- end }}
{{- end }}
