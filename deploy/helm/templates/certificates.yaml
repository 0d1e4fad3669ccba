{{- $tls := .Values.nsqlookupd.tls -}}
{{- if and $tls.enabled (not $tls.existingSecret) -}}
{{- $name := include "raftlookupd.fullname" . -}}
{{- $service := include "raftlookupd.fullname" . -}}
{{- $issuer := $tls.issuerRef | default (dict "name" $name) -}}
# cert-manager issues and renews one certificate for the replicas and one for operators. Replicas load renewed certificates
# without a restart.
{{- if not $tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
spec:
  isCA: true
  commonName: {{ $name }} CA
  secretName: {{ $name }}-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    # A new key would invalidate the certificates in use. Since cert-manager 1.18, the default is Always.
    rotationPolicy: Never
  issuerRef:
    name: {{ $name }}-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}
spec:
  ca:
    secretName: {{ $name }}-ca
---
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
spec:
  secretName: {{ include "raftlookupd.certificates" . }}
  # Clients use a name of the Service, or that of an individual replica.
  dnsNames:
  - {{ $service }}
  - {{ $service }}.{{ .Release.Namespace }}
  - {{ $service }}.{{ .Release.Namespace }}.svc
  - "*.{{ include "raftlookupd.peers" . }}.{{ .Release.Namespace }}.svc"
  - localhost
  - replica.raftlookupd # other replicas require this name; see -cluster-tls-name
  {{- range $tls.extraDnsNames }}
  - {{ . | quote }}
  {{- end }}
  ipAddresses: [127.0.0.1]
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    {{- toYaml $issuer | nindent 4 }}
---
# For lookupctl and nsqadmin. The auth file can grant this certificate full access.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-admin
spec:
  commonName: admin
  secretName: {{ $name }}-admin
  usages: [digital signature, client auth]
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    {{- toYaml $issuer | nindent 4 }}
{{- end }}
