# Prometheus alert rules for FlareDB. Test changes with: promtool test rules alerts-test.yml
groups:
  - name: flaredb-availability
    rules:
      # Every surviving process reports this itself, so the alert needs no PD leader.
      - alert: FlareDbQuorumLost
        expr: flaredb_raft_leaderless_replicas > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} {{ $labels.component }} replicas on {{ $labels.instance }} have no leader'
          description: >-
            A majority of their replicas is down, or this process cannot reach it. Start the stopped nodes and check
            the network.

      - alert: FlareDbRegionsUnavailable
        expr: max without (instance) (flaredb_cluster_regions{health="unavailable"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} regions of {{ $labels.job }} cannot serve writes'
          description: Run "flaredb health" for the cause.

      - alert: FlareDbRegionsUnderReplicated
        expr: max without (instance) (flaredb_cluster_regions{health="under_replicated"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} regions of {{ $labels.job }} are under-replicated'
          description: Another failure can make them unavailable. Run "flaredb health" for the cause.

      # A rebuild can end between two scrapes, so the counter keeps it visible.
      - alert: FlareDbReplicasDiffer
        expr: >-
          max by (job) (flaredb_cluster_inconsistencies) > 0
          or sum by (job) (increase(flaredb_consistency_checks_total{result="minority"}[1h])) > 0
        labels:
          severity: critical
        annotations:
          summary: A replica of {{ $labels.job }} differs from the others, or did within the last hour
          description: Run "flaredb health" and "flaredb events" for the store and the region.

      - alert: FlareDbProcessDown
        expr: up{job=~"flaredb.*"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}
          description: The process is down or unreachable, or it rejects Prometheus's credentials.

      - alert: FlareDbStoreDown
        expr: max without (instance) (flaredb_cluster_stores{state="down"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} stores of {{ $labels.job }} are down'
          description: Run "flaredb store list". Restart each store that is down, or decommission it.

      - alert: FlareDbPdMemberUnreachable
        expr: max without (instance) (flaredb_raft_unresponsive_followers{component="pd"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} PD members of {{ $labels.job }} do not respond'
          description: Run "flaredb pd member list".

      - alert: FlareDbFrequentLeaderChanges
        expr: increase(flaredb_raft_leader_changes_total[15m]) / (flaredb_raft_replicas > 0) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The leaders of the {{ $labels.component }} replicas on {{ $labels.instance }} change frequently
          description: Check the network, the fsync latency and the garbage collection pauses.

      - alert: FlareDbReplicaLagging
        expr: flaredb_raft_replication_lag_entries + flaredb_raft_apply_lag_entries > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A {{ $labels.component }} replica on {{ $labels.instance }} lags behind its leader
          description: Check this machine's disk and network.

  - name: flaredb-requests
    rules:
      - alert: FlareDbRequestsFailing
        expr: |
          sum without (operation, result) (rate(flaredb_request_duration_seconds_count{result=~"unknown|internal|data_loss"}[5m]))
            / sum without (operation, result) (rate(flaredb_request_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail'
          description: Read the process's log.

      - alert: FlareDbOverloaded
        expr: |
          sum without (reason) (rate(flaredb_rejections_total[5m]))
            / sum without (operation, result) (rate(flaredb_request_duration_seconds_count[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} rejects {{ $value | humanize }} requests for each one that it executes
          description: flaredb_rejections_total names the limit, and the error reference says what to do.

      - alert: FlareDbRequestsSlow
        expr: |
          histogram_quantile(0.99,
            sum without (operation, result) (rate(flaredb_request_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The 99th percentile latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}
          description: Check the fsync latency, write stalls and CPU usage.

      - alert: FlareDbConnectionsRejected
        expr: increase(flaredb_connections_rejected_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} rejects connections'
          description: Close unused clients, or raise ulimit -n and --max-connections.

      - alert: FlareDbServerUnreachable
        expr: flaredb_server_unreachable == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Other servers cannot connect to {{ $labels.address }}
          description: Check its firewall and its advertised address.

      - alert: FlareDbClockSkew
        expr: abs(flaredb_clock_skew_seconds) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the majority by {{ $value | humanizeDuration }}
          description: Correct the clock. The server avoids leadership until then.

      - alert: FlareDbTimestampsAhead
        expr: max without (instance) (flaredb_tso_ahead_seconds) > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The timestamps of {{ $labels.job }} are {{ $value | humanizeDuration }} ahead of the clock
          description: Check the clocks of the PD members. This is expected for an hour after "flaredb recover pd" or a restore.

  # The limits fit daily backups. max_over_time bridges the scrapes in which the PD has no leader.
  - name: flaredb-backups
    rules:
      - alert: FlareDbBackupTooOld
        expr: >-
          time() - (max without (instance) (max_over_time(flaredb_backup_last_success_timestamp_seconds[10m])) > 0)
          > 26 * 3600
        labels:
          severity: warning
        annotations:
          summary: The last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old
          description: Check the job that runs "flaredb backup create".

      - alert: FlareDbNeverBackedUp
        expr: max without (instance) (max_over_time(flaredb_backup_last_success_timestamp_seconds[10m])) == 0
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} has no recorded backup'
          description: Schedule "flaredb backup create", or remove this rule if the data needs no backup.

  - name: flaredb-storage
    rules:
      - alert: FlareDbDiskNotWritable
        expr: flaredb_disk_writable == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The {{ $labels.component }} on {{ $labels.instance }} rejects writes
          description: The disk is full or has failed. Free space, or delete data.

      - alert: FlareDbDiskSpaceLow
        expr: flaredb_disk_available_bytes / flaredb_disk_capacity_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value | humanizePercentage }} of the {{ $labels.component }} disk on {{ $labels.instance }} is free
          description: Free space, or add stores.

      - alert: FlareDbDiskStalled
        expr: flaredb_raft_log_busy_seconds > 3
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: >-
            A Raft log write of the {{ $labels.component }} on {{ $labels.instance }} has been running for {{ $value
            | humanizeDuration }}
          description: Check the disk.

      - alert: FlareDbFsyncSlow
        expr: histogram_quantile(0.99, rate(flaredb_raft_log_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The 99th percentile fsync time of the {{ $labels.component }} on {{ $labels.instance }} is {{ $value |
            humanizeDuration }}
          description: Check the disk and the other processes that use it.

      - alert: FlareDbWriteStall
        expr: avg_over_time(flaredb_rocksdb_write_stall[5m]) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: RocksDB stalls the writes of the {{ $labels.component }} on {{ $labels.instance }}
          description: Compactions are slower than the writes. Reduce the load, or use faster disks.

  - name: flaredb-process
    rules:
      - alert: FlareDbCertificateExpiring
        expr: flaredb_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} has less than 14 days left
          description: Replace the file. The process reloads it without a restart.

      - alert: FlareDbTlsFilesRejected
        expr: flaredb_tls_files_rejected == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot load its changed TLS files'
          description: The process uses the previous files, but it cannot restart. Its log names the problem.

      - alert: FlareDbGarbageCollectionHigh
        expr: sum without (action, cause, gc) (rate(flaredb_jvm_gc_pause_seconds_sum[5m])) > 0.2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} spends {{ $value | humanizePercentage }} of its time in garbage collection pauses
          description: Increase the heap, or reduce the load.

      - alert: FlareDbFileDescriptorsLow
        expr: flaredb_process_files_open_files / flaredb_process_files_max_files > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors'
          description: Raise ulimit -n.
