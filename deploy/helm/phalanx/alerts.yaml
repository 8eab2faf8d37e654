# Alerts for Prometheus; docs/monitoring.md says what to do about each. The nodes judge themselves by the
# same rules (src/findings), whose limits have the names that stand here behind the numbers.
# A cluster is a combination of the labels job, namespace and cluster; the last two are optional.
groups:
  - name: phalanx
    rules:
      # A target is a node if its job has "phalanx" in its name, or if it served a node's metrics within a day.
      - alert: PhalanxClusterDown
        expr: |
          group by (job, namespace, cluster) (up{job=~".*phalanx.*"} or last_over_time(phalanx_raft_has_leader[1d]))
          unless on(job, namespace, cluster) (up{job=~".*phalanx.*"} == 1 or (phalanx_raft_has_leader unless up == 0))
          or absent(up{job=~".*phalanx.*"} or last_over_time(phalanx_raft_has_leader[1d]))
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Prometheus reaches no node of the cluster."}
      - alert: PhalanxNodeDown
        expr: up == 0 and (up{job=~".*phalanx.*"} or last_over_time(phalanx_raft_has_leader[1d]))
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is down, or Prometheus cannot reach it."}
      - alert: PhalanxNoLeader
        expr: max by (job, namespace, cluster) (phalanx_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The cluster has no leader: writes are unavailable."}
      - alert: PhalanxSealed
        expr: phalanx_backup_sealed == 1
        labels: {severity: critical}
        annotations: {summary: "An automatic restore has replaced the cluster of {{ $labels.instance }}, which accepts no writes."}
      - alert: PhalanxDiskFull
        expr: phalanx_store_disk_full == 1
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} refuses puts: its disk or its storage quota is full."}
      - alert: PhalanxSnapshotNoSpace
        expr: phalanx_snapshot_lacks_space == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot catch up: its disk has no space for a snapshot."}
      - alert: PhalanxDamage
        expr: increase(phalanx_store_damaged_records[1h]) > 0
        labels: {severity: critical}
        annotations: {summary: "Corrupt records were detected on disk on {{ $labels.instance }}."}
      - alert: PhalanxMemberDiverged
        expr: phalanx_state_diverged == 1
        labels: {severity: critical}
        annotations: {summary: "The data of {{ $labels.instance }} differs from that of a majority of the voters."}
      - alert: PhalanxClusterDiverged
        expr: max by (job, namespace, cluster) (phalanx_state_disputed) == 1
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Members have different data, and no majority of the voters confirms either."}
      - alert: PhalanxStartedEmpty
        expr: phalanx_backup_has_older_cluster == 1
        labels: {severity: critical}
        annotations: {summary: "The cluster started empty, but the backup holds an older one."}
      - alert: PhalanxArchiveShared
        expr: phalanx_backup_shared == 1
        labels: {severity: critical}
        annotations: {summary: "Two clusters write to one backup under the same label."}
      - alert: PhalanxNoFailureLeft
        expr: |
          phalanx_raft_failures_left < 1 and phalanx_raft_voters_in_reach < phalanx_raft_voters
          and on(job, namespace, cluster, instance) phalanx_raft_is_leader == 1
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "One more voter failure will lose the quorum and stop all writes."}
      - alert: PhalanxCertificatesEnd
        expr: phalanx_certificates_end_timestamp_seconds > 0 and (phalanx_certificates_end_timestamp_seconds - time()) / 3600 < 24  # LIMIT_CERTIFICATE_HOURS
        labels: {severity: critical}
        annotations: {summary: "A certificate of {{ $labels.instance }} has expired, or expires within a day."}
      - alert: PhalanxOneWay
        expr: phalanx_raft_peer_one_way == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "One-way network partition: {{ $labels.instance }} cannot reach {{ $labels.peer }}."}
      - alert: PhalanxVoterAway
        expr: max by (job, namespace, cluster) ((phalanx_raft_voters - phalanx_raft_voters_in_reach) and on(job, namespace, cluster, instance) phalanx_raft_is_leader == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A voter is unreachable from the leader."}
      - alert: PhalanxNotReady
        expr: phalanx_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is not ready."}
      - alert: PhalanxBackup
        expr: phalanx_backup_failing == 1 or phalanx_backup_lag_seconds > 10  # LIMIT_BACKUP_LAG_S
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} reports that the backup is failing or lagging."}
      - alert: PhalanxRestoreAtRisk
        expr: phalanx_backup_restore_at_risk == 1
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot check for a seal, or an automatic restore would not choose its cluster."}
      - alert: PhalanxRestored
        expr: phalanx_restore_point_timestamp_seconds > 0 and time() - phalanx_restore_timestamp_seconds < 5 * 86400
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} was restored automatically to {{ $value | humanizeTimestamp }}. Any later writes were lost."}
      - alert: PhalanxVotersMissing
        expr: phalanx_restore_voters_expected > 0 and on(job, namespace, cluster, instance) phalanx_raft_is_leader == 1
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "A restored cluster has fewer voters than expected."}
      - alert: PhalanxStartedAlone
        expr: phalanx_started_alone_voters_expected > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} created a cluster of its own, which has fewer voters than its settings expect."}
      - alert: PhalanxVolumeMissing
        expr: phalanx_volume_missing == 1
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} started with an empty data directory on the system disk. Its volume may not be mounted."}
      - alert: PhalanxCpuStarved
        expr: |
          100 * rate(phalanx_cpu_throttled_period_seconds_total[5m]) > 50  # LIMIT_THROTTLED_PERCENT
          or 100 * rate(phalanx_cpu_steal_seconds_total[5m]) > 30  # LIMIT_STEAL_PERCENT
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is short of CPU: a CPU limit throttles it, or its steal time is high."}
      - alert: PhalanxSlowDisk
        expr: 1000 * rate(phalanx_log_sync_duration_seconds_sum[5m]) / rate(phalanx_log_sync_duration_seconds_count[5m]) > 100  # LIMIT_SYNC_MS
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The mean fsync latency is {{ $value | printf \"%.0f\" }} ms on {{ $labels.instance }}."}
      - alert: PhalanxQuota
        expr: 100 * etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes >= 80 and on(job, namespace, cluster, instance) phalanx_ready  # LIMIT_QUOTA_PERCENT
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} uses {{ $value | printf \"%.0f\" }} % of its storage quota."}
      - alert: PhalanxDiskLow
        expr: 100 - 100 * phalanx_disk_free_bytes / phalanx_disk_size_bytes >= 90 and phalanx_disk_free_bytes / 1e9 < 5  # LIMIT_DISK_PERCENT, LIMIT_DISK_FREE_GB
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} is {{ $value | printf \"%.0f\" }} % full."}
      - alert: PhalanxNoRepairSpace
        expr: phalanx_disk_copy_missing_bytes > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} has no space for a second copy of the state, which repairs need."}
      - alert: PhalanxHistoryShortened
        expr: increase(phalanx_early_compactions_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} compacted history early for lack of space."}
      # Growing history is harmless if it gives way. Nodes before 2.8 do not report it.
      - alert: PhalanxDiskFills
        expr: |
          phalanx_disk_free_bytes / (-(
            deriv(phalanx_disk_free_bytes[1h]) + deriv(phalanx_disk_reclaimable_bytes[1h]) or deriv(phalanx_disk_free_bytes[1h])
          ) > 0) / 3600 < 24  # LIMIT_DISK_HOURS
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.instance }} will be full in {{ $value | printf \"%.0f\" }} hours."}
      - alert: PhalanxFollowerBehind
        expr: phalanx_raft_peer_match_index < ignoring(peer) group_left() (phalanx_raft_last_index offset 30s)  # LIMIT_BEHIND_S
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.peer }} has growing replication lag: it cannot keep up with the leader."}
      - alert: PhalanxLinkBroken
        expr: phalanx_raft_peer_connected == 0 and on(job, namespace, cluster, peer) phalanx_raft_peer_connected == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is partitioned from {{ $labels.peer }}, which other nodes can reach."}
      - alert: PhalanxSlowCommits
        expr: 1000 * (rate(phalanx_commit_duration_seconds_sum[5m]) / rate(phalanx_commit_duration_seconds_count[5m]) - 2 * phalanx_write_distance_seconds) > 100  # LIMIT_COMMIT_TRIPS, LIMIT_COMMIT_MS
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Commit latency is far above the network RTT between the nodes."}
      - alert: PhalanxRefusedRequests
        expr: sum by (job, namespace, cluster, instance) (rate(phalanx_grpc_server_handled_total{code=~"RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED"}[5m])) > 1  # LIMIT_REFUSED_PER_S
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} fails {{ $value | printf \"%.0f\" }} requests per second."}
      - alert: PhalanxElections
        expr: increase(phalanx_raft_failovers_total[30m]) > 3  # LIMIT_LEADER_CHANGES
        labels: {severity: warning}
        annotations: {summary: "Frequent leader failovers, as seen by {{ $labels.instance }}."}
      - alert: PhalanxLateReader
        expr: 100 * rate(phalanx_raft_peer_late_seconds_total[10m]) > 1  # LIMIT_LATE_PERCENT
        labels: {severity: warning}
        annotations: {summary: "Writes waited for {{ $labels.peer }}, a slow read lease holder, {{ $value | printf \"%.0f\" }} % of the time."}
      - alert: PhalanxConnectionsRefused
        expr: rate(phalanx_connections_refused_total[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} refuses connections: it is at its connection limit."}
      - alert: PhalanxCertificateFiles
        expr: phalanx_certificates_invalid == 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The TLS files of {{ $labels.instance }} are invalid, or its peers would refuse them."}
      - alert: PhalanxKeyOptional
        expr: phalanx_key_none_listed == 1
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} accepts nodes and clients without the key."}
      - alert: PhalanxProtectionDropped
        expr: phalanx_protection_dropped == 1
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} runs without a protection that it had before a restart."}
      - alert: PhalanxAuditLost
        expr: increase(phalanx_audit_lines_lost_total[1h]) > 0
        labels: {severity: warning}
        annotations: {summary: "The audit log of {{ $labels.instance }} is incomplete."}
      - alert: PhalanxKeyRotation
        expr: phalanx_keys_listed > 1
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} still accepts an old key."}
      - alert: PhalanxClientCertificates
        expr: phalanx_client_certificates_end_timestamp_seconds > 0 and (phalanx_client_certificates_end_timestamp_seconds - time()) / 86400 < 14  # LIMIT_CERTIFICATE_DAYS
        labels: {severity: warning}
        annotations: {summary: "The certificate of a client of {{ $labels.instance }} expires within two weeks."}
      - alert: PhalanxCertificates
        expr: phalanx_certificates_end_timestamp_seconds > 0 and (phalanx_certificates_end_timestamp_seconds - time()) / 86400 < 14  # LIMIT_CERTIFICATE_DAYS
        labels: {severity: warning}
        annotations: {summary: "A certificate of {{ $labels.instance }} expires within two weeks."}
      - alert: PhalanxManySessions
        expr: 100 * phalanx_store_sessions / phalanx_sessions_max > 75  # LIMIT_SESSIONS_PERCENT
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} is near its limit of client sessions."}
      - alert: PhalanxRefusedNodes
        expr: increase(phalanx_nodes_refused_total[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} rejects new nodes: its peer table is full."}
      - alert: PhalanxRefusedMessages
        expr: rate(phalanx_raft_messages_refused_total[10m]) > 1  # LIMIT_REFUSED_PER_S
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} rejects messages from other nodes."}
      - alert: PhalanxRegionHoldsQuorum
        expr: phalanx_raft_region_holds_quorum == 1 and on(job, namespace, cluster, instance) phalanx_raft_is_leader == 1
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "The loss of one region would cost the quorum."}
      - alert: PhalanxLeaderMisplaced
        expr: phalanx_leader_misplaced == 1 and on(job, namespace, cluster, instance) phalanx_raft_is_leader == 1
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "A leadership transfer to a node with lower client latency is blocked."}
      - alert: PhalanxClocks
        expr: abs(phalanx_clock_seconds - timestamp(phalanx_clock_seconds)) > 5  # LIMIT_CLOCK_S
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The clock of {{ $labels.instance }} is {{ $value | printf \"%.0f\" }} s off (clock skew)."}
      - alert: PhalanxVersions
        expr: count by (job, namespace, cluster) (count by (job, namespace, cluster, version) (phalanx_build_info)) > 1
        for: 24h  # LIMIT_VERSIONS_HOURS
        labels: {severity: warning}
        annotations: {summary: "The nodes run different versions."}
