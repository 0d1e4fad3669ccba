# An example for Prometheus, with three replicas at lookup1 to lookup3.
# https://github.com/raftlookupd/raftlookupd/blob/main/docs/monitoring.md explains it.
rule_files: [rules.yaml]
scrape_configs:
# The job name identifies the cluster in alerts and in the dashboard.
- job_name: raftlookupd
  # With the default of one minute, the dashboard's rates can be empty.
  scrape_interval: 15s
  static_configs:
  - targets: ["lookup1:4161", "lookup2:4161", "lookup3:4161"]

# Each scrape of the queues makes that replica call every nsqd, so this job runs less often.
- job_name: raftlookupd-queues
  metrics_path: /metrics/queues
  scrape_interval: 1m
  static_configs:
  - targets: ["lookup1:4161", "lookup2:4161", "lookup3:4161"]
    # The alert and the dashboard need the cluster's job. The second label keeps the two jobs' up series apart.
    labels: {job: raftlookupd, scrape: queues}

# nsqd exports no Prometheus metrics, so this job probes each nsqd through a blackbox exporter at blackbox:9115.
- job_name: nsqd
  metrics_path: /probe
  params: {module: [http_2xx]}
  http_sd_configs:
  - url: http://lookup1:4161/sd/nsqd
  - url: http://lookup2:4161/sd/nsqd
  relabel_configs:
  - {source_labels: [__address__], replacement: "http://$1/ping", target_label: __param_target}
  - {source_labels: [__address__], target_label: instance}
  - {source_labels: [__meta_nsqd_zone], target_label: zone}
  - {source_labels: [__meta_nsqd_version], target_label: version}
  - {target_label: __address__, replacement: "blackbox:9115"}
