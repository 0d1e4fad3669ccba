# Disables every optional resource.
nsqlookupd:
  podDisruptionBudget:
    enabled: false
  networkPolicy:
    enabled: false
  topologySpreadConstraints: []
  resources: null
metrics:
  enabled: false
