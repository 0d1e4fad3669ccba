# For the Prometheus Operator: kubectl -n NAMESPACE apply -f deploy/monitoring/podmonitor.yaml
# It also finds replicas that are not ready, which the client Service would hide.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: raftlookupd
  labels:
    app.kubernetes.io/name: raftlookupd
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: raftlookupd
  podMetricsEndpoints:
  - port: http
    path: /metrics
    interval: 15s
  # Each scrape of the queues makes that replica call every nsqd. The label keeps the two endpoints' up series apart.
  - port: http
    path: /metrics/queues
    interval: 1m
    relabelings: [{targetLabel: scrape, replacement: queues}]
