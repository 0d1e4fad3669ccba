# One replica in each of three zones, so that two of three are left when a zone fails:
#   helm install raftlookupd deploy/helm -n nsq --create-namespace -f examples/helm/three-zones.yaml
# Give every nsqd the addresses of all three replicas, which `helm install` prints.
nsqlookupd:
  # A replica never starts in a zone that has one already.
  topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule

  # Choose one with volumeBindingMode: WaitForFirstConsumer. Others may make all volumes in one zone.
  persistence:
    storageClass: "-"

  backup:
    enabled: true

  # Consumers with the address raftlookupd.nsq:4161/?nearest=1 read from the nsqds of their zone. List the networks of
  # each zone's pods. If your pods have none of their own for each zone, remove this, and let consumers name their zone. See
  # https://github.com/raftlookupd/raftlookupd/blob/main/docs/zones.md
  networks:
    file: |
      ["10.1.0.0/16"]
      zone = "eu-west-1a"
      region = "eu-west-1"

      ["10.2.0.0/16"]
      zone = "eu-west-1b"
      region = "eu-west-1"

      ["10.3.0.0/16"]
      zone = "eu-west-1c"
      region = "eu-west-1"
