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
  {{- fail "clients are restricted, but any pod could join through ports 4162 and 4163, and read or change everything: set nsqlookupd.networkPolicy.enabled=true, or add -cluster-firewalled to nsqlookupd.extraArgs if your own policy closes those ports" -}}
{{- end -}}
{{- end }}

{{- /*
"true" if the NetworkPolicy opens the client ports to everybody. Policies add up, so without an explicit value, the chart
fails rather than open ports that are closed now.
*/}}
{{- define "raftlookupd.allowsExternal" -}}
{{- $policy := .Values.nsqlookupd.networkPolicy -}}
{{- if kindIs "bool" $policy.allowExternal -}}
  {{- if $policy.allowExternal }}true{{ end -}}
{{- else -}}
  {{- $closedBy := "" -}}
  {{- if $policy.enabled }}{{ $closedBy = include "raftlookupd.closedBy" . }}{{ end -}}
  {{- if $closedBy -}}
    {{- fail (printf "the NetworkPolicy %s restricts who reaches the pods, and the chart's policy would open ports 4160 and 4161 to everybody: set nsqlookupd.networkPolicy.allowExternal=false and admit your clients yourself, or set it to true; see https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#network-policy" $closedBy) -}}
  {{- end -}}
  true
{{- end -}}
{{- end }}

{{- /* The name of a policy that restricts ingress to the pods, unless the chart's own has opened the ports already. */}}
{{- define "raftlookupd.closedBy" -}}
{{- $own := include "raftlookupd.fullname" . -}}
{{- $labels := merge (include "raftlookupd.labels" . | fromYaml) (.Values.nsqlookupd.podLabels | default dict) -}}
{{- $found := "" -}}
{{- $isOpen := false -}}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items -}}
  {{- $selects := include "raftlookupd.selects" (dict "selector" (.spec.podSelector | default dict) "labels" $labels) -}}
  {{- if and (eq .metadata.name $own) .spec.ingress (not (first .spec.ingress).from) -}}
    {{- $isOpen = true -}}
  {{- else if and $selects (has "Ingress" .spec.policyTypes) -}}
    {{- $found = .metadata.name -}}
  {{- end -}}
{{- end -}}
{{- if not $isOpen }}{{ $found }}{{ end -}}
{{- end }}

{{- /* "true" if the label selector .selector matches .labels. */}}
{{- define "raftlookupd.selects" -}}
{{- $matches := true -}}
{{- range $key, $value := .selector.matchLabels -}}
  {{- $matches = and $matches (hasKey $.labels $key) (eq (get $.labels $key) $value) -}}
{{- end -}}
{{- range .selector.matchExpressions -}}
  {{- $exists := hasKey $.labels .key -}}
  {{- $isIn := and $exists (has (get $.labels .key) (.values | default list)) -}}
  {{- $results := dict "In" $isIn "NotIn" (not $isIn) "Exists" $exists "DoesNotExist" (not $exists) -}}
  {{- $matches = and $matches (get $results .operator) -}}
{{- end -}}
{{- if $matches }}true{{ end -}}
{{- end }}
