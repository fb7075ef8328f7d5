# Prometheus alerting rules. `job` must be the same for all servers of a cluster, and contain "hoist". Runbooks: docs/alerts.md.
groups:
  - name: hoist
    rules:
      - alert: HoistDown
        expr: up{job=~".*hoist.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdown
      - alert: HoistMetricsWithheld
        expr: hoist_metrics_withheld == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the scrape of {{ $labels.instance }} lacks the metrics with names, so some alerts cannot fire"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistmetricswithheld
      - alert: HoistNoLeader
        expr: max by (namespace, job) (hoist_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: all writes fail"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnoleader
      - alert: HoistCannotForwardWrites
        expr: hoist_raft_cannot_forward == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot connect to the leader: writes through it fail"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistcannotforwardwrites
      - alert: HoistFrequentElections
        expr: max by (namespace, job) (hoist_raft_term) - max by (namespace, job) (hoist_raft_term offset 10m) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} held {{ $value }} elections in 10 minutes"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistfrequentelections
      - alert: HoistNextFailureStopsWrites
        expr: |-
          min by (namespace, job) (hoist_cluster_can_lose) < 1
          and max by (namespace, job) (hoist_cluster_voters) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} loses quorum if one more server fails"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnextfailurestopswrites
      - alert: HoistServesOldFlags
        expr: hoist_state_age_seconds > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has served stale flags for {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistservesoldflags
      - alert: HoistEdgeServesOldFlags
        expr: hoist_edge_age_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "edge {{ $labels.instance }} has served stale flags in {{ $labels.environment }} for {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistedgeservesoldflags
      - alert: HoistMemberFallsBehind
        expr: hoist_member_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is {{ $value }} log entries behind the leader"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistmemberfallsbehind
      - alert: HoistDiskFull
        expr: hoist_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full: the server rejects ordinary writes"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdiskfull
      - alert: HoistDiskFillsUp
        expr: hoist_disk_free_bytes / (hoist_disk_size_bytes > 0) < 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free; the server rejects ordinary writes below 5 %"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdiskfillsup
      - alert: HoistDiskSlow
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(hoist_fsync_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdiskslow
      - alert: HoistStateNearQuota
        expr: hoist_state_size_bytes / (hoist_state_quota_bytes > 0) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the state on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its quota; beyond it, writes that grow the state are rejected"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoiststatenearquota
      - alert: HoistClockWrong
        expr: abs(hoist_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "clock skew on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclockwrong
      - alert: HoistClusterTimeWrong
        expr: max by (namespace, job) (abs(hoist_cluster_time_offset_seconds)) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the cluster's time differs from the servers' clocks by {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclustertimewrong
      - alert: HoistCertificateExpires
        expr: hoist_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "the TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistcertificateexpires
      - alert: HoistSnapshotProblem
        expr: hoist_snapshot_problem == 1
        for: 5m # a failed snapshot is retried every minute
        labels: {severity: warning}
        annotations:
          summary: "a snapshot of {{ $labels.instance }} does not load, or cannot be verified"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistsnapshotproblem
      - alert: HoistTokenExpires
        expr: |-
          max by (namespace, job, tenant, kind, id, name) (hoist_token_expiry_timestamp_seconds) - time() > 0
          and max by (namespace, job, tenant, kind, id, name) (hoist_token_renewal_timestamp_seconds) <= time()
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.kind }} token {{ or $labels.name $labels.id }} expires in {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoisttokenexpires
      - alert: HoistTokenExpired
        expr: max by (namespace, job, tenant, kind, id, name) (hoist_token_expiry_timestamp_seconds) <= time()
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.kind }} token {{ or $labels.name $labels.id }} has expired without a successor"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoisttokenexpired
      - alert: HoistBackupFails
        expr: increase(hoist_backup_failures_total[25m]) > 0 # a failed backup is retried every 10 minutes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its backups"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistbackupfails
      - alert: HoistNoRecentBackup
        expr: |-
          max by (namespace, job) (hoist_cluster_voters)
          unless on (namespace, job) (time() - hoist_backup_last_success_timestamp_seconds < 2 * hoist_backup_interval_seconds)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "no server of {{ $labels.job }} has a recent backup"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnorecentbackup
      - alert: HoistBackupIncomplete
        expr: hoist_backup_archives_incomplete == 1
        labels: {severity: warning}
        annotations:
          summary: "the newest backup of {{ $labels.instance }} lacks audit events or rollout history"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistbackupincomplete
      - alert: HoistExportFails
        expr: increase(hoist_export_failures_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot upload its event export"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistexportfails
      - alert: HoistExportDropsEvents
        expr: increase(hoist_export_dropped_events_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops events from its export: {{ $labels.reason }}"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistexportdropsevents
      - alert: HoistClientsLag
        expr: max by (namespace, job, tenant, environment) (hoist_clients{state="lagging"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} clients of {{ $labels.environment }} do not serve its current flags"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclientslag
      - alert: HoistClientsRejected
        expr: max by (namespace, job, tenant, environment) (hoist_clients{state="rejected"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} clients of {{ $labels.environment }} call with a revoked or expired token, and get no kills"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclientsrejected
      - alert: HoistRolloutCannotMeasure
        expr: sum by (namespace, job, provider) (increase(hoist_metric_query_errors_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "metric queries of rollouts to {{ $labels.provider }} are failing"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistrolloutcannotmeasure
      - alert: HoistWebhookMissesEvents
        expr: max by (namespace, job, receiver) (increase(hoist_notices_dropped_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} notifications to webhook {{ $labels.receiver }} were dropped"
          runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistwebhookmissesevents
