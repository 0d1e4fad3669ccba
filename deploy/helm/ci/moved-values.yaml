# Values that were written for NSQ's own chart.
image:
  tag: v1.3.0
imagePullSecrets:
- name: registry
nsqlookupd:
  enabled: false
  fullnameOverride: nsqlookupd
  replicaCount: 3
  priorityClassName:
  extraArgs:
  - --inactive-producer-timeout=2m
  podManagementPolicy: Parallel
  podAnnotations:
    prometheus.io/scrape: "false"
  podSecurityContext:
    fsGroup: 2000
  resources:
    limits:
      cpu: 100m
      memory: 128Mi
  serviceAccountName: nsq
  nodeSelector:
    pool: nsq
  tolerations:
  - key: nsq
    operator: Exists
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 1
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: nsqlookupd
nsqadmin:
  replicaCount: 2
nsqd:
  persistence:
    size: 10Gi
metrics:
  enabled: true
  image:
    tag: 2.0.2
  serviceMonitor:
    enabled: true
    interval: 1m
    labels:
      release: prometheus
