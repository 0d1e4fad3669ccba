# One replica in each of three zones, so that the cluster keeps quorum if a zone fails:
#   helm install raftlookupd deploy/helm -n nsq --create-namespace -f examples/helm/three-zones.yaml
# Give every nsqd the addresses of all three replicas, which `helm install` prints.
nsqlookupd:
  # Never schedule two replicas in the same zone. A node without the zone label gets no replica.
  topologySpreadConstraints:
  - maxSkew: 1
    # Without this, only the zones that have nodes count. With it, a replica stays Pending until its zone has a node.
    minDomains: 3
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule

  # Use a storage class with volumeBindingMode: WaitForFirstConsumer. Otherwise all volumes may end up in one zone.
  persistence:
    storageClass: "-"

  backup:
    enabled: true

  # Consumers that use raftlookupd.nsq:4161/?nearest=1 read from the nsqds in their own zone. List each zone's pod
  # networks here. If your zones share a pod network, remove this and have consumers pass their zone instead. See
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
