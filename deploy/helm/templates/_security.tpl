{{- /* The -cluster-tls of the pods: require, prefer or "". */}}
{{- define "raftlookupd.clusterTLS" -}}
{{- if .Values.nsqlookupd.tls.enabled }}{{ .Values.nsqlookupd.tls.cluster | default "" }}{{ end -}}
{{- end }}

{{- /* "true" unless tls.exemptNsqd is false. */}}
{{- define "raftlookupd.exemptsNsqd" -}}
{{- if ne (toString .Values.nsqlookupd.tls.exemptNsqd) "false" }}true{{ end -}}
{{- end }}

{{- /* "true" if the NetworkPolicy is known to close the cluster ports. Some network plugins ignore policies. */}}
{{- define "raftlookupd.isFirewalled" -}}
{{- if and .Values.nsqlookupd.networkPolicy.enabled .Values.nsqlookupd.networkPolicy.enforced }}true{{ end -}}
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
{{- $hasRestrictingFlag := regexMatch "-auth-file|-allow-nsqd|-(http|tcp)-address[= ][[]?(::1|[$1-9a-z])" $args -}}
{{- $isRestricted := or $v.auth.file $v.auth.existingSecret $hasRestrictingFlag (and $needsCertificates $requiresTLS) -}}
{{- $hasProtectingFlag := regexMatch "-cluster-tls[= ](off|require)|-cluster-firewalled( |$|=[1tT])|-gossip-key-file" $args -}}
{{- $isProtected := or $hasProtectingFlag (include "raftlookupd.isFirewalled" .) (eq (include "raftlookupd.clusterTLS" .) "require") -}}
{{- if and $isRestricted (not $isProtected) -}}
  {{- $step := "if your own policy closes those ports, add -cluster-firewalled to nsqlookupd.extraArgs" -}}
  {{- if $v.networkPolicy.enabled -}}
    {{- $step = "if your network plugin enforces the chart's NetworkPolicy, set nsqlookupd.networkPolicy.enforced=true" -}}
  {{- end -}}
  {{- fail (printf "clients are restricted, but a pod that reaches ports 4162 and 4163 could join, and read or change everything: %s; otherwise use mTLS or a gossip key; see https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#protecting-the-cluster-ports" $step) -}}
{{- end -}}
{{- end }}

{{- /*
"true" if the NetworkPolicy opens the client ports to everybody. Policies add up, so without an explicit value, the chart
fails rather than override another policy. An install cannot see a policy that comes with it or later, so every upgrade
checks again.
*/}}
{{- define "raftlookupd.allowsExternal" -}}
{{- $policy := .Values.nsqlookupd.networkPolicy -}}
{{- if kindIs "bool" $policy.allowExternal -}}
  {{- if $policy.allowExternal }}true{{ end -}}
{{- else -}}
  {{- $closedBy := "" -}}
  {{- if $policy.enabled }}{{ $closedBy = include "raftlookupd.closedBy" . }}{{ end -}}
  {{- if $closedBy -}}
    {{- fail (printf "the NetworkPolicy %s restricts who reaches the pods, but the chart's policy overrides it by opening ports 4160 and 4161 to everybody: set nsqlookupd.networkPolicy.allowExternal=false and admit your clients yourself, or set it to true; see https://github.com/raftlookupd/raftlookupd/blob/main/docs/kubernetes.md#network-policy" $closedBy) -}}
  {{- end -}}
  true
{{- end -}}
{{- end }}

{{- /* The name of a policy that restricts who reaches the client ports. That includes the chart's own, if it is closed. */}}
{{- define "raftlookupd.closedBy" -}}
{{- $own := include "raftlookupd.fullname" . -}}
{{- $labels := merge (include "raftlookupd.labels" . | fromYaml) (.Values.nsqlookupd.podLabels | default dict) -}}
{{- $found := "" -}}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items -}}
  {{- $selects := include "raftlookupd.selects" (dict "selector" (.spec.podSelector | default dict) "labels" $labels) -}}
  {{- $isOwnAndOpen := and (eq .metadata.name $own) .spec.ingress (not (first .spec.ingress).from) -}}
  {{- if and $selects (has "Ingress" .spec.policyTypes) (not $isOwnAndOpen) -}}
    {{- $found = .metadata.name -}}
  {{- end -}}
{{- end -}}
{{- $found -}}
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
