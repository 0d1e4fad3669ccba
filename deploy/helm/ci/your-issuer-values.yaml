# The intermediate step of enabling TLS on a running cluster.
nsqlookupd:
  tls:
    enabled: true
    required: false
    cluster: prefer
    issuerRef: {name: internal, kind: ClusterIssuer}
    extraDnsNames: [lookup.example.com]
  service:
    type: LoadBalancer
    annotations:
      external-dns.alpha.kubernetes.io/hostname: lookup.example.com
