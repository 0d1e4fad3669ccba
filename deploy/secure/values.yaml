# Values of the chart in deploy/helm for a cluster with TLS, authentication and limits. It needs cert-manager:
#   helm install raftlookupd deploy/helm -n nsq -f deploy/secure/values.yaml --set-file nsqlookupd.auth.file=deploy/secure/auth.toml
nsqlookupd:
  tls:
    enabled: true
    # This is the default, but `helm upgrade --reuse-values` does not read the defaults.
    exemptNsqd: true
  # Helm does not merge lists. If your own values have extraArgs, copy these limits into them.
  extraArgs:
  - -max-connections=10000
  - -max-connections-per-address=5000
  - -max-watches=5000
  - -max-topics=10000
  - -max-channels-per-topic=1000
  - -max-registrations-per-nsqd=10000
