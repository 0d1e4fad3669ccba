{{- /* The -cluster-tls of the pods: require, prefer or "". */}}
{{- define "raftlookupd.clusterTLS" -}}
{{- if .Values.nsqlookupd.tls.enabled }}{{ .Values.nsqlookupd.tls.cluster | default "" }}{{ end -}}
{{- end }}

{{- /* "true" unless tls.exemptNsqd is false. */}}
{{- define "raftlookupd.exemptsNsqd" -}}
{{- if ne (toString .Values.nsqlookupd.tls.exemptNsqd) "false" }}true{{ end -}}
{{- end }}

{{- /* Fails for values with which the pods would not start, or nsqds would lose messages. */}}
{{- define "raftlookupd.checkSecurity" -}}
{{- $v := .Values.nsqlookupd -}}
{{- $args := join " " $v.extraArgs -}}
{{- $needsCertificates := regexMatch "-tls-client-auth-policy[= ]require" $args -}}
{{- $requiresTLS := contains "-tls-required" $args -}}
{{- if and $needsCertificates (include "raftlookupd.https" .) (not $requiresTLS) -}}
  {{- fail "nsqd cannot present the certificate that -tls-client-auth-policy requires, so new topics would lose messages: use an auth file instead, or add -tls-required=true to nsqlookupd.extraArgs if a proxy presents one for each nsqd" -}}
{{- end -}}
{{- $isRestricted := or $v.auth.file $v.auth.existingSecret (regexMatch "-auth-file|-allow-nsqd" $args) (and $needsCertificates $requiresTLS) -}}
{{- $isDecided := regexMatch "-cluster-tls[= ](off|require)|-cluster-firewalled|-gossip-key-file" $args -}}
{{- $clusterTLS := include "raftlookupd.clusterTLS" . -}}
{{- if and $isRestricted (not (or $isDecided $v.networkPolicy.enabled (eq $clusterTLS "require"))) -}}
  {{- fail (printf "clients are restricted, but any pod could join through ports 4162 and 4163, and read or change everything: set nsqlookupd.networkPolicy.enabled=true, or add %s to nsqlookupd.extraArgs if your own policy closes those ports" (empty $clusterTLS | ternary "-cluster-tls=off" "-cluster-firewalled")) -}}
{{- end -}}
{{- end }}
