nsqlookupd:
  tls:
    enabled: true
    existingSecret: lookup-certificates
  auth:
    existingSecret: lookup-auth
  networks:
    existingConfigMap: lookup-networks
  persistence:
    storageClass: fast
  backup:
    enabled: true
    tokenSecret: lookup-backup-token
    persistence:
      existingClaim: lookup-backups
  extraVolumes:
  - name: spare
    emptyDir: {}
  extraVolumeMounts:
  - name: spare
    mountPath: /spare
metrics:
  serviceMonitor:
    enabled: true
    authorization:
      credentials: {name: prometheus, key: token}
