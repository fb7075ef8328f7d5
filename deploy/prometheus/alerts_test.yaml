# promtool test rules deploy/prometheus/alerts_test.yaml: for each alert, metrics with which it fires, and some with which it must not.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{instance="a:7700",job="hoist"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistDown
        exp_alerts:
          - exp_labels: {severity: critical, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "Prometheus cannot scrape a:7700"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdown
  - interval: 1m
    input_series:
      - {series: 'up{instance="a:7700",job="hoist"}', values: '1x10'}
      - {series: 'up{instance="b",job="nginx"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistDown
  - interval: 1m
    input_series:
      - {series: 'hoist_raft_cannot_forward{instance="a:7700",job="hoist"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistCannotForwardWrites
        exp_alerts:
          - exp_labels: {severity: critical, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "a:7700 cannot connect to the leader: writes through it fail"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistcannotforwardwrites
  - interval: 1m
    input_series:
      - {series: 'hoist_raft_cannot_forward{instance="a:7700",job="hoist"}', values: '0x4 1 0x5'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistCannotForwardWrites
  - interval: 1m
    input_series:
      - {series: 'hoist_raft_has_leader{instance="a:7700",job="hoist"}', values: '0x10'}
      - {series: 'hoist_raft_has_leader{instance="b:7700",job="hoist"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: hoist}
            exp_annotations:
              summary: "hoist has no leader: all writes fail"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnoleader
  - interval: 1m
    input_series:
      - {series: 'hoist_raft_has_leader{instance="a:7700",job="hoist"}', values: '0x10'}
      - {series: 'hoist_raft_has_leader{instance="b:7700",job="hoist"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistNoLeader
  - interval: 1m
    input_series:
      - {series: 'hoist_raft_term{instance="a:7700",job="hoist"}', values: '7x10 8+1x5 13x15'}
      - {series: 'hoist_raft_term{instance="b:7700",job="hoist"}', values: '7x32'} # cut off
    alert_rule_test:
      - eval_time: 16m
        alertname: HoistFrequentElections
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist}
            exp_annotations:
              summary: "hoist held 6 elections in 10 minutes"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistfrequentelections
      - eval_time: 30m
        alertname: HoistFrequentElections
  - interval: 1m
    input_series: # a rolling restart of five servers, and a new server that learns the term
      - {series: 'hoist_raft_term{instance="a:7700",job="hoist"}', values: '70x10 71+1x4 75x5'}
      - {series: 'hoist_raft_term{instance="b:7700",job="hoist"}', values: '0x14 75x5'}
    alert_rule_test:
      - eval_time: 16m
        alertname: HoistFrequentElections
  - interval: 1m
    input_series:
      - {series: 'hoist_cluster_can_lose{instance="a:7700",job="hoist"}', values: '0x10'}
      - {series: 'hoist_cluster_voters{instance="a:7700",job="hoist"}', values: '3x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistNextFailureStopsWrites
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist}
            exp_annotations:
              summary: "hoist loses quorum if one more server fails"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnextfailurestopswrites
  - interval: 1m
    input_series:
      - {series: 'hoist_cluster_can_lose{instance="a:7700",job="hoist"}', values: '0x10'}
      - {series: 'hoist_cluster_voters{instance="a:7700",job="hoist"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistNextFailureStopsWrites
  - interval: 1m
    input_series:
      - {series: 'hoist_state_age_seconds{instance="a:7700",job="hoist"}', values: '0+60x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistServesOldFlags
        exp_alerts:
          - exp_labels: {severity: critical, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "a:7700 has served stale flags for 5m 0s"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistservesoldflags
  - interval: 1m
    input_series:
      - {series: 'hoist_state_age_seconds{instance="a:7700",job="hoist"}', values: '0.01x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistServesOldFlags
  - interval: 1m
    input_series:
      - {series: 'hoist_edge_age_seconds{environment="production",instance="edge:7710",job="hoist-edge",tenant="default"}', values: '0+60x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistEdgeServesOldFlags
        exp_alerts:
          - exp_labels: {severity: warning, instance: "edge:7710", job: hoist-edge, environment: production, tenant: default}
            exp_annotations:
              summary: "edge edge:7710 has served stale flags in production for 5m 0s"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistedgeservesoldflags
  - interval: 1m
    input_series:
      - {series: 'hoist_edge_age_seconds{environment="production",instance="edge:7710",job="hoist-edge",tenant="default"}', values: '2x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: HoistEdgeServesOldFlags
  - interval: 1m
    input_series:
      - {series: 'hoist_member_lag_entries{member="node-3",instance="a:7700",job="hoist"}', values: '20000x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistMemberFallsBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist, member: node-3}
            exp_annotations:
              summary: "node-3 is 20000 log entries behind the leader"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistmemberfallsbehind
  - interval: 1m
    input_series:
      - {series: 'hoist_member_lag_entries{member="node-3",instance="a:7700",job="hoist"}', values: '20000-9000x2 0x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistMemberFallsBehind
  - interval: 1m
    input_series:
      - {series: 'hoist_disk_full{instance="a:7700",job="hoist"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoistDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "the disk of a:7700 is full: the server rejects ordinary writes"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdiskfull
  - interval: 1m
    input_series:
      - {series: 'hoist_disk_full{instance="a:7700",job="hoist"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 1m
        alertname: HoistDiskFull
  - interval: 1m
    input_series:
      - {series: 'hoist_disk_free_bytes{instance="a:7700",job="hoist"}', values: '10x20'}
      - {series: 'hoist_disk_size_bytes{instance="a:7700",job="hoist"}', values: '100x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "the disk of a:7700 has 10% free; the server rejects ordinary writes below 5 %"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdiskfillsup
  - interval: 1m
    input_series:
      - {series: 'hoist_disk_free_bytes{instance="a:7700",job="hoist"}', values: '10x20'}
      - {series: 'hoist_disk_size_bytes{instance="a:7700",job="hoist"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistDiskFillsUp
  - interval: 1m
    input_series:
      - {series: 'hoist_fsync_duration_seconds_bucket{le="0.5",instance="a:7700",job="hoist"}', values: '0x30'}
      - {series: 'hoist_fsync_duration_seconds_bucket{le="1",instance="a:7700",job="hoist"}', values: '0+60x30'}
      - {series: 'hoist_fsync_duration_seconds_bucket{le="+Inf",instance="a:7700",job="hoist"}', values: '0+60x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: HoistDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "p99 fsync latency on a:7700 is 995ms"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistdiskslow
  - interval: 1m
    input_series:
      - {series: 'hoist_fsync_duration_seconds_bucket{le="0.01",instance="a:7700",job="hoist"}', values: '0+60x30'}
      - {series: 'hoist_fsync_duration_seconds_bucket{le="+Inf",instance="a:7700",job="hoist"}', values: '0+60x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: HoistDiskSlow
  - interval: 1m
    input_series:
      - {series: 'hoist_state_size_bytes{instance="a:7700",job="hoist"}', values: '80x10'}
      - {series: 'hoist_state_quota_bytes{instance="a:7700",job="hoist"}', values: '100x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistStateNearQuota
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "the state on a:7700 has 80% of its quota; beyond it, writes that grow the state are rejected"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoiststatenearquota
  - interval: 1m
    input_series:
      - {series: 'hoist_state_size_bytes{instance="a:7700",job="hoist"}', values: '79x10'}
      - {series: 'hoist_state_quota_bytes{instance="a:7700",job="hoist"}', values: '100x10'}
      - {series: 'hoist_state_size_bytes{instance="b:7700",job="hoist"}', values: '79x10'}
      - {series: 'hoist_state_quota_bytes{instance="b:7700",job="hoist"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistStateNearQuota
  - interval: 1m
    input_series:
      - {series: 'hoist_clock_offset_seconds{instance="a:7700",job="hoist"}', values: '-3x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "clock skew on a:7700 is 3s"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclockwrong
  - interval: 1m
    input_series:
      - {series: 'hoist_clock_offset_seconds{instance="a:7700",job="hoist"}', values: '0.02x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistClockWrong
  - interval: 1m
    input_series:
      - {series: 'hoist_certificate_expiry_timestamp_seconds{instance="a:7700",job="hoist"}', values: '867600x70'}
    alert_rule_test:
      - eval_time: 1h
        alertname: HoistCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "the TLS certificate of a:7700 expires in 10d 0h 0m 0s"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistcertificateexpires
  - interval: 1m
    input_series:
      - {series: 'hoist_certificate_expiry_timestamp_seconds{instance="a:7700",job="hoist"}', values: '9000000x70'}
    alert_rule_test:
      - eval_time: 1h
        alertname: HoistCertificateExpires
  - interval: 1m
    input_series:
      - {series: 'hoist_token_expiry_timestamp_seconds{instance="a:7700",job="hoist",kind="trigger",id="x",name="pay"}', values: '3600x70'}
      - {series: 'hoist_token_renewal_timestamp_seconds{instance="a:7700",job="hoist",kind="trigger",id="x",name="pay"}', values: '900x70'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HoistTokenExpires
      - eval_time: 30m
        alertname: HoistTokenExpired
      - eval_time: 30m
        alertname: HoistTokenExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, kind: trigger, id: x, name: pay}
            exp_annotations:
              summary: "the trigger token pay expires in 30m 0s"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoisttokenexpires
      - eval_time: 65m
        alertname: HoistTokenExpires
      - eval_time: 65m
        alertname: HoistTokenExpired
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, kind: trigger, id: x, name: pay}
            exp_annotations:
              summary: "the trigger token pay has expired without a successor"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoisttokenexpired
  - interval: 1m
    input_series:
      - {series: 'hoist_backup_failures_total{instance="a:7700",job="hoist"}', values: '0x9 1x9 2x9 3x9 4x9'}
    alert_rule_test:
      - eval_time: 45m
        alertname: HoistBackupFails
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "a:7700 cannot write its backups"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistbackupfails
  - interval: 1m
    input_series:
      - {series: 'hoist_backup_failures_total{instance="a:7700",job="hoist"}', values: '4x50'}
    alert_rule_test:
      - eval_time: 45m
        alertname: HoistBackupFails
  - interval: 1m
    input_series:
      - {series: 'hoist_snapshot_problem{instance="a:7700",job="hoist"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistSnapshotProblem
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "a snapshot of a:7700 does not load, or cannot be verified"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistsnapshotproblem
  - interval: 1m
    input_series:
      - {series: 'hoist_snapshot_problem{instance="a:7700",job="hoist"}', values: '1 1 0x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HoistSnapshotProblem
  # One server with recent backups is enough. A cluster without scheduled backups has none.
  - interval: 1m
    input_series:
      - {series: 'hoist_cluster_voters{instance="a:7700",job="hoist"}', values: '3x300'}
      - {series: 'hoist_cluster_voters{instance="a:7700",job="hoist-stopped"}', values: '3x300'}
      - {series: 'hoist_cluster_voters{instance="a:7700",job="hoist-unscheduled"}', values: '3x300'}
      - {series: 'hoist_backup_last_success_timestamp_seconds{instance="a:7700",job="hoist"}', values: '0x300'}
      - {series: 'hoist_backup_interval_seconds{instance="a:7700",job="hoist"}', values: '3600x300'}
      - {series: 'hoist_backup_last_success_timestamp_seconds{instance="b:7700",job="hoist"}', values: '0+60x300'}
      - {series: 'hoist_backup_interval_seconds{instance="b:7700",job="hoist"}', values: '3600x300'}
      - {series: 'hoist_backup_last_success_timestamp_seconds{instance="a:7700",job="hoist-stopped"}', values: '0x300'}
      - {series: 'hoist_backup_interval_seconds{instance="a:7700",job="hoist-stopped"}', values: '3600x300'}
      - {series: 'hoist_backup_archives_incomplete{instance="a:7700",job="hoist"}', values: '0x300'}
      - {series: 'hoist_backup_archives_incomplete{instance="b:7700",job="hoist"}', values: '1x300'}
    alert_rule_test:
      - eval_time: 30m
        alertname: HoistNoRecentBackup
      - eval_time: 2h
        alertname: HoistNoRecentBackup
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist-unscheduled}
            exp_annotations:
              summary: "no server of hoist-unscheduled has a recent backup"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnorecentbackup
      - eval_time: 4h
        alertname: HoistNoRecentBackup
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist-stopped}
            exp_annotations:
              summary: "no server of hoist-stopped has a recent backup"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnorecentbackup
          - exp_labels: {severity: warning, job: hoist-unscheduled}
            exp_annotations:
              summary: "no server of hoist-unscheduled has a recent backup"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistnorecentbackup
      - eval_time: 5m
        alertname: HoistBackupIncomplete
        exp_alerts:
          - exp_labels: {severity: warning, instance: "b:7700", job: hoist}
            exp_annotations:
              summary: "the newest backup of b:7700 lacks audit events or rollout history"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistbackupincomplete
  # The export of a fails permanently. That of b fails once.
  - interval: 1m
    input_series:
      - {series: 'hoist_export_failures_total{instance="a:7700",job="hoist"}', values: '0+1x30'}
      - {series: 'hoist_export_failures_total{instance="b:7700",job="hoist"}', values: '0x9 1x20'}
      - {series: 'hoist_export_dropped_events_total{instance="a:7700",job="hoist",reason="buffer_full"}', values: '0x20 500x9'}
    alert_rule_test:
      - eval_time: 25m
        alertname: HoistExportFails
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist}
            exp_annotations:
              summary: "a:7700 cannot upload its event export"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistexportfails
      - eval_time: 25m
        alertname: HoistExportDropsEvents
        exp_alerts:
          - exp_labels: {severity: warning, instance: "a:7700", job: hoist, reason: buffer_full}
            exp_annotations:
              summary: "a:7700 drops events from its export: buffer_full"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistexportdropsevents
  # One failure followed by a successful backup does not fire.
  - interval: 1m
    input_series:
      - {series: 'hoist_backup_failures_total{instance="a:7700",job="hoist"}', values: '0x9 1x80'}
    alert_rule_test:
      - eval_time: 20m
        alertname: HoistBackupFails
      - eval_time: 40m
        alertname: HoistBackupFails
      - eval_time: 1h
        alertname: HoistBackupFails
  - interval: 1m
    input_series:
      - {series: 'hoist_metric_query_errors_total{provider="prometheus",instance="a:7700",job="hoist"}', values: '0+1x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistRolloutCannotMeasure
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, provider: prometheus}
            exp_annotations:
              summary: "metric queries of rollouts to prometheus are failing"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistrolloutcannotmeasure
  - interval: 1m
    input_series:
      - {series: 'hoist_metric_query_errors_total{provider="prometheus",instance="a:7700",job="hoist"}', values: '3x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistRolloutCannotMeasure
  - interval: 1m
    input_series:
      - {series: 'hoist_notices_dropped_total{receiver="deploys",instance="a:7700",job="hoist"}', values: '0x5 15x15'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistWebhookMissesEvents
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, receiver: deploys}
            exp_annotations:
              summary: "15 notifications to webhook deploys were dropped"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistwebhookmissesevents
  - interval: 1m
    input_series:
      - {series: 'hoist_notices_dropped_total{receiver="deploys",instance="a:7700",job="hoist"}', values: '15x20'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HoistWebhookMissesEvents
  - interval: 1m
    input_series:
      - {series: 'hoist_clients{state="lagging",tenant="default",environment="production",instance="a:7700",job="hoist"}', values: '0 1 0 0 3x10'}
      - {series: 'hoist_clients{state="lagging",tenant="default",environment="production",instance="b:7700",job="hoist"}', values: '0 1 0 0 3x10'}
      - {series: 'hoist_clients{state="silent",tenant="default",environment="dev",instance="a:7700",job="hoist"}', values: '5x14'}
    alert_rule_test:
      - eval_time: 3m
        alertname: HoistClientsLag
      - eval_time: 7m
        alertname: HoistClientsLag
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, tenant: default, environment: production}
            exp_annotations:
              summary: "3 clients of production do not serve its current flags"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclientslag
  - interval: 1m
    input_series:
      - {series: 'hoist_clients{state="rejected",tenant="default",environment="production",instance="a:7700",job="hoist"}', values: '0 1 0 0 2x10'}
    alert_rule_test:
      - eval_time: 3m
        alertname: HoistClientsRejected
      - eval_time: 7m
        alertname: HoistClientsRejected
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, tenant: default, environment: production}
            exp_annotations:
              summary: "2 clients of production call with a revoked or expired token, and get no kills"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclientsrejected
  - interval: 1m
    input_series:
      - {series: 'hoist_cluster_time_offset_seconds{instance="a:7700",job="hoist"}', values: '2x9 -30x10'}
    alert_rule_test:
      - eval_time: 9m
        alertname: HoistClusterTimeWrong
      - eval_time: 16m
        alertname: HoistClusterTimeWrong
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist}
            exp_annotations:
              summary: "the cluster's time differs from the servers' clocks by 30s"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistclustertimewrong
  - interval: 1m
    input_series:
      - {series: 'hoist_metrics_withheld{instance="a:7700",job="hoist"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 2m
        alertname: HoistMetricsWithheld
      - eval_time: 6m
        alertname: HoistMetricsWithheld
        exp_alerts:
          - exp_labels: {severity: warning, job: hoist, instance: "a:7700"}
            exp_annotations:
              summary: "the scrape of a:7700 lacks the metrics with names, so some alerts cannot fire"
              runbook_url: https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#hoistmetricswithheld
