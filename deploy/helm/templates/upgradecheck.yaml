{{- $v := .Values.nsqlookupd -}}
{{- $check := $v.upgradeCheck | default dict -}}
{{- if $check.enabled -}}
{{- $service := include "raftlookupd.fullname" . -}}
{{- $name := printf "%s-upgrade-check" ($service | trunc 48 | trimSuffix "-") -}}
{{- /* The check runs before the new values apply, so the size and the certificates are those of the running pods. */}}
{{- $replicas := int $v.replicaCount -}}
{{- $certificates := $v.tls.enabled | ternary (include "raftlookupd.certificates" .) "" -}}
{{- $address := printf "%s:4161" $service -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $service -}}
{{- with $running -}}
  {{- $replicas = min $replicas (dig "spec" "replicas" 1 .) | int -}}
  {{- $certificates = "" -}}
  {{- range dig "spec" "template" "spec" "volumes" list . -}}
    {{- if eq .name "certs" }}{{ $certificates = .secret.secretName }}{{ end -}}
  {{- end -}}
{{- else -}}
  {{- /*
  Argo CD cannot look up the running pods, so the check must not rely on what this sync may be about to create: the pods
  beyond the original ones, and TLS. A token is sent without TLS only while the values allow plain HTTP.
  */}}
  {{- $replicas = min $replicas (max 3 ($v.bootstrapExpect | default 0)) | int -}}
  {{- if and $certificates $v.tls.required $check.tokenSecret -}}
    {{- $address = printf "https://%s" $address -}}
  {{- else if $certificates -}}
    {{- $address = printf "https://%s,http://%s" $address $address -}}
  {{- end -}}
{{- end -}}
{{- /* Fewer than three replicas can never spare one. */}}
{{- if ge $replicas 3 -}}
# Stops `helm upgrade` unless the cluster can spare a pod. See
# https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#restarting
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels:
    {{- include "raftlookupd.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    # A failed job stays until the next upgrade, because its log gives the reason.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # Fail before Helm's own timeout of five minutes.
  activeDeadlineSeconds: 240
  template:
    metadata:
      # This must differ from the replicas' label, which the Services and the NetworkPolicy select.
      labels:
        app.kubernetes.io/name: {{ $name }}
      {{- with $check.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with $v.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- range $key := list "nodeSelector" "serviceAccountName" "tolerations" }}
      {{- with get $v $key }}
      {{- toYaml (dict $key .) | nindent 6 }}
      {{- end }}
      {{- end }}
      # The image has no shell, so each pod is checked by a container of its own.
      containers:
      {{- range $i := until $replicas }}
      - name: pod-{{ $i }}
        image: {{ $v.image.repository }}:{{ $v.image.tag | default $.Chart.AppVersion }}
        imagePullPolicy: {{ $v.image.pullPolicy }}
        command: [/lookupctl]
        args:
        - can-restart
        - --wait=2m
        {{- if ne (include "raftlookupd.nsqdsConnectTo" $) "replicas" }}
        - --single
        {{- end }}
        - {{ $service }}-{{ $i }}
        env:
        - {name: LOOKUPCTL_ADDR, value: {{ $address | quote }}}
        {{- if and $certificates $running }}
        - {name: LOOKUPCTL_CACERT, value: /ca/ca.crt}
        {{- else if $certificates }}
        # Unlike LOOKUPCTL_CACERT, this may name a file that does not exist yet.
        - {name: SSL_CERT_FILE, value: /ca/ca.crt}
        {{- end }}
        {{- if $check.tokenSecret }}
        - {name: LOOKUPCTL_TOKEN_FILE, value: /token/token}
        {{- end }}
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        {{- if or $certificates $check.tokenSecret }}
        volumeMounts:
        {{- if $certificates }}
        - {name: ca, mountPath: /ca, readOnly: true}
        {{- end }}
        {{- if $check.tokenSecret }}
        - {name: token, mountPath: /token, readOnly: true}
        {{- end }}
        {{- end }}
      {{- end }}
      {{- if or $certificates $check.tokenSecret }}
      volumes:
      {{- with $certificates }}
      - name: ca
        secret:
          secretName: {{ . }}
          items: [{key: ca.crt, path: ca.crt}]
          optional: {{ not $running }}
      {{- end }}
      {{- with $check.tokenSecret }}
      - name: token
        secret: {secretName: {{ . }}, defaultMode: 0440}
      {{- end }}
      {{- end }}
{{- end }}
{{- end }}
