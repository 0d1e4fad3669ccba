{{- $v := .Values.nsqlookupd -}}
{{- if and $v.networks.file (not $v.networks.existingConfigMap) -}}
# Zones and addresses of clients and nsqds. Replicas reload this file without a restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftlookupd.fullname" . }}-networks
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
{{ toYaml (dict "data" (dict "networks.toml" $v.networks.file)) }}
{{- end }}
