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
    {{- /*
    While TLS is optional, a plain scrape of a pod's IP address keeps `lookupctl tls status` from saying "safe". But a
    monitor reads Secrets only in its own namespace, and this one has no client certificate.
    */}}
    {{- $readsCA := eq ($m.namespace | default .Release.Namespace) .Release.Namespace }}
    {{- $needsCertificate := join " " .Values.nsqlookupd.extraArgs | regexMatch "-tls-client-auth-policy[= ]require" }}
    {{- if or (include "raftlookupd.https" .) (and .Values.nsqlookupd.tls.enabled $readsCA (not $needsCertificate)) }}
    scheme: https
    tlsConfig:
      serverName: {{ include "raftlookupd.fullname" . }}
      ca:
        secret:
          name: {{ include "raftlookupd.certificates" . }}
          key: ca.crt
    {{- end }}
{{- end }}
