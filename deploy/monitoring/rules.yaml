# Alerts for Prometheus. Each runbook_url explains what the alert means and how to fix it.
# The job label identifies the cluster, so give each cluster its own job.
groups:
- name: raftlookupd
  rules:
  - alert: RaftlookupdNoLeader
    expr: max by (job) (raftlookupd_has_leader) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }} has no leader"
      description: The registry is read-only. Lookups still work, but topics and channels cannot be added or removed.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdnoleader
  - alert: RaftlookupdAbsent
    expr: absent(raftlookupd_build_info)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "Prometheus cannot scrape any raftlookupd replica"
      description: All replicas are down, or Prometheus is not authorized to read /metrics.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdabsent
  - alert: RaftlookupdFinding
    # The excluded kinds have their own alerts. topic_without_nsqd is a note, which has the value 0, except in 0.3.0.
    expr: |
      max by (job, kind, replica) (raftlookupd_finding{kind!~"replica_down|not_ready|no_leader|certificate|registry_differs|behind|nsqd_gone|nsqd_address|topic_without_nsqd"}) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $labels.kind }} on {{ $labels.replica }}"
      description: Run lookupctl doctor to see the impact and the fix.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdfinding
  - alert: RaftlookupdNsqdsGone
    # During a long rollout some nsqd is always offline, so also require that one has been offline for a minute.
    expr: max by (job) (raftlookupd_nsqds_gone) > 0 unless max by (job) (raftlookupd_nsqds_gone_longest_seconds) < 60
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $value }} nsqds are offline"
      description: Messages queued on these nsqds are not being delivered. Run lookupctl doctor to list the nsqds.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdnsqdsgone
  - alert: RaftlookupdInsufficientReplicas
    expr: max by (job) (raftlookupd_voters_alive) < max by (job) (raftlookupd_voters)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: only {{ $value }} voters are alive"
      description: A replica is down or partitioned from the others.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdinsufficientreplicas
  - alert: RaftlookupdFailureToleranceZero
    expr: max by (job) (raftlookupd_failure_tolerance) == 0 and max by (job) (raftlookupd_voters) > 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }} loses quorum if one more voter fails"
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdfailuretolerancezero
  - alert: RaftlookupdLeaderFlapping
    expr: max by (job) (increase(raftlookupd_leader_changes_seen_total[15m])) >= 4
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }} had {{ $value | humanize }} leaders in 15 minutes"
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdleaderflapping
  - alert: RaftlookupdCommitSlow
    expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(raftlookupd_commit_duration_seconds_bucket[5m]))) > 0.5
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: commits take {{ $value | humanizeDuration }}"
      description: An nsqd disconnects if it gets no response within one second.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdcommitslow
  - alert: RaftlookupdReplicaLagging
    expr: max by (job, name) (raftlookupd_replica_lag_entries) > 1000
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.name }} is {{ $value }} log entries behind"
      description: Lookups on this replica return stale results.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdreplicalagging
  - alert: RaftlookupdRegistryDiverged
    expr: raftlookupd_registry_divergences_total > 0
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} has a registry that differs from the leader's"
      description: Lookups on this replica may return wrong results.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdregistrydiverged
  - alert: RaftlookupdOrphansStay
    expr: max by (job) (raftlookupd_registry_orphans) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }} has {{ $value }} orphaned nsqd sessions"
      description: Lookups may list nsqds that are no longer running.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdorphansstay
  - alert: RaftlookupdChangesPendingStuck
    expr: raftlookupd_changes_pending > 0 and rate(raftlookupd_commit_duration_seconds_count[2m]) == 0
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }} cannot commit {{ $value }} changes"
      description: Topics and channels that nsqds register on this replica do not appear in lookups.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdchangespendingstuck
  - alert: RaftlookupdNotReady
    expr: raftlookupd_ready == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is not ready"
      description: The replica's responses may be stale, so load balancers should not send it traffic.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdnotready
  - alert: RaftlookupdSnapshotLoop
    expr: increase(raftlookupd_snapshot_installs_total[30m]) > 3
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} keeps installing snapshots"
      description: The replica cannot keep up with the Raft log.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdsnapshotloop
  - alert: RaftlookupdCertificateExpires
    # The thresholds shrink with the lifetime, so that automatic renewal comes first.
    expr: |
      raftlookupd_tls_certificate_not_after_timestamp_seconds - time() < 7 * 86400
        unless raftlookupd_tls_certificate_not_after_timestamp_seconds - time()
          > (raftlookupd_tls_certificate_not_after_timestamp_seconds - raftlookupd_tls_certificate_not_before_timestamp_seconds) / 16
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }}: the certificate for {{ $labels.usage }} expires in {{ $value | humanizeDuration }}"
      description: TLS connections will fail once the certificate has expired.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdcertificateexpires
  - alert: RaftlookupdCertificateExpires
    expr: |
      (raftlookupd_tls_certificate_not_after_timestamp_seconds - time() < 30 * 86400
        unless raftlookupd_tls_certificate_not_after_timestamp_seconds - time()
          > (raftlookupd_tls_certificate_not_after_timestamp_seconds - raftlookupd_tls_certificate_not_before_timestamp_seconds) / 8)
      unless
      (raftlookupd_tls_certificate_not_after_timestamp_seconds - time() < 7 * 86400
        unless raftlookupd_tls_certificate_not_after_timestamp_seconds - time()
          > (raftlookupd_tls_certificate_not_after_timestamp_seconds - raftlookupd_tls_certificate_not_before_timestamp_seconds) / 16)
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: the certificate for {{ $labels.usage }} expires in {{ $value | humanizeDuration }}"
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdcertificateexpires
  - alert: RaftlookupdGossipDecryptFailures
    expr: increase(raftlookupd_gossip_decrypt_failures_total[10m]) > 10
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot decrypt gossip messages"
      description: A replica may have a different gossip key, which isolates it from the cluster.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdgossipdecryptfailures
  - alert: RaftlookupdProducerAddressConflict
    expr: max by (job) (raftlookupd_producer_address_conflicts) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.job }}: {{ $value }} addresses are advertised by more than one nsqd"
      description: Consumers reach only one of those nsqds and miss the messages on the others.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdproduceraddressconflict
  - alert: RaftlookupdLimitsHit
    expr: sum by (job, instance, limit) (increase(raftlookupd_limit_rejections_total[10m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: {{ $labels.limit }} was exceeded {{ $value | humanize }} times"
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdlimitshit
  - alert: RaftlookupdLogStoreGrows
    expr: raftlookupd_log_store_bytes > 128 * 2^20 and predict_linear(raftlookupd_log_store_bytes[1h], 86400) > 2^30
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: the Raft log is {{ $value | humanize1024 }}B and growing"
      description: Snapshots normally keep the log below 64 MiB, so they are probably failing.
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdlogstoregrows
  - alert: RaftlookupdLookupErrors
    expr: |
      sum by (job, instance) (rate(raftlookupd_http_requests_total{path=~"/(lookup|channels|topics|nodes)",code=~"5.."}[5m]))
        / sum by (job, instance) (rate(raftlookupd_http_requests_total{path=~"/(lookup|channels|topics|nodes)"}[5m])) > 0.01
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of lookups are failing"
      runbook_url: https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#raftlookupdlookuperrors
