# Run with: promtool test rules alerts-test.yml
rule_files:
  - alerts.yml

evaluation_interval: 15s

tests:
  - name: a healthy cluster raises no alert
    interval: 1m
    input_series:
      - series: 'up{job="flaredb",instance="db1"}'
        values: 1+0x30
      - series: 'flaredb_raft_leaderless_replicas{job="flaredb",instance="db1",component="store"}'
        values: 0+0x30
      - series: 'flaredb_raft_replicas{job="flaredb",instance="db1",component="store"}'
        values: 3+0x30
      - series: 'flaredb_raft_leader_changes_total{job="flaredb",instance="db1",component="store"}'
        values: 0+0.1x30
      - series: 'flaredb_raft_unresponsive_followers{job="flaredb",instance="db1",component="pd"}'
        values: 0+0x30
      - series: 'flaredb_raft_replication_lag_entries{job="flaredb",instance="db1",component="store"}'
        values: 50+0x30
      - series: 'flaredb_raft_apply_lag_entries{job="flaredb",instance="db1",component="store"}'
        values: 50+0x30
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="healthy"}'
        values: 3+0x30
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="unavailable"}'
        values: 0+0x30
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="under_replicated"}'
        values: 0+0x30
      - series: 'flaredb_cluster_stores{job="flaredb",instance="db1",state="down"}'
        values: 0+0x30
      - series: 'flaredb_request_duration_seconds_count{job="flaredb",instance="db1",result="ok"}'
        values: 0+1000x30
      - series: 'flaredb_request_duration_seconds_count{job="flaredb",instance="db1",result="not_leader"}'
        values: 0+500x30
      - series: 'flaredb_request_duration_seconds_count{job="flaredb",instance="db1",result="unknown"}'
        values: 0+1x30
      - series: 'flaredb_rejections_total{job="flaredb",instance="db1",reason="admission_queue"}'
        values: 0+1x30
      - series: 'flaredb_request_duration_seconds_bucket{job="flaredb",instance="db1",le="1.0"}'
        values: 0+100x30
      - series: 'flaredb_request_duration_seconds_bucket{job="flaredb",instance="db1",le="5.0"}'
        values: 0+100x30
      - series: 'flaredb_request_duration_seconds_bucket{job="flaredb",instance="db1",le="+Inf"}'
        values: 0+100x30
      - series: 'flaredb_raft_log_fsync_duration_seconds_bucket{job="flaredb",instance="db1",le="0.25"}'
        values: 0+100x30
      - series: 'flaredb_raft_log_fsync_duration_seconds_bucket{job="flaredb",instance="db1",le="1.0"}'
        values: 0+100x30
      - series: 'flaredb_raft_log_fsync_duration_seconds_bucket{job="flaredb",instance="db1",le="+Inf"}'
        values: 0+100x30
      - series: 'flaredb_connections_rejected_total{job="flaredb",instance="db1"}'
        values: 7+0x30
      - series: 'flaredb_server_unreachable{job="flaredb",instance="db1"}'
        values: 0+0x30
      - series: 'flaredb_clock_skew_seconds{job="flaredb",instance="db1"}'
        values: -1+0x30
      - series: 'flaredb_tso_ahead_seconds{job="flaredb",instance="db1"}'
        values: 3+0x30
      - series: 'flaredb_disk_writable{job="flaredb",instance="db1"}'
        values: 1+0x30
      - series: 'flaredb_disk_available_bytes{job="flaredb",instance="db1"}'
        values: 50+0x30
      - series: 'flaredb_disk_capacity_bytes{job="flaredb",instance="db1"}'
        values: 100+0x30
      - series: 'flaredb_raft_log_busy_seconds{job="flaredb",instance="db1"}'
        values: 0.01+0x30
      - series: 'flaredb_rocksdb_write_stall{job="flaredb",instance="db1"}'
        values: 0+0x30
      - series: 'flaredb_tls_certificate_expiry_timestamp_seconds{job="flaredb",instance="db1"}'
        values: 9000000+0x30
      - series: 'flaredb_tls_files_rejected{job="flaredb",instance="db1"}'
        values: 0+0x30
      - series: 'flaredb_jvm_gc_pause_seconds_sum{job="flaredb",instance="db1"}'
        values: 0+1x30
      - series: 'flaredb_process_files_open_files{job="flaredb",instance="db1"}'
        values: 100+0x30
      - series: 'flaredb_process_files_max_files{job="flaredb",instance="db1"}'
        values: 1000+0x30
    promql_expr_test:
      - expr: count_over_time(ALERTS[30m])
        eval_time: 30m
        exp_samples: []

  - name: every alert except those for backups fires for its problem
    interval: 1m
    input_series:
      - series: 'up{job="flaredb",instance="db1"}'
        values: 0+0x30
      - series: 'flaredb_raft_leaderless_replicas{job="flaredb",instance="db1",component="store"}'
        values: 3+0x30
      - series: 'flaredb_raft_replicas{job="flaredb",instance="db1",component="store"}'
        values: 3+0x30
      - series: 'flaredb_raft_leader_changes_total{job="flaredb",instance="db1",component="store"}'
        values: 0+3x30
      - series: 'flaredb_raft_unresponsive_followers{job="flaredb",instance="db1",component="pd"}'
        values: 1+0x30
      - series: 'flaredb_raft_replication_lag_entries{job="flaredb",instance="db1",component="store"}'
        values: 20000+0x30
      - series: 'flaredb_raft_apply_lag_entries{job="flaredb",instance="db1",component="store"}'
        values: 0+0x30
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="healthy"}'
        values: 0+0x30
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="unavailable"}'
        values: 1+0x30
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="under_replicated"}'
        values: 2+0x30
      - series: 'flaredb_cluster_stores{job="flaredb",instance="db1",state="down"}'
        values: 1+0x30
      - series: 'flaredb_request_duration_seconds_count{job="flaredb",instance="db1",result="ok"}'
        values: 0+100x30
      - series: 'flaredb_request_duration_seconds_count{job="flaredb",instance="db1",result="not_leader"}'
        values: 0+0x30
      - series: 'flaredb_request_duration_seconds_count{job="flaredb",instance="db1",result="unknown"}'
        values: 0+100x30
      - series: 'flaredb_rejections_total{job="flaredb",instance="db1",reason="admission_queue"}'
        values: 0+100x30
      - series: 'flaredb_request_duration_seconds_bucket{job="flaredb",instance="db1",le="1.0"}'
        values: 0+50x30
      - series: 'flaredb_request_duration_seconds_bucket{job="flaredb",instance="db1",le="5.0"}'
        values: 0+100x30
      - series: 'flaredb_request_duration_seconds_bucket{job="flaredb",instance="db1",le="+Inf"}'
        values: 0+100x30
      - series: 'flaredb_raft_log_fsync_duration_seconds_bucket{job="flaredb",instance="db1",le="0.25"}'
        values: 0+50x30
      - series: 'flaredb_raft_log_fsync_duration_seconds_bucket{job="flaredb",instance="db1",le="1.0"}'
        values: 0+100x30
      - series: 'flaredb_raft_log_fsync_duration_seconds_bucket{job="flaredb",instance="db1",le="+Inf"}'
        values: 0+100x30
      - series: 'flaredb_connections_rejected_total{job="flaredb",instance="db1"}'
        values: 0+1x30
      - series: 'flaredb_server_unreachable{job="flaredb",instance="db1"}'
        values: 1+0x30
      - series: 'flaredb_consistency_checks_total{job="flaredb",instance="db1",result="minority"}'
        values: 0+0x10 1+0x19
      - series: 'flaredb_clock_skew_seconds{job="flaredb",instance="db1"}'
        values: -60+0x30
      - series: 'flaredb_tso_ahead_seconds{job="flaredb",instance="db1"}'
        values: 60+0x30
      - series: 'flaredb_disk_writable{job="flaredb",instance="db1"}'
        values: 0+0x30
      - series: 'flaredb_disk_available_bytes{job="flaredb",instance="db1"}'
        values: 10+0x30
      - series: 'flaredb_disk_capacity_bytes{job="flaredb",instance="db1"}'
        values: 100+0x30
      - series: 'flaredb_raft_log_busy_seconds{job="flaredb",instance="db1"}'
        values: 0+60x30
      - series: 'flaredb_rocksdb_write_stall{job="flaredb",instance="db1"}'
        values: 1+0x30
      - series: 'flaredb_tls_certificate_expiry_timestamp_seconds{job="flaredb",instance="db1"}'
        values: 90000+0x30
      - series: 'flaredb_tls_files_rejected{job="flaredb",instance="db1"}'
        values: 1+0x30
      - series: 'flaredb_jvm_gc_pause_seconds_sum{job="flaredb",instance="db1"}'
        values: 0+30x30
      - series: 'flaredb_process_files_open_files{job="flaredb",instance="db1"}'
        values: 990+0x30
      - series: 'flaredb_process_files_max_files{job="flaredb",instance="db1"}'
        values: 1000+0x30
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="FlareDbQuorumLost"}', value: 1}
          - {labels: '{alertname="FlareDbRegionsUnavailable"}', value: 1}
          - {labels: '{alertname="FlareDbRegionsUnderReplicated"}', value: 1}
          - {labels: '{alertname="FlareDbReplicasDiffer"}', value: 1}
          - {labels: '{alertname="FlareDbProcessDown"}', value: 1}
          - {labels: '{alertname="FlareDbStoreDown"}', value: 1}
          - {labels: '{alertname="FlareDbPdMemberUnreachable"}', value: 1}
          - {labels: '{alertname="FlareDbFrequentLeaderChanges"}', value: 1}
          - {labels: '{alertname="FlareDbReplicaLagging"}', value: 1}
          - {labels: '{alertname="FlareDbRequestsFailing"}', value: 1}
          - {labels: '{alertname="FlareDbOverloaded"}', value: 1}
          - {labels: '{alertname="FlareDbRequestsSlow"}', value: 1}
          - {labels: '{alertname="FlareDbConnectionsRejected"}', value: 1}
          - {labels: '{alertname="FlareDbServerUnreachable"}', value: 1}
          - {labels: '{alertname="FlareDbClockSkew"}', value: 1}
          - {labels: '{alertname="FlareDbTimestampsAhead"}', value: 1}
          - {labels: '{alertname="FlareDbDiskNotWritable"}', value: 1}
          - {labels: '{alertname="FlareDbDiskSpaceLow"}', value: 1}
          - {labels: '{alertname="FlareDbDiskStalled"}', value: 1}
          - {labels: '{alertname="FlareDbFsyncSlow"}', value: 1}
          - {labels: '{alertname="FlareDbWriteStall"}', value: 1}
          - {labels: '{alertname="FlareDbCertificateExpiring"}', value: 1}
          - {labels: '{alertname="FlareDbTlsFilesRejected"}', value: 1}
          - {labels: '{alertname="FlareDbGarbageCollectionHigh"}', value: 1}
          - {labels: '{alertname="FlareDbFileDescriptorsLow"}', value: 1}

  - name: an election does not raise the quorum alert, but an outage does
    interval: 15s
    input_series:
      - series: 'flaredb_raft_leaderless_replicas{job="flaredb",instance="db1",component="store"}'
        values: 0 3 0 0 3 3
    alert_rule_test:
      - alertname: FlareDbQuorumLost
        eval_time: 15s
      - alertname: FlareDbQuorumLost
        eval_time: 75s
        exp_alerts:
          - exp_labels: {job: flaredb, instance: db1, component: store, severity: critical}
            exp_annotations:
              summary: 3 store replicas on db1 have no leader
              description: >-
                A majority of their replicas is down, or this process cannot reach it. Start the stopped nodes and check
                the network.

  - name: a new PD leader does not restart the wait of a cluster alert
    interval: 1m
    input_series:
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db1",health="under_replicated"}'
        values: 1+0x5 stale
      - series: 'flaredb_cluster_regions{job="flaredb",instance="db2",health="under_replicated"}'
        values: _x6 1+0x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="FlareDbRegionsUnderReplicated"}', value: 1}

  - name: a backup becomes too old after 26 hours, and the next one clears the alert
    interval: 1m
    input_series:
      - series: 'flaredb_backup_last_success_timestamp_seconds{job="flaredb",instance="db1"}'
        values: 3600+0x1800 108000+0x60
    alert_rule_test:
      - alertname: FlareDbBackupTooOld
        eval_time: 26h59m
      - alertname: FlareDbBackupTooOld
        eval_time: 28h
        exp_alerts:
          - exp_labels: {job: flaredb, severity: warning}
            exp_annotations:
              summary: The last backup of flaredb is 1d 3h 0m 0s old
              description: Check the job that runs "flaredb backup create".
      - alertname: FlareDbBackupTooOld
        eval_time: 30h2m
      - alertname: FlareDbNeverBackedUp
        eval_time: 28h

  - name: a cluster without a backup raises its own alert, although the PD had no leader for a while
    interval: 1m
    input_series:
      - series: 'flaredb_backup_last_success_timestamp_seconds{job="flaredb",instance="db1"}'
        values: 0+0x600 stale
      - series: 'flaredb_backup_last_success_timestamp_seconds{job="flaredb",instance="db2"}'
        values: _x605 0+0x1100
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - {labels: '{alertname="FlareDbNeverBackedUp"}', value: 1}
