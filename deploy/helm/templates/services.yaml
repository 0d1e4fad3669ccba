{{- $name := include "raftlookupd.fullname" . -}}
# This service routes only to ready replicas. It has no endpoints while none is ready.
{{- if include "raftlookupd.oneName" . }}
# nsqds use -lookupd-tcp-address={{ $name }}:4160.
{{- else }}
# nsqds, consumers and nsqadmin list every replica instead:
# -lookupd-tcp-address={{ $name }}-0.{{ include "raftlookupd.peers" . }}.{{ .Release.Namespace }}.svc:4160, and so on.
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
  {{- with .Values.nsqlookupd.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.nsqlookupd.service.type }}
  selector:
    {{- include "raftlookupd.labels" . | nindent 4 }}
  ports:
  - name: tcp
    port: 4160
    targetPort: tcp
    appProtocol: tcp
  - name: http
    port: 4161
    targetPort: http
    {{- include "raftlookupd.httpProtocol" . }}
---
# This service gives each replica its own DNS name. It includes replicas that are not ready, because
# replicas find each other by these names before they are ready. Clients that list all replicas use them too.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftlookupd.peers" . }}
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "raftlookupd.labels" . | nindent 4 }}
  ports:
  - name: tcp
    port: 4160
    targetPort: tcp
    appProtocol: tcp
  - name: http
    port: 4161
    targetPort: http
    {{- include "raftlookupd.httpProtocol" . }}
  - name: cluster
    port: 4162
    targetPort: cluster
    appProtocol: tcp
  - name: gossip
    port: 4163
    targetPort: gossip
    appProtocol: tcp
  - name: gossip-udp
    port: 4163
    targetPort: gossip-udp
    protocol: UDP
