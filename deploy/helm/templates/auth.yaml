{{- $v := .Values.nsqlookupd -}}
{{- if and $v.auth.file (not $v.auth.existingSecret) -}}
# HTTP authentication and permissions. Replicas reload this file without a restart.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "raftlookupd.fullname" . }}-auth
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
{{ toYaml (dict "stringData" (dict "auth.toml" $v.auth.file)) }}
{{- end }}
