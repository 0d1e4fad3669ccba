# A single replica, for trying the chart on one node.
nsqlookupd:
  replicaCount: 1
  persistence:
    enabled: false
